/**
 * A thread that is terminated leaves no file open, whatever it is doing.
 * @alone
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startWorker, type Thread } from "../../../../src/base/os/index.js";
import { requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const ROUNDS = 5;
const onLinux = requires("/proc", () => process.platform === "linux") ? test : test.skip;

function openBelow(folder: string): string[] {
  return readdirSync("/proc/self/fd").flatMap((descriptor) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${descriptor}`);
      return path.startsWith(folder) ? [path] : [];
    } catch {
      // It was that of the listing.
      return [];
    }
  });
}

/** Starts `body` in a thread, and waits until it calls `ready()`. It has `fs`, and `file` beside itself. */
async function started(folder: string, body: string): Promise<Thread> {
  const program = join(folder, "program.mjs");
  writeFileSync(
    program,
    `import fs from "node:fs";
    import { open, opendir, readFile, writeFile } from "node:fs/promises";
    import { workerData } from "node:worker_threads";
    const file = (name) => new URL(name, import.meta.url), ready = () => workerData.port.postMessage(0);
    setInterval(() => {}, 1000);
    ${body}`,
  );
  const worker = startWorker(pathToFileURL(program));
  await once(worker, "message");
  return worker;
}

async function leftBy(body: string): Promise<string[]> {
  const folder = tmpDir("thread");
  writeFileSync(join(folder, "module.mjs"), "");
  for (let round = 0; round < ROUNDS; round++) await (await started(folder, body)).terminate();
  return openBelow(folder);
}

/** Code that keeps many calls under way for ever. */
const busyWith = (call: string): string =>
  `let n = 0; for (let i = 0; i < 50; i++) (async () => { for (;;) { await ${call}; if (++n > 99) ready(); } })();`;

onLinux("while it loads modules", async () => {
  assert.equal(await leftBy(busyWith('import("./module.mjs?" + Math.random())')), []);
});

onLinux("while it opens files and folders", async () => {
  for (const call of [
    '(await open(file("module.mjs"))).close()',
    '(await opendir(file("."))).close()',
    'readFile(file("module.mjs"))',
    'writeFile(file("module.mjs"), "")',
    'new Promise((end) => fs.createReadStream(file("module.mjs")).resume().on("close", end))',
  ]) {
    assert.equal(await leftBy(busyWith(call)), [], call);
  }
});

onLinux("while it holds handles, streams and descriptors", async () => {
  const body = `const path = file("module.mjs"), handle = await open(path);
    globalThis.held = [await open(path), handle.createReadStream(), await opendir(file(".")), fs.openSync(path)];
    fs.createWriteStream(path).on("open", ready);`;
  assert.equal(await leftBy(body), []);
});

onLinux("while the disk holds an open back", async () => {
  const folder = tmpDir("thread");
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const worker = await started(folder, 'globalThis.held = open(file("pipe")); ready();');
  const ended = worker.terminate();
  const otherEnd = openSync(pipe, "r+");
  await ended;
  closeSync(otherEnd);
  assert.equal(openBelow(folder), []);
});

test("a thread that never yields, or has ended in the middle of a call, is terminated too", async () => {
  await (await started(tmpDir("thread"), "ready(); for (;;);")).terminate();
  const body = 'ready(); workerData.port.on("message", () => { readFile(file("program.mjs")); process.exit(); });';
  const worker = await started(tmpDir("thread"), body);
  worker.postMessage(0);
  assert.equal(await once(worker, "exit"), [0]);
  await worker.terminate();
});

for (const [end, code] of Object.entries({ exit: "process.exit()", error: "throw new Error()" })) {
  test(`all that a thread has posted on its port arrives before its ${end}, and nothing of parentPort`, async () => {
    const body = `const { parentPort } = await import("node:worker_threads");
      ready();
      workerData.port.on("message", () => {
        for (let i = 0; i < 5000; i++) parentPort.postMessage("foreign"), workerData.port.postMessage(i);
        ${code};
      });`;
    const worker = await started(tmpDir("thread"), body);
    const got: unknown[] = [];
    worker.on("message", (message) => got.push(message)).postMessage(0);
    const atEnd = await new Promise((resolve) => worker.once(end as "exit", () => resolve([...got])));
    assert.equal(atEnd, [...Array(5000).keys()]);
  });
}

test.run();
