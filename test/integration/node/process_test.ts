/** What a process leaves of an earlier one, and of its children. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.js";
import { Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const CHILD_SERVER = new URL("../../../src/node/local/child.js", import.meta.url);
const withProc = requires("/proc", () => existsSync("/proc/self/stat")) ? test : test.skip;

test("the ready file of an earlier process is removed, also by a start that fails", async () => {
  const file = join(tmpDir("ready"), "ready.json");
  writeFileSync(file, "{}");
  // A file is no data directory, so the start ends before it opens a port.
  const dataDir = `${file}.data`;
  writeFileSync(dataDir, "");
  const store = new Rutile(["store", "--data-dir", dataDir, "--ready-file", file], {
    isServer: false,
  });
  assert.is((await store.exited).code, 1, store.stderr);
  assert.not(existsSync(file));
});

/** Whether a process is gone, or only waits to be collected. */
function hasEnded(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return true;
  }
}

withProc("a child has its own process group; a parent that exits kills it, even a stopped one", async () => {
  const options = { name: "child", args: ["--version"], runDir: tmpDir("child") };
  const parent = `
    import { readFileSync } from "node:fs";
    import { ChildServer } from ${JSON.stringify(CHILD_SERVER)};
    const child = new ChildServer({ ...${JSON.stringify(options)}, onLine() {} });
    child.signal("SIGSTOP");
    const group = readFileSync("/proc/" + child.pid + "/stat", "utf8").split(") ")[1].split(" ")[2];
    console.log(JSON.stringify([child.pid, Number(group)]));
    process.exit(0);`;
  const printed = execFileSync(process.execPath, ["--input-type=module", "-e", parent]);
  const [pid, group] = JSON.parse(printed.toString()) as [number, number];
  try {
    assert.is(group, pid);
    await eventually("the end of the child", () => hasEnded(pid));
  } finally {
    if (!hasEnded(pid)) process.kill(pid, "SIGKILL");
  }
});

test.run();
