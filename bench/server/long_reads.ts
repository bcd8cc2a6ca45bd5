/** A checksum and a scan of all keys: how long they take, and how much of it the event loop is busy. */
import { join } from "node:path";
import { EMPTY_BYTES, utf8 } from "../../src/base/index.js";
import { STORAGE_DEFAULTS } from "../../src/store/storage/index.js";
import { openDiskEngine } from "../../test/support/engine/harness.js";
import { startFixture } from "../../test/support/store/fixture.js";
import { REAL_CLOCK } from "../../test/support/time/clocks.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { VALUE_BYTES } from "./support/data.js";
import { figure, keysOf } from "./support/loads.js";
import { benchBinding } from "./support/processes.js";

const ALL = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES };
const BATCH = 1000;

async function measure(context: BenchContext, series: string, readThreadAfterMs: number): Promise<Report[]> {
  const engine = await openDiskEngine(benchBinding(), join(tmpDir("long-reads"), "db"));
  const { ctx, store } = await startFixture({
    engine,
    clock: REAL_CLOCK,
    storage: { readThreadAfterMs },
  });
  const [{ raw }, limit, value] = [store.storage, keysOf(context), new Uint8Array(VALUE_BYTES)];
  for (let from = 0; from < limit; from += BATCH) {
    const pairs = Array.from({ length: BATCH }, (_, i) => ({
      key: utf8(`key${from + i}`),
      value,
      ttl: 0n,
    }));
    await raw.batchPut(ctx, "", pairs);
  }
  const reads = {
    checksum: () => raw.checksum(ctx, [ALL]),
    scan: () => raw.scan(ctx, "", { ...ALL, limit, keyOnly: false, reverse: false }),
  };
  const reports: Report[] = [];
  for (const [name, read] of Object.entries(reads)) {
    const times = { time: [] as number[], "loop busy": [] as number[] };
    for (let round = 0; round < (context.mode === "smoke" ? 1 : 7); round++) {
      const before = performance.eventLoopUtilization();
      if (!(await read()).ok) throw new Error(`the ${name} is refused`);
      const { active, idle } = performance.eventLoopUtilization(before);
      times.time.push(active + idle);
      times["loop busy"].push(active);
    }
    for (const [what, values] of Object.entries(times)) {
      reports.push(figure(`long ${name}, ${what}`, series, values, "-", "ms", "lower"));
    }
  }
  await store.stop();
  await engine.close();
  return reports;
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  return [
    ...(await measure(context, "on the loop", Number.POSITIVE_INFINITY)),
    ...(await measure(context, "in a thread", STORAGE_DEFAULTS.readThreadAfterMs)),
  ];
}
