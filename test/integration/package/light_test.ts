/**
 * A program loads only the code that it uses, and its databases share their threads.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { execFileSync, spawnSync } from "node:child_process";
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

const PACKAGES = ["@grpc/grpc-js", "fastest-levenshtein", "pino", "re2js"];

/** Runs the stores' thread, and prints the packages and the rare types of messages that it compiles. */
const WATCHED_THREAD = `
  const print = (name) => require("node:fs").writeSync(1, name + "\\n");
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
    `const { MessageChannel, Worker } = await import("node:worker_threads");
    const { port1, port2: port } = new MessageChannel();
    const thread = new Worker(args[1], { eval: true, execArgv: [], workerData: { port }, transferList: [port] });
    const postMessage = port1.postMessage.bind(port1);
    Worker[Symbol.for("rutile ${VERSION} thread")] = Object.assign(thread, { postMessage });
    thread.unref();
    ${code}`,
    tmpDir("light"),
    WATCHED_THREAD,
    join(tmpDir("light"), "pairs.jsonl"),
  );
  return (await program.output()).split("\n");
}

ifPresent("a directory loads none of these packages, and few rare types of messages", async () => {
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
    compiled.filter((name) => PACKAGES.includes(name)),
    [],
  );
  // On a slow machine, timers fire and calls are repeated, which takes some more types.
  assert.ok(compiled.length <= 15, `add these to proto/lazy_types.mjs: ${compiled}`);
});

ifPresent("a tool that visits a directory has gRPC loaded", async () => {
  const compiled = await compiledBy(`
    const { execFileSync } = await import("node:child_process");
    const db = await open(args[0], ${OPTIONS});
    await db.put("a", "1");
    const words = ["build/app/src/cli/main.js", "ctl", "export", "--data-dir", args[0], args[2]];
    execFileSync(process.execPath, words, { stdio: "ignore" });
    await db.close();`);
  assert.ok(compiled.includes("@grpc/grpc-js"));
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

ifPresent("a program and an export load no parser of an import", async () => {
  const hooks = `function resolve(name, context, next) {
    if (/^(csv-parse|stream-json|stream-chain)/.test(name)) throw new Error("loads " + name);
    return next(name, context);
  }`;
  const hooking = `import { registerHooks } from "node:module"; registerHooks({ resolve }); ${hooks}`;
  const preload = `data:text/javascript,${encodeURIComponent(hooking)}`;
  const run = (...args: string[]): string =>
    spawnSync(process.execPath, ["--import", preload, ...args], { cwd: ROOT, encoding: "utf8" }).stderr;
  const [dir, file] = [tmpDir("light"), join(tmpDir("light"), "pairs.csv")];
  const code = `const db = await (await import("rutile")).open(process.argv[1], ${OPTIONS}); await db.close();`;
  assert.is(run("--input-type=module", "-e", code, dir), "");
  const ctl = ["build/app/src/cli/main.js", "ctl", "--data-dir", dir];
  assert.not.match(run(...ctl, "export", file), /loads|error/);
  assert.match(run(...ctl, "import", file), "loads csv-parse");
});

const onPosix = process.platform === "win32" ? test.skip : test;

// Node pipes a thread's output to that of the process. That makes a pipe non-blocking, so that `writeSync` writes only
// a part, and it makes EPIPE in `console.log` an uncaught error.
onPosix("the import leaves the program's standard output as it is", () => {
  const code = `import "rutile";
    import { writeSync } from "node:fs";
    writeSync(1, Buffer.alloc(1_000_000));`;
  const args = ["-c", '"$0" --input-type=module -e "$1" | (sleep 1; wc -c)', process.execPath, code];
  assert.is(execFileSync("sh", args, { cwd: ROOT, encoding: "utf8" }).trim(), "1000000");
});

test("rare types of messages work in a program that forbids code from strings", () => {
  const code = `import { kvrpcpb } from "#pb/wire.js";
    const { RawGetRequest } = kvrpcpb;
    console.log(RawGetRequest.decode(RawGetRequest.encode({ cf: "lock" }).finish()).cf);`;
  const args = ["--disallow-code-generation-from-strings", "--input-type=module", "-e", code];
  assert.is(execFileSync(process.execPath, args, { cwd: ROOT, encoding: "utf8" }), "lock\n");
});

test.run();
