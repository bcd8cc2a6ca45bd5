/**
 * `npm start` as service managers and shells end it: the signal goes to npm, and what serves must end
 * with it.
 */
import { existsSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ANY_PORTS, type Ready } from "../../support/process/rutile.js";
import { Subprocess } from "../../support/process/subprocess.js";
import { tmpDir } from "../../support/tmp.js";

const ROOT = fileURLToPath(new URL("../../../../../", import.meta.url));

function answers(address: string): Promise<boolean> {
  const [host = "", port] = address.split(":");
  return new Promise((resolve) => {
    const socket = connect(Number(port), host);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

test("SIGTERM of npm stops the node: exit code 0, and nobody listens any more", async () => {
  const readyFile = join(tmpDir("npm"), "ready.json");
  const flags = [...ANY_PORTS, "--memory", "--ready-file", readyFile, "--stop-with-stdin"];
  const npm = new Subprocess(["npm", "start", "--", ...flags], { cwd: ROOT });
  try {
    await npm.until("npm start serves", () => existsSync(readyFile));
    const ready: Ready = JSON.parse(readFileSync(readyFile, "utf8"));
    const addresses = [ready.pd, ready.store, ready.status] as string[];
    for (const address of addresses) assert.ok(await answers(address), address);
    assert.equal(await npm.stop(), { code: 0, signal: null }, npm.stdout + npm.stderr);
    for (const address of addresses) assert.not(await answers(address), address);
  } finally {
    npm.child.stdin?.end();
    await npm.kill();
  }
});

test.run();
