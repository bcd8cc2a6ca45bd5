/**
 * A program loads only the code that it uses, and its databases share their threads.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { execFileSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { VERSION } from "../../../src/base/index.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { ROOT } from "../../support/interop.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const ifPresent = bindingPresent(binding) ? test : test.skip;
const OPTIONS = JSON.stringify({ config: { "engine.binding": binding } });

/** Functions that only one part of the thread's script declares (src/packaging/parts.mjs). */
const PARTS = ["startEmbedded", "listenTikvServer", "etcdServices", "pageListener", "backupLocation"];
const PACKAGES = ["@grpc/grpc-js", "pino", "re2js"];

/** Runs the stores' thread, and prints the parts, the packages and the rare types of messages that it compiles. */
const WATCHED_THREAD = `
  const vm = require("node:vm");
  const print = (name) => require("node:fs").writeSync(1, name + "\\n");
  vm.Script = class extends vm.Script {
    constructor(text, options) {
      super(text, options);
      for (const name of ${JSON.stringify(PARTS)}) if (text.includes("function " + name + "(")) print(name);
    }
  };
  const { prototype } = require("node:module");
  const { require: load } = prototype;
  prototype.require = function (id) {
    if (${JSON.stringify(PACKAGES)}.includes(id)) print(id);
    return load.call(this, id);
  };
  globalThis.Function = new Proxy(Function, {
    apply(compile, _, texts) {
      print(texts.at(-1).split("sourceURL=")[1]);
      return compile(...texts);
    },
  });
  require("./build/app/src/node/thread/main.cjs");`;

/** Returns what the stores' thread compiles while `code` runs. */
async function compiledBy(code: string): Promise<string[]> {
  const program = new UserProgram(
    `const { Worker } = await import("node:worker_threads");
    const thread = new Worker(args[1], { eval: true, execArgv: [] });
    Worker[Symbol.for("rutile ${VERSION} thread")] = thread;
    thread.unref();
    ${code}`,
    tmpDir("light"),
    WATCHED_THREAD,
    join(tmpDir("light"), "pairs.jsonl"),
  );
  return (await program.output()).split("\n");
}

ifPresent("a directory loads no ports, no backups and few rare types of messages", async () => {
  const compiled = await compiledBy(`
    for (let i = 0; i < 2; i++) {
      const db = await open(args[0], ${OPTIONS});
      await db.put("a", "1");
      await db.get("a");
      await db.transaction(async (txn) => txn.put("b", await txn.get("a")));
      for await (const _ of db.scan({ prefix: "" }));
      await db.delete("a");
      await db.close();
    }`);
  assert.equal(
    compiled.filter((name) => [...PARTS, ...PACKAGES].includes(name)),
    ["startEmbedded"],
  );
  // On a slow machine, timers fire and calls are repeated, which takes some more types.
  assert.ok(compiled.length <= 16, `add these to proto/lazy_types.mjs: ${compiled.slice(1)}`);
});

ifPresent("a tool that visits a directory has the ports loaded", async () => {
  const compiled = await compiledBy(`
    const { execFileSync } = await import("node:child_process");
    const db = await open(args[0], ${OPTIONS});
    await db.put("a", "1");
    const words = ["build/app/src/cli/main.js", "ctl", "export", "--data-dir", args[0], args[2]];
    execFileSync(process.execPath, words, { stdio: "ignore" });
    await db.close();`);
  for (const name of ["listenTikvServer", "etcdServices", "pageListener", "@grpc/grpc-js"])
    assert.ok(compiled.includes(name), name);
  assert.ok(compiled.some((name) => name.startsWith("kvrpcpb.")));
});

ifPresent("a further database starts no thread", async () => {
  const program = new UserProgram(
    `const { Worker } = await import("node:worker_threads");
    // Threads of a process have consecutive ids.
    const nextId = () => new Worker("", { eval: true, execArgv: [] }).threadId;
    const all = [];
    const openNext = async () => {
      all.push(await open(args[0] + "/" + all.length, ${OPTIONS}));
      await all.at(-1).put("a", "1");
    };
    // librocksdb starts its writer after some writes.
    await openNext();
    for (let i = 0; i < 100; i++) await all[0].put("a", "1");
    const before = nextId();
    for (let i = 0; i < 3; i++) await openNext();
    console.log(nextId() - before - 1);
    for (const db of all) await db.close();`,
    tmpDir("light"),
  );
  assert.is(await program.output(), "0");
});

/** Returns whether open() had to start a thread after `code`. */
function startsThreadAfter(code: string): Promise<string> {
  const program = new UserProgram(`${code}
    // Node announces a thread in the tick after its start.
    await new Promise(setImmediate);
    let starts = 0;
    process.on("worker", () => starts++);
    const db = await open(":memory:");
    await db.put("a", "1");
    await db.close();
    console.log(starts > 0);`);
  return program.output();
}

const ifCores = availableParallelism() > 1 ? test : test.skip;

ifCores("open() takes the thread that the import has started", async () => {
  assert.is(await startsThreadAfter(""), "false");
});

test("a variable that is set after the import reaches the stores' thread", async () => {
  assert.is(await startsThreadAfter('process.env.SET_LATER = "1";'), "true");
});

ifCores("the thread of the import ends if nothing is opened, and a later open() starts another", async () => {
  const untilEnded = `
    const { setTimeout: sleep } = await import("node:timers/promises");
    await sleep(500);
    while (process.report.getReport().workers.length > 0) await sleep(50);`;
  assert.is(await startsThreadAfter(untilEnded), "true");
});

const onLinux = process.platform === "linux" ? test : test.skip;

onLinux("the import starts no thread under a limit on virtual memory", () => {
  const code = `process.on("worker", () => console.log("thread")); import("rutile");`;
  const args = ["-c", 'ulimit -v 100000000 && exec "$0" -e "$1"', process.execPath, code];
  assert.is(execFileSync("sh", args, { cwd: ROOT, encoding: "utf8" }), "");
});

test("rare types of messages work in a program that forbids code from strings", () => {
  const code = `import { kvrpcpb } from "#pb/wire.js";
    const { RawGetRequest } = kvrpcpb;
    console.log(RawGetRequest.decode(RawGetRequest.encode({ cf: "lock" }).finish()).cf);`;
  const args = ["--disallow-code-generation-from-strings", "--input-type=module", "-e", code];
  assert.is(execFileSync(process.execPath, args, { cwd: ROOT, encoding: "utf8" }), "lock\n");
});

test.run();
