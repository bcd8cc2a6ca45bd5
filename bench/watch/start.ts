/** The start of 1,000 further watches of a range with a million keys, beside those of an empty range. */
import { open } from "../../src/open/index.js";
import { PATIENT } from "../../test/support/client/cluster.js";
import type { BenchContext, Report } from "../harness.js";
import { onLoaderCore, startNode } from "../server/support/processes.js";
import { delayReport } from "./delays.js";

const BATCH_KEYS = 1000;

export async function run({ mode }: BenchContext): Promise<Report[]> {
  const [watchers, keys, rounds] = mode === "smoke" ? [20, 2000, 1] : [1000, 1_000_000, 5];
  const node = startNode();
  const db = (await open(`rutile://${(await node.ready()).pd}`, PATIENT)).text;
  const startMs = async (prefix: string): Promise<number> => {
    const beganMs = performance.now();
    const watches = Array.from({ length: watchers }, () => db.watch({ prefix }));
    await Promise.all(watches.map(({ ready }) => ready));
    const ms = performance.now() - beganMs;
    await Promise.all(watches.map((watch) => watch.return()));
    // The store takes the requests of a stream in order, so the next round does not pay for these ends.
    await db.watch({ prefix }).ready;
    return ms;
  };
  try {
    for (let first = 0; first < keys; first += BATCH_KEYS)
      await db.batchPut(
        Array.from({ length: BATCH_KEYS }, (_, i) => ({
          key: `full/${keys + first + i}`,
          value: "v",
        })),
      );
    return await onLoaderCore(async () => {
      const ranges = ["empty", "full"].map((name) => ({ name, timesMs: [] as number[] }));
      for (const { name } of ranges) await db.watch({ prefix: `${name}/` }).ready;
      for (let round = 0; round < rounds; round++)
        for (const { name, timesMs } of ranges) timesMs.push(await startMs(`${name}/`));
      return ranges.map(({ name, timesMs }) => delayReport("start of 1,000 further watches", `${name} range`, timesMs));
    });
  } finally {
    await db.close();
    await node.stop();
  }
}
