/** Dead spans over an engine: versions in the form of each key mode, and production's scans. */
import { type Clock, concatBytes, EMPTY_BYTES, NULL_METRICS, utf8, utf8Decode } from "../../../src/base/index.js";
import { loadKernels } from "../../../src/base/kernel/index.js";
import type { Snapshot, WriteBatch } from "../../../src/engine/index.js";
import {
  API_VERSION,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  keyToRaw,
  newWrite,
  rawValueSuffix,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";
import { openKernelScan, openVersionScan, Scanner, Statistics } from "../../../src/store/mvcc/index.js";
import type { ReadDelegate } from "../../../src/store/raftstore/index.js";
import { type RawFormat, RawRangesScan, rawFormat } from "../../../src/store/raw/index.js";
import { type DeadSpanDeps, type DeadSpanOptions, DeadSpans } from "../../../src/store/storage/dead/dead_spans.js";
import { BoundedSnapshot } from "../../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../../src/store/storage/txn/snapshot.js";

export const MODES = ["txn", "V1", "V1TTL", "V2"] as const;
export type Mode = (typeof MODES)[number];

export interface Version {
  readonly type: keyof typeof WRITE_TYPE;
  /** A put has it as its value too. */
  readonly ts: number;
  readonly expires?: number | undefined;
}

export interface Query {
  readonly from: string;
  readonly to: string;
  readonly reverse: boolean;
  readonly limit: number;
  readonly time: number;
  /** For transactional keys: without the kernel; under rcCheckTs. */
  readonly walks?: boolean;
  readonly checksTs?: boolean;
}

export interface RunningScan {
  /** "key=value", "key=locked", and perhaps "conflict" at the end. */
  readonly rows: string[];
  /** Returns whether it is done. */
  step(entries: number): boolean;
  /** Goes on with new cursors, as after a wait for the disk. */
  reopen(): void;
  close(): void;
}

const WHOLE_REGION = { region: { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } } as ReadDelegate;
const byKernel = openKernelScan(loadKernels({ memoryBytes: 4 << 20 }), openVersionScan);

export class DeadRig {
  readonly spans: DeadSpans;
  readonly cf: "default" | "write";
  readonly isVersioned: boolean;
  private readonly format: RawFormat;

  constructor(
    readonly mode: Mode,
    options: DeadSpanOptions,
    deps: Pick<DeadSpanDeps, "engine" | "scheduler"> & Pick<Clock, "monotonicMs">,
  ) {
    this.format = rawFormat(API_VERSION[mode === "txn" ? "V1" : mode]);
    this.cf = mode === "txn" ? "write" : "default";
    this.isVersioned = mode === "txn" || mode === "V2";
    const clock = { nowMs: () => 0, monotonicMs: deps.monotonicMs, turnMs: deps.monotonicMs };
    this.spans = new DeadSpans(options, {
      ...deps,
      clock,
      format: this.format,
      metrics: NULL_METRICS,
    });
  }

  encoded(key: string): Uint8Array {
    return this.isVersioned ? keyFromRaw(utf8(key)) : utf8(key);
  }

  entryKey(key: string, ts: number): Uint8Array {
    return dataKey(this.isVersioned ? keyAppendTs(this.encoded(key), BigInt(ts)) : this.encoded(key));
  }

  write(batch: WriteBatch, key: string, { expires, ts, type }: Version): void {
    const entry = this.entryKey(key, ts);
    const shortValue = type === "put" ? utf8(String(ts)) : undefined;
    const expiresTs = BigInt(expires ?? 0);
    if (this.mode === "txn") {
      const fields = { type: WRITE_TYPE[type], startTs: BigInt(ts - 1), shortValue, expiresTs };
      batch.put(this.cf, entry, encodeWrite(newWrite(fields)));
    } else if (type === "put" || this.isVersioned) {
      const suffix = rawValueSuffix(this.format.version, expiresTs || undefined, type === "delete");
      batch.put(this.cf, entry, concatBytes(shortValue ?? EMPTY_BYTES, suffix));
    } else batch.delete(this.cf, entry);
  }

  /** `snapshot` was taken in this turn. */
  region(snapshot: Snapshot): BoundedSnapshot {
    return new BoundedSnapshot(WHOLE_REGION, snapshot, 0n, this.spans.view());
  }

  scan(region: BoundedSnapshot, query: Query): RunningScan {
    return this.mode === "txn" ? this.txnScan(region, query) : this.rawScan(region, query);
  }

  private rawScan(region: BoundedSnapshot, { from, limit, reverse, time, to }: Query): RunningScan {
    const ranges = [{ start: this.encoded(from), end: this.encoded(to) }];
    const limits = { limit, reverse, keyOnly: false, nowSeconds: time };
    let scan = new RawRangesScan(this.format, region, this.cf, ranges, limits);
    const rows: string[] = [];
    return {
      rows,
      step: (entries) => {
        const isDone = scan.step(entries, 1 << 20);
        for (const { key, value } of scan.pairs.splice(0)) rows.push(`${utf8Decode(key)}=${utf8Decode(value)}`);
        return isDone;
      },
      reopen: () => {
        const { position } = scan;
        scan.close();
        scan = new RawRangesScan(this.format, region, this.cf, ranges, limits, position);
      },
      close: () => scan.close(),
    };
  }

  private txnScan(region: BoundedSnapshot, query: Query): RunningScan {
    const { from, limit, reverse, time, to } = query;
    const isolation = query.checksTs === true ? "rcCheckTs" : "si";
    const point = {
      ts: BigInt(time),
      isolation,
      bypassLocks: [],
      accessLocks: [],
      isReplicaRead: false,
    } as const;
    const first = {
      lower: this.encoded(from),
      upper: this.encoded(to),
      limit,
      reverse,
      keyOnly: false,
      sampleStep: 0,
    };
    const by = query.walks === true ? openVersionScan : byKernel;
    const open = (options = first) => new Scanner(new TxnSnapshot(region), new Statistics(), point, options, by);
    let scanner = open();
    const rows: string[] = [];
    return {
      rows,
      step: (entries) => {
        const known = scanner.pairs.length;
        scanner.step(entries);
        for (const pair of scanner.pairs.slice(known)) {
          rows.push(`${utf8Decode(keyToRaw(pair.key))}=${"error" in pair ? "locked" : utf8Decode(pair.value)}`);
        }
        if (scanner.error !== undefined) rows.push("conflict");
        return scanner.done;
      },
      reopen: () => {
        const rest = scanner.remaining();
        scanner.close();
        scanner = open(rest);
      },
      close: () => scanner.close(),
    };
  }
}
