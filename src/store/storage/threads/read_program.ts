/**
 * A thread's side of long reads. It finishes scans, checksums and queries on data that the store lends, one at
 * a time, from where the event loop has left them. It knows nothing of Regions and of locks in memory: the
 * store has checked them before.
 */
import type { MessagePort } from "node:worker_threads";
import { assert, MIB } from "../../../base/index.js";
import { checksumWith, type Kernels } from "../../../base/kernel/index.js";
import { starter } from "../../../base/os/index.js";
import { REAL_CLOCK } from "../../../base/timers/index.js";
import { openKernelScan, openVersionScan, Scanner, Statistics } from "../../mvcc/index.js";
import { RawChecksumScan, RawRangesScan, rawFormat, SkippingScan } from "../../raw/index.js";
import { jobOf, RefusedRequest } from "../query/jobs.js";
import { feedSkipping } from "../raw/skipping_read.js";
import { RangePairs, RangeReadError } from "../read/ranges.js";
import { openLentRegion, type RegionSnapshot } from "../region/kv_engine.js";
import { newScanRows } from "../scan_rows.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import { NeighbourValues } from "./neighbour_values.js";
import { packPairs, type ScannedPair } from "./packed_pairs.js";
import type { Findings, LongRead, ReadAnswer, ReadTask } from "./task.js";

const STEP_ITEMS = 1024;
const clock = REAL_CLOCK;

interface Reading {
  readonly pairs: readonly ScannedPair[];
  /** Returns whether it is finished. */
  step(): boolean;
  bytes(): number;
  findings(): Findings;
  close(): void;
}

type ReadOf<Kind> = Extract<LongRead, { readonly kind: Kind }>;

function openRawScan(read: ReadOf<"rawScan">, region: RegionSnapshot): Reading {
  const { apiVersion, cf, from, limits, ranges } = read;
  const scan = new RawRangesScan(rawFormat(apiVersion), region, cf, ranges, limits, from);
  return {
    pairs: scan.pairs,
    step: () => scan.step(STEP_ITEMS, MIB),
    bytes: () => scan.bytes,
    findings: () => ({}),
    close: () => scan.close(),
  };
}

function openRawChecksum(read: ReadOf<"rawChecksum">, region: RegionSnapshot, kernels: Kernels): Reading {
  const { apiVersion, cf, from, nowSeconds, ranges } = read;
  const source = [rawFormat(apiVersion), region, cf, ranges] as const;
  const sum = new RawChecksumScan(...source, nowSeconds, checksumWith(kernels), from);
  return {
    pairs: [],
    step: () => sum.step(STEP_ITEMS, MIB),
    bytes: () => 0,
    findings: () => ({ sums: sum.sums }),
    close: () => sum.close(),
  };
}

function openSkippingScan({ page }: ReadOf<"skippingScan">, region: RegionSnapshot): Reading {
  const scan = new SkippingScan(...page);
  return {
    pairs: scan.pairs,
    step: () => feedSkipping(scan, region) === true,
    bytes: () => scan.bytes,
    findings: () => ({ skipped: { lastKey: scan.lastKey.slice(), readBytes: scan.readBytes } }),
    close: () => {},
  };
}

function openTxnScan(read: ReadOf<"scan">, region: RegionSnapshot, kernels: Kernels): Reading {
  const costs = new Statistics();
  const { fillCache, form, options } = read;
  const view = new (options.bound === undefined ? TxnSnapshot : NeighbourValues)(region, fillCache);
  const rows = form && newScanRows(form);
  const scanner = new Scanner(view, costs, read.point, options, openKernelScan(kernels, openVersionScan), rows);
  return {
    pairs: scanner.pairs,
    step: () => {
      scanner.step(STEP_ITEMS);
      return scanner.done;
    },
    bytes: () => costs.processedSize,
    findings: () => ({ costs, error: scanner.error, parts: rows?.parts }),
    close: () => scanner.close(),
  };
}

function openQuery(read: ReadOf<"query">, region: RegionSnapshot, kernels: Kernels): Reading {
  const { from, job: saved, point, ranges } = read;
  const costs = new Statistics();
  const source = { snapshot: new TxnSnapshot(region, read.fillCache), statistics: costs };
  let pairs: RangePairs | undefined;
  let failure: Findings | undefined;
  const job = jobOf(saved.query, clock)(
    (options) => {
      pairs = new RangePairs(source, point, ranges, options, openKernelScan(kernels, openVersionScan), from);
      return pairs;
    },
    () => saved.dataVersion ?? 0,
  );
  job.restore?.(saved);
  return {
    pairs: [],
    step: () => {
      try {
        return job.step();
      } catch (error) {
        if (error instanceof RangeReadError) failure = { error: error.reason };
        else if (error instanceof RefusedRequest) failure = { refused: error.message };
        else throw error;
        return true;
      }
    },
    bytes: () => job.bytes,
    findings: () => {
      assert(pairs !== undefined, "a query that moves to a thread reads data");
      return { costs, ...(failure ?? { result: job.result(pairs) }) };
    },
    close: () => pairs?.close(),
  };
}

function open(read: LongRead, region: RegionSnapshot, kernels: Kernels): Reading {
  switch (read.kind) {
    case "rawScan":
      return openRawScan(read, region);
    case "rawChecksum":
      return openRawChecksum(read, region, kernels);
    case "skippingScan":
      return openSkippingScan(read, region);
    case "scan":
      return openTxnScan(read, region, kernels);
    case "query":
      return openQuery(read, region, kernels);
  }
}

/** Whether the client has gone, or its deadline has passed. */
const mustStop = (): boolean => Atomics.load(starter<Int32Array>().data, 0) !== 0;

function run(task: ReadTask, kernels: Kernels): ReadAnswer {
  const region = openLentRegion(task.region);
  let reading: Reading | undefined;
  try {
    reading = open(task.read, region, kernels);
    while (!reading.step()) {
      if (mustStop() || reading.bytes() > task.bytesMax) return { bytes: reading.bytes() };
    }
    return {
      bytes: reading.bytes(),
      found: { pairs: packPairs(reading.pairs), ...reading.findings() },
    };
  } finally {
    reading?.close();
    region.close();
  }
}

/** Runs a task, and answers on `port`. */
export function finishRead(task: ReadTask, kernels: Kernels, port: MessagePort): void {
  const answer = run(task, kernels);
  const { bytes, commitTs, starts } = answer.found?.pairs ?? packPairs([]);
  port.postMessage(answer, [bytes.buffer, commitTs.buffer, starts.buffer]);
}
