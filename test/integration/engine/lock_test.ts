/**
 * The lock of a directory lasts exactly as long as its owner, by whichever means the system offers.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, renameSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Worker } from "node:worker_threads";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf } from "../../conformance/engine_case.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { sequenceBatch } from "../../support/engine/kill_sequence.js";
import { readImage } from "../../support/engine/power/disk.js";
import { engineOutcome, startEngine } from "../../support/engine/process.js";
import { hasProgram, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) && requires("flock", () => hasProgram("flock")) ? test : test.skip;
const LOCKED = "RUTILE:Engine:Locked";
const SUPPORT = new URL("../../support/engine/", import.meta.url).href;
const HIDES_KOFFI = `--import=${SUPPORT}without_koffi.js`;
const NO_KOFFI = ["env", `NODE_OPTIONS=${HIDES_KOFFI}`, `RUTILE_NODE_OPTIONS=${HIDES_KOFFI}`];

const SYSTEMS = [
  { name: "with koffi", before: [], hasFlock: true },
  { name: "without koffi", before: NO_KOFFI, hasFlock: true },
  {
    name: "without koffi and flock(1)",
    before: [...NO_KOFFI, `PATH=${tmpDir("empty")}`],
    hasFlock: false,
  },
];

const newPath = (): string => join(tmpDir("lock"), "db");
const openAndClose = async (path: string): Promise<void> => (await openDiskEngine(binding, path)).close();

// librocksdb needs koffi.
for (const { before, hasFlock, name } of binding === "rocksdb" ? SYSTEMS : SYSTEMS.slice(0, 1)) {
  each(`${name}: the lock outlasts a copy, is not in the copy, and ends with a kill`, async () => {
    const path = newPath();
    const holder = startEngine(binding, ["copy", path], before);
    try {
      await holder.until("the holder has made its copy", () => holder.lines.length > 0);
      const { code, message = "" } = await engineOutcome(binding, ["open", path], before);
      assert.is(code, LOCKED);
      assert.match(message, `${path} is open in process ${holder.child.pid}`);
      // Only the kernel's lock reaches into other containers.
      assert.is(spawnSync("flock", ["-n", path, "true"]).status, hasFlock ? 1 : 0);
      await openAndClose(`${path}.copy`);
    } finally {
      await holder.kill();
    }
    // A program that only reads the directory owns nothing.
    const readers = [openSync(path, "r"), openSync(join(path, "LOCK"), "r")];
    assert.is((await engineOutcome(binding, ["open", path], before)).code, undefined);
    for (const fd of readers) closeSync(fd);
  });
}

each("a refused opening neither frees the owner's lock nor keeps one", async () => {
  const path = newPath();
  const engine = await openDiskEngine(binding, path);
  assert.is(await codeOf(() => openAndClose(`${path}/.`)), LOCKED);
  assert.is((await engineOutcome(binding, ["open", path])).code, LOCKED);
  await engine.close();
  renameSync(join(path, "CURRENT"), join(path, "aside"));
  assert.is(await codeOf(() => openAndClose(path)), "RUTILE:Engine:Corruption");
  renameSync(join(path, "aside"), join(path, "CURRENT"));
  await openAndClose(path);
});

each("a thread holds the lock until it is terminated, even with an open iterator", async () => {
  const path = newPath();
  const code = `const { parentPort, workerData } = require("node:worker_threads");
    parentPort.on("message", () => {});
    import("${SUPPORT}harness.js").then((it) => it.openDiskEngine(...workerData))
      .then((engine) => engine.snapshotForSamples().iterate("write", { lower: Buffer.of(), upper: Buffer.of() }))
      .then((iterator) => iterator.seekToFirst())
      .then(() => parentPort.postMessage(0));`;
  const worker = new Worker(code, { eval: true, workerData: [binding, path] });
  await once(worker, "message");
  assert.is(await codeOf(() => openAndClose(path)), LOCKED);
  await worker.terminate();
  await openAndClose(path);
  await openAndClose(newPath());
});

const withIterators = binding === "librocksdb" ? each : () => {};

withIterators("a thread can be terminated just as it creates or destroys an iterator", async () => {
  const path = newPath();
  // Through the engine's public methods, few terminations would meet those two calls.
  const code = `const { parentPort, workerData } = require("node:worker_threads");
    import("${SUPPORT}harness.js").then((it) => it.openDiskEngine(...workerData)).then(({ database, readOptions }) => {
      for (let i = 0; ; i++) {
        const [, destroy] = database.newIterator(readOptions);
        destroy();
        if (i === 100) parentPort.postMessage(0);
      }
    });`;
  for (let round = 0; round < 12; round++) {
    const worker = new Worker(code, { eval: true, workerData: [binding, path] });
    await once(worker, "message");
    await worker.terminate();
  }
  assert.is(await codeOf(() => openAndClose(path)), "resolved");
});

each("an engine leaves alone the directory that has taken the place of its own", async () => {
  const [path, other] = [newPath(), copyFixture("store")];
  const image = readImage(other);
  const fatal: Error[] = [];
  const engine = await openDiskEngine(binding, path, (error) => fatal.push(error));
  renameSync(path, `${path}.old`);
  renameSync(other, path);
  const batch = engine.newWriteBatch();
  sequenceBatch(batch, 1);
  await engine.write(batch, { sync: false });
  await engine.compact();
  assert.is(await codeOf(() => engine.sync()), "RUTILE:Engine:Io");
  await engine.close();
  assert.is(fatal.length, 1);
  assert.ok(isDeepStrictEqual(readImage(path), image));
});

test.run();
