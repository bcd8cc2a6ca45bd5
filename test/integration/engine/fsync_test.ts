/**
 * An acknowledged synced write has reached fdatasync: a trace of the process shows a finished one
 * between any two acknowledgements. The same check must find fault with unsynced writes.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { type Step, trace as traceFiles } from "../../support/engine/power/trace.js";
import { PROGRAM } from "../../support/engine/power/workloads.js";
import { startEngine } from "../../support/engine/process.js";
import { hasProgram, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const COUNT = 60;
const MAC_COUNT = 10;

const binding = bindingOfEnvironment();

interface Trace {
  readonly acks: number;
  /** Acknowledgements with no finished sync since the one before. */
  readonly uncovered: number;
  readonly syncs: number;
}

function read(file: string): Trace {
  let acks = 0;
  let uncovered = 0;
  let syncs = 0;
  let syncedSince = false;
  for (const line of readFileSync(file, "utf8").split("\n")) {
    if (/(fdatasync|fsync)(\(\d+\)| resumed>\))\s*= 0/.test(line)) {
      syncs++;
      syncedSince = true;
    } else if (/write\(1, "ack /.test(line)) {
      acks++;
      if (!syncedSince) uncovered++;
      syncedSince = false;
    }
  }
  return { acks, uncovered, syncs };
}

async function trace(sync: "sync" | "nosync", mode: "acks" | "sightings" = "acks"): Promise<Trace> {
  const directory = tmpDir("fsync");
  const file = join(directory, "trace");
  const before = ["strace", "-f", "-o", file, "-e", "trace=fdatasync,fsync,write", "-s", "16"];
  // A slow sync gives readers the time to see a batch too early.
  if (mode === "sightings") before.push("-e", "inject=fdatasync:delay_enter=10000");
  const args = [mode, join(directory, "db"), String(COUNT), sync];
  const run = startEngine(binding, args, before);
  const { code } = await run.exited;
  assert.is(code, 0, run.stderr);
  return read(file);
}

/**
 * Returns a letter for each finished sync of RocksDB's log (L), each finished fsync of Node (F), which flushes the
 * drive on macOS, and each acknowledgement (A), from the first acknowledgement to the last.
 */
async function orderOnMac(sync: "sync" | "nosync", mode: "acks" | "sightings"): Promise<string> {
  const directory = tmpDir("fsync");
  const file = join(directory, "trace");
  const before = [
    "strace",
    "-f",
    "-o",
    file,
    "-e",
    "trace=fdatasync,fsync,write",
    "-e",
    "inject=fsync:delay_enter=10000",
  ];
  const run = startEngine(binding, [mode, join(directory, "db"), String(MAC_COUNT), sync, "darwin"], before);
  assert.is((await run.exited).code, 0, run.stderr);
  const letters = readFileSync(file, "utf8")
    .split("\n")
    .map((line) => {
      const ended = /(fdatasync|fsync)(\(\d+\)| resumed>\))\s*= 0/.exec(line)?.[1];
      if (ended !== undefined) return ended === "fsync" ? "F" : "L";
      return line.includes('write(1, "ack ') ? "A" : "";
    });
  return letters.slice(letters.indexOf("A") + 1, letters.lastIndexOf("A") + 1).join("");
}

/**
 * Returns a letter for each new log (L), sync of the directory (S) and acknowledgement (A) after the
 * start. Syncs by threads that write tables do not count: no write waits for them.
 */
function orderOf(steps: readonly Step[], directory: string): string {
  const paths = new Map<number, string>();
  const background = new Set<string>();
  const start = steps.findIndex(({ kind }) => kind === "print");
  const ofSync = (path: string | undefined, thread: string): string => {
    if (path?.endsWith(".sst")) background.add(thread);
    return path === directory && !background.has(thread) ? "S" : "";
  };
  const letters = steps.map((step, at) => {
    if (step.kind === "open") paths.set(step.fd, step.path);
    if (at <= start) return "";
    if (step.kind === "sync begins") return ofSync(paths.get(step.fd), step.thread);
    if (step.kind === "open" && step.path.endsWith(".log")) return "L";
    return step.kind === "print" ? "A" : "";
  });
  return letters.join("");
}

if (bindingPresent(binding) && requires("strace", () => hasProgram("strace"))) {
  test("each acknowledged synced write is covered by its own fdatasync", async () => {
    const { acks, uncovered, syncs } = await trace("sync");
    assert.is(acks, COUNT);
    assert.is(uncovered, 0);
    assert.ok(syncs >= COUNT, `${syncs} syncs`);
  });

  test("no read sees a synced write before its fdatasync has ended", async () => {
    const { acks, uncovered } = await trace("sync", "sightings");
    assert.equal({ acks, uncovered }, { acks: COUNT, uncovered: 0 });
  });

  test("the name of a new log is synced before a write in it is acknowledged", async () => {
    const root = realpathSync(tmpDir("fsync"));
    const args = [PROGRAM, "synced batches", root, "1"];
    const steps = await traceFiles({ args, root, traceFile: join(tmpDir("fsync"), "trace") });
    const order = orderOf(steps, root);
    assert.match(order, /L.*A/);
    assert.not.match(order, "LA");
  });

  if (binding === "rocksdb") {
    test("on macOS, the drive is flushed after each sync, before the write is acknowledged or read", async () => {
      for (const mode of ["acks", "sightings"] as const) {
        assert.is(await orderOnMac("sync", mode), "LFA".repeat(MAC_COUNT - 1), mode);
      }
      assert.is(await orderOnMac("nosync", "acks"), "A".repeat(MAC_COUNT - 1));
    });
  }

  test("the same check fails with sync off", async () => {
    const { acks, uncovered, syncs } = await trace("nosync");
    assert.is(acks, COUNT);
    assert.ok(uncovered > COUNT / 2, `${uncovered} acknowledgements without a sync`);
    assert.ok(syncs < COUNT / 2, `${syncs} syncs`);
  });
} else {
  test.skip("needs the library and strace", () => {});
}

test.run();
