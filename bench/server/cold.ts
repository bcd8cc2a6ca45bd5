/**
 * Random gets and full scans on a compacted data set with 1 KiB values, many times larger than
 * block cache and write buffer. Includes the event loop's delay, since reads are synchronous. The
 * operating system may still have the files in its page cache, so this measures misses of RocksDB's
 * cache only.
 */
import { MIB } from "../../src/base/index.js";
import type { BenchContext, Report } from "../harness.js";
import { SCANS } from "./scan.js";
import { keysOf, loadRounds, type Series } from "./support/loads.js";
import { benchBinding, withStore } from "./support/processes.js";

const CACHE = { blockCacheBytes: 8 * MIB, writeBufferBytes: 8 * MIB };

const GETS: Series = {
  name: "cold RawGet",
  series: "16 a message",
  kind: "get",
  perMessage: 16,
  window: 4,
  connections: 4,
};

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const keys = keysOf(context);
  const options = { binding: benchBinding(), keys, valueBytes: 1024, compact: true, ...CACHE };
  return withStore([options], async (store) => [
    await loadRounds(context, GETS, store),
    await loadRounds(context, { ...GETS, series: "128 a message", perMessage: 128 }, store),
    await loadRounds(context, { ...SCANS, name: "cold RawScan" }, store),
  ]);
}
