/**
 * The shell logic of .ci/run, in a small repository where stand-ins take the place of all that installs or tests.
 * @alone
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tmpDir } from "../support/tmp.js";
import { textOf } from "../tidy/sources.js";

/** Prints its arguments. The gate's own set ends as GATE says, and the full one fails. */
const NODE = `echo "node: $*"
case "$*" in
  *run.js\\ --gate*) eval "\${GATE:-echo 1 passed, 0 failed}" ;;
  *run.js\\ --full*) echo "noted: $(cat "$4" 2>/dev/null)+"; printf run >>"$4"; echo "1 passed, 1 failed" ;;
  *fresh.js*) eval "\${SEEDS:-echo 1 passed, 0 failed}" ;;
  *run.js*) echo "1 passed, 0 failed" ;;
esac`;
const IDLE = ["apt-get", "ldconfig", "micromamba", "rclone", "sudo", "weed"];

class Repository {
  readonly root = tmpDir("gate");
  private readonly env = { PATH: `${this.root}/build/bin:${process.env.PATH}`, HOME: this.root };

  constructor() {
    this.write(".ci/run", textOf(".ci/run"));
    this.write(".gitignore", "build");
    const program = (path: string, text: string): void => this.write(path, `#!/bin/bash\n${text}`);
    for (const name of IDLE) program(`build/bin/${name}`, "");
    program("build/bin/npm", '[ "$1" != test ] || echo "1 passed, 0 failed"');
    program("build/bin/node", NODE);
    program("test/hosts/install.sh", "");
    this.git(["init", "-q"]);
    this.commit("a");
  }

  write(path: string, text = ""): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode: 0o755 });
  }

  git(args: readonly string[]): void {
    const who = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    execFileSync("git", [...who, ...args], { cwd: this.root, env: this.env });
  }

  commit(name: string): void {
    this.write(name, name);
    this.git(["add", "-A"]);
    this.git(["commit", "-qm", name]);
  }

  gate(env: NodeJS.ProcessEnv = {}, ...mode: string[]) {
    const options = { cwd: this.root, env: { ...this.env, ...env }, encoding: "utf8" } as const;
    const { status, stdout } = spawnSync("bash", [".ci/run", ...mode], options);
    const noted = /^noted: (.*)/m.exec(stdout)?.[1];
    const calls = stdout.match(/(?<=^node: build\/js\/test\/)\S+( --\w+)?/gm);
    return { stdout, noted, calls, end: [status, stdout.trimEnd().split("\n").at(-1)] };
  }
}

test("a step fails by its closing line, by its exit code, and without a closing line", () => {
  const repository = new Repository();
  assert.equal(repository.gate().end, [0, "6 passed, 0 failed"]);
  for (const [GATE, end] of [
    ["echo 1 passed, 2 failed; exit 1", "6 passed, 2 failed"],
    ["echo 1 passed, 0 failed; exit 1", "6 passed, 1 failed"],
    ["echo 1 passed, 0 failed; kill -9 $$", "6 passed, 1 failed"],
    ["exit 0", "5 passed, 1 failed"],
  ]) {
    assert.equal(repository.gate({ GATE }).end, [1, end], GATE);
  }
});

test("every commit gets the same set, and each longer mode adds to the shorter", () => {
  const repository = new Repository();
  const gate = ["interop/build.js --gate", "run.js --gate"];
  assert.equal(repository.gate().calls, gate);
  repository.commit("src/store/any.ts");
  assert.equal(repository.gate().calls, gate);
  const full = [...gate, "interop/build.js", "applications/install.js", "run.js --full", "sim/fresh.js --count"];
  assert.equal(repository.gate({}, "matrix").calls, [...full, "run.js --matrix"]);
  assert.equal(repository.gate({}, "full").calls, full);
});

test("resume and matrix keep what has passed only while the files are the same", () => {
  const repository = new Repository();
  const noted = (mode: string): string | undefined => repository.gate({}, mode).noted;
  assert.equal(["full", "resume", "matrix", "full"].map(noted), ["+", "run+", "runrun+", "+"]);
  repository.write("a", "changed");
  assert.equal(["resume", "resume"].map(noted), ["+", "+"]);
  repository.commit("c");
  assert.is(noted("resume"), "+");
});

test("resume repeats only the steps that have failed, and the seeds can fail the gate", () => {
  const repository = new Repository();
  const SEEDS = "echo 1 passed, 0 failed; exit 1";
  assert.equal(repository.gate({ SEEDS }, "full").end, [1, "12 passed, 2 failed"]);
  assert.equal(repository.gate({ SEEDS }, "resume").end, [1, "12 passed, 2 failed"]);
  assert.equal(repository.gate({}, "resume").end, [1, "12 passed, 1 failed"]);
  const { end, stdout } = repository.gate({ SEEDS }, "resume");
  assert.equal(end, [1, "12 passed, 1 failed"]);
  assert.is(stdout.match(/have passed earlier/g)?.length, 3);
});

test.run();
