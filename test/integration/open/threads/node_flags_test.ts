/**
 * A program behaves the same however Node runs it. In watch mode, Node 24.16 and later post messages of their own from
 * each thread, and a preload can do so on any version.
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { librocksdbPresent } from "../../../../src/engine/librocksdb/api.js";
import { open } from "../../../../src/open/index.js";
import { eventually } from "../../../support/eventually.js";
import { inlineText } from "../../../support/open/inline.js";
import { Subprocess } from "../../../support/process/subprocess.js";
import { tmpDir } from "../../../support/tmp.js";

const binding = process.env.RUTILE_ENGINE === "rocksdb" || !librocksdbPresent() ? "rocksdb" : "librocksdb";
const config = { "engine.binding": binding, "server.graceful-shutdown-timeout": "60s" };
const KEYS = 400;

/** It uses the threads that write, that read the disk, that back up once and continuously, and that restore. */
const PROGRAM = `
  console.log("began");
  const logged = { ...config, "backup.continuous": "log" };
  let db = await open("data", { config: logged });
  await Promise.all([0, 1, 2, 3].map(async (caller) => {
    for (let i = caller; i < KEYS; i += 4) await db.text.put(["k", i], String(i).repeat(1000));
  }));
  assert.equal((await db.backup("full")).pairs, KEYS);
  assert.ok(fs.readdirSync("full").length > 0);
  await db.close();
  for (const [dir, settings] of [["data", config], ["restored", { ...logged, "backup.restore-if-empty": true }]]) {
    db = await open(dir, { config: settings });
    for (let i = 0; i < KEYS; i++) assert.equal(await db.text.get(["k", i]), String(i).repeat(1000));
    await db.close();
  }
  console.log("ended");`;

const TALKING_PRELOAD = `const { parentPort } = require("node:worker_threads");
  parentPort?.postMessage({ foreign: true });
  setInterval(() => parentPort?.postMessage({ foreign: true }), 1).unref();`;

const WAYS: Record<string, { flags: string[]; env?: Record<string, string> }> = {
  "--watch": { flags: ["--watch"] },
  "--inspect": { flags: ["--inspect=127.0.0.1:0"] },
  "--import": { flags: ["--import", "./talk.cjs"], env: { RUTILE_NODE_OPTIONS: "--require ./talk.cjs" } },
};

for (const [name, { env, flags }] of Object.entries(WAYS)) {
  test(`a program writes, backs up and restores under ${name}`, async () => {
    const cwd = tmpDir("flags");
    mkdirSync(join(cwd, "log"));
    writeFileSync(join(cwd, "talk.cjs"), TALKING_PRELOAD);
    writeFileSync(join(cwd, "app.mjs"), inlineText(PROGRAM, { config, KEYS }));
    const app = new Subprocess([process.execPath, ...flags, "app.mjs"], { cwd, env: { ...process.env, ...env } });
    await eventually(
      "the program ends",
      () => app.isOver || /(Completed|Failed) running/.test(app.stdout + app.stderr),
    );
    const { code } = await app.stop();
    const printed = app.stdout + app.stderr;
    assert.equal(printed.match(/began|ended|Failed running/g), ["began", "ended"], printed);
    if (name !== "--watch") assert.is(code, 0, printed);

    const db = await open(join(cwd, "data"), { config });
    assert.is(await db.count({ prefix: ["k"] }).finally(() => db.close()), KEYS);
  });
}

test.run();
