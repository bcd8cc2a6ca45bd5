/** Files that are replaced by a rename: what is synced when, and what a failure leaves. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { replaceFileSync } from "../../../../src/base/os/index.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const SRC = new URL("../../../../src/", import.meta.url);

const EXPORT = 'await (await storage.openOutput(path, "", 1e9)).finish(Buffer.from("new"))';

/**
 * Runs a statement on the file `path`, and returns its syncs and renames, each with the path that it names first.
 * With `refusal`, the sync of the folder fails with that code.
 */
function stepsOf(statement: string, refusal?: string): string[] {
  const dir = realpathSync(tmpDir("whole"));
  const log = join(tmpDir("trace"), "log");
  const program = `const host = await import("${SRC}base/os/index.js");
    const storage = await import("${SRC}engine/external_storage/index.js");
    const path = ${JSON.stringify(join(dir, "f"))}; ${statement};`;
  const strace = ["-fy", "-o", log, "-e", "trace=fsync,fdatasync,rename,renameat,renameat2"];
  if (refusal) strace.push("-P", dir, "-e", `inject=fsync:error=${refusal}`);
  const run = spawnSync("strace", [...strace, process.execPath, "--input-type=module", "-e", program]);
  if (run.status !== 0) throw new Error(`${run.stderr}`);
  assert.equal(readdirSync(dir), ["f"]);
  assert.is(readFileSync(join(dir, "f"), "utf8"), "new");
  const calls = readFileSync(log, "utf8").matchAll(new RegExp(`(sync|rename).*?${dir}([^>"]*)`, "g"));
  return [...calls].map(([, call, path]) => `${call} ${path || "folder"}`);
}

if (requires("strace", () => hasProgram("strace"))) {
  test("the content is durable before its name, and the name before the call ends", () => {
    const durable = (name: string) => [`sync /${name}`, `rename /${name}`, "sync folder"];
    assert.equal(stepsOf('host.replaceFileSync(path, "new")'), durable("f.new"));
    assert.equal(stepsOf('await host.replaceFile(path, "new")'), durable("f.new"));
    assert.equal(stepsOf(EXPORT), durable("f.part"));
  });

  test("a folder that cannot be synced takes an export, but no file of a store", () => {
    for (const call of ["replaceFileSync(path, 'new')", "replaceFile(path, 'new')", "syncDirectory(path.slice(0, -2))"])
      assert.throws(() => stepsOf(`await host.${call}`, "EINVAL"), /EINVAL/);
    for (const statement of [EXPORT, 'host.replaceFileSync(path, "new", { takesAnyFolder: true })']) {
      assert.equal(stepsOf(statement, "EINVAL"), ["sync folder"]);
      assert.throws(() => stepsOf(statement, "EIO"), /EIO/);
    }
  });

  test("a file that need not last costs no sync", () => {
    const steps = stepsOf('host.replaceFileSync(path, "new", { isDurable: false })');
    assert.equal(steps, ["rename /f.new"]);
  });
}

test("a write that fails names its cause and leaves nothing behind", () => {
  const dir = tmpDir("whole");
  mkdirSync(join(dir, "f", "inside"), { recursive: true });
  assert.throws(() => replaceFileSync(join(dir, "f"), "new", { isShared: true }), /rename/);
  assert.equal(readdirSync(dir), ["f"]);
});

test("a secret is never readable for others", () => {
  const path = join(tmpDir("whole"), "key");
  replaceFileSync(path, "old");
  replaceFileSync(path, "new", { mode: 0o600, isShared: true });
  assert.is(statSync(path).mode & 0o777, 0o600);
});

test.run();
