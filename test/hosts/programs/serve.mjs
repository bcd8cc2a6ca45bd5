// serve.mjs COMMAND: runs a server in the shell, uses it with a client and with ctl, and stops it.
import { deepEqual, equal } from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import { get } from "node:http";
import { join, resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import { open } from "rutile";

const folder = resolve(mkdtempSync("served-"));
const [data, readyFile, backup] = ["data", "ready.json", "backup"].map((name) => join(folder, name));
const command = `${process.argv[2]} --data-dir "${data}" --ready-file "${readyFile}" --stop-with-stdin`;
const server = spawn(command, { shell: true, stdio: ["pipe", "inherit", "inherit"] });
while (!existsSync(readyFile)) {
  equal(server.exitCode, null);
  await setTimeout(50);
}
const { pd } = JSON.parse(readFileSync(readyFile, "utf8"));
// On Windows, a server without a secret creates one.
const isPlain = process.platform !== "win32" || command.includes("--insecure");
const secretFile = isPlain ? undefined : join(process.env.XDG_CONFIG_HOME, "rutile", "secret");
const db = await open(`rutile://${pd}`, { timeoutMs: 300_000, ...(secretFile && { tls: { secretFile } }) });
await db.text.put("k", "value");
equal(await db.text.get("k"), "value");
await db.close();
if (isPlain) {
  // Under Wine, fetch cannot connect.
  const [answer] = await once(get(`http://${pd}/dashboard/views/regions.js`, { agent: false }), "response");
  equal(answer.resume().statusCode, 200);
}
const access = ["--pd-endpoints", pd, ...(isPlain ? [] : ["--secret-file", secretFile])];
const main = "node_modules/rutile/build/app/src/cli/main.js";
execFileSync(process.execPath, [main, "ctl", ...access, "backup", backup], { stdio: "inherit" });
server.stdin.end();
deepEqual(await once(server, "exit"), [0, null]);
