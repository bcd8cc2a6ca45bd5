/**
 * Single keys outside the Region of a request, read at its timestamp: the rows of an index lookup. A job
 * cannot wait for the log, so only Regions count whose leader is here and holds its lease. The steps are those of
 * prepare.ts; the request has raised max_ts, which is one for the whole store.
 */

import { compareBytes, lowerBound } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import { regionContains } from "../../../format/region/index.js";
import type { LocalRow, ReadLocalRows } from "../../copr/index.js";
import { PointGetter, type ReadPoint } from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { DiskFailure, DiskWait } from "../region/disk_waits.js";
import type { TxnDeps } from "../txn/deps.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import { memoryConflict } from "./prepare.js";
import { RangeReadError } from "./ranges.js";
import type { ReadRun } from "./run.js";

type Rows = (LocalRow | undefined)[];
type RegionRows = Rows | Promise<Rows | DiskFailure>;

/** The lookups of one request. */
export class LocalReader {
  /** Set when `read` has answered "later". The driver waits for it before the next step. */
  waiting: DiskWait | undefined;
  private settled: PromiseSettledResult<Rows | DiskFailure>[] | undefined;

  constructor(private readonly readRegions: (keys: readonly Uint8Array[]) => RegionRows[]) {}

  readonly read: ReadLocalRows = (keys) => {
    const { settled } = this;
    this.settled = undefined;
    if (settled !== undefined) {
      return settled.flatMap((part) => {
        if (part.status === "rejected") throw part.reason;
        return part.value as Rows;
      });
    }
    const parts = this.readRegions(keys);
    if (parts.every((part) => Array.isArray(part))) return parts.flat();
    this.waiting = this.settle(parts);
    return "later";
  };

  private async settle(parts: readonly RegionRows[]): DiskWait {
    // Assertions: the next step throws what `settled` holds.
    this.settled = await Promise.allSettled(parts);
    this.waiting = undefined;
    for (const part of this.settled) {
      if (part.status === "fulfilled" && !Array.isArray(part.value)) return part.value;
    }
    return undefined;
  }
}

export class LocalRows {
  /** The state of the router that `byStart` was sorted for. */
  private seen: readonly ReadDelegate[] = [];
  private byStart: readonly ReadDelegate[] = [];

  constructor(private readonly deps: TxnDeps) {}

  /** Returns how a request reads such keys; undefined: it is of a kind that stays in its Region. */
  readerFor(run: ReadRun, point: ReadPoint): LocalReader | undefined {
    const { replicaRead, staleRead } = run.ctx;
    // Under rc an entry and its row could be read from both sides of a commit.
    if (replicaRead || staleRead || point.isolation === "rc") return undefined;
    return new LocalReader((keys) => this.read(run, point, keys.map(keyFromRaw)));
  }

  private read(run: ReadRun, point: ReadPoint, keys: readonly Uint8Array[]): RegionRows[] {
    const parts: RegionRows[] = [];
    for (let from = 0, to = 1; from < keys.length; from = to++) {
      const peer = this.peerOf(keys[from] as Uint8Array);
      if (peer?.canReadLocally() !== true) {
        parts.push([undefined]);
        continue;
      }
      while (to < keys.length && regionContains(peer.region, keys[to] as Uint8Array)) to++;
      try {
        parts.push(this.readRegion(run, point, peer, keys.slice(from, to)));
      } catch (error) {
        // The Regions before this one may be waiting, and their snapshots are open until that ends.
        return [...parts, Promise.reject(error)];
      }
    }
    return parts;
  }

  private readRegion(run: ReadRun, point: ReadPoint, peer: ReadDelegate, keys: readonly Uint8Array[]): RegionRows {
    const { ctx, details } = run;
    const blocked = memoryConflict(this.deps, point, { keys });
    if (blocked !== undefined) throw new RangeReadError(blocked);
    const snapshot = this.deps.kv.snapshot(peer);
    const view = new TxnSnapshot(snapshot, ctx.fillCache);
    const getter = new PointGetter(view, details.statistics, point);
    return run.read(snapshot, () => {
      try {
        return getter.getMany(keys).map((pair) => {
          if (pair !== undefined && "error" in pair) throw new RangeReadError(pair.error);
          return pair;
        });
      } finally {
        getter.close();
      }
    });
  }

  private peerOf(key: Uint8Array): ReadDelegate | undefined {
    const peers = this.deps.router.delegates();
    if (peers !== this.seen) {
      this.seen = peers;
      this.byStart = peers.toSorted((a, b) => compareBytes(a.region.startKey, b.region.startKey));
    }
    const after = lowerBound(this.byStart, ({ region }) => compareBytes(region.startKey, key) <= 0);
    const peer = this.byStart[after - 1];
    return peer !== undefined && regionContains(peer.region, key) ? peer : undefined;
  }
}
