/**
 * Answers the gets of many transactions that arrived together from one snapshot, by the kernel
 * (mvcc/kernel/points.ts). The order of steps is that of prepare.ts: max_ts is raised to the newest of
 * their timestamps, memory locks are checked, the snapshot is taken. Gets that need more than a
 * leader with a lease go to `get`, one by one. Hot path.
 */

import { ok } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import { Miss } from "../../../engine/index.js";
import { keyToRaw } from "../../../format/codec/index.js";
import {
  KernelPoints,
  LockProbe,
  type PointList,
  type PointSink,
  type ReadPair,
  type ReadPoint,
  type Statistics,
} from "../../mvcc/index.js";
import { checkKeysInRegion } from "../../raftstore/index.js";
import { GROUP_WAIT } from "../region/disk_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { ExecDetails, GroupSink, TxnContext } from "../txn/types.js";
import { memoryConflict, type ReadPreparerDeps, readPointOf, refuseRead } from "./prepare.js";
import { ReadRun } from "./run.js";

const TAG = "get";
/** Fewest keys of a batch get that the kernel reads. */
const KEYS_MIN = 2;

export class TxnPoints {
  private readonly lockProbe = new LockProbe();

  constructor(
    private readonly deps: ReadPreparerDeps,
    private readonly kernels: Kernels,
  ) {}

  /** See TxnStorage.getMany. */
  getMany(ctx: TxnContext, list: PointList, details: ExecDetails, sink: GroupSink): boolean | Promise<boolean> {
    const { kv } = this.deps;
    const { isolation } = ctx;
    if (ctx.staleRead || ctx.replicaRead || isolation === "rcCheckTs") return false;
    if (refuseRead(this.deps, TAG, ctx, list) !== undefined) return false;
    const { restore } = this.deps.router;
    if (restore !== undefined && list.oldestTs < restore.endedTs) return false;
    const peer = kv.leased(ctx);
    if (peer === undefined) return false;
    const ends = [list.smallestKey, list.greatestKey];
    if (checkKeysInRegion(ends, peer.region) !== undefined) return false;
    if (!this.deps.maxTs.tryRaise(list.newestTs)) return false;
    if (!ctx.isOwnClient) this.deps.readers.noteAll(list);
    const blocked = this.blocked(ctx, list);
    const run = new ReadRun(this.deps, TAG, ctx, [], details);
    const snapshot = kv.snapshot(peer);
    run.onSnapshot(snapshot.peer);
    const points = this.pointsOf(ctx, details, snapshot);
    const read = (): void => {
      try {
        points.readInto(list, blocked ? withBlocked(sink, blocked) : sink);
      } finally {
        points.close();
      }
    };
    const isRead = kv.waits.repeat(snapshot, kv.waits.deadlineOf(GROUP_WAIT), () => {
      const outcome = run.attempt(snapshot, read);
      return outcome instanceof Miss ? sink.onMiss() && outcome : this.end(run, list);
    });
    return isRead instanceof Promise ? isRead.then((later) => later === true) : isRead;
  }

  private end(run: ReadRun, list: PointList): boolean {
    this.deps.onCommand(TAG, list.length - 1);
    run.end(ok(undefined), { length: list.length, 0: list.key(0) }, (index) => keyToRaw(list.key(index % list.length)));
    return true;
  }

  /**
   * Returns the kernel's read of a batch get, whose runs share the versions that they find. It or its result is
   * undefined if there are too few keys or the arena is in use: the getter must read them.
   */
  batchRead(
    snapshot: TxnSnapshot,
    point: ReadPoint,
    keys: readonly Uint8Array[],
    statistics: Statistics,
    bytesMax: number,
  ): (() => readonly (ReadPair | undefined)[] | undefined) | undefined {
    const { isolation, ts } = point;
    if (keys.length < KEYS_MIN || isolation === "rcCheckTs") return undefined;
    const source = { snapshot, statistics };
    const points = new KernelPoints(this.kernels, source, { ...point, isolation }, this.lockProbe);
    const items = keys.map((key) => ({ key, ts }));
    return () => {
      if (this.kernels.arena.isBusy) return undefined;
      try {
        return points.read(items, bytesMax);
      } finally {
        points.close();
      }
    };
  }

  /** Returns the errors of the items that memory locks block; undefined: there is none. */
  private blocked(ctx: TxnContext, list: PointList): Map<number, ReadPair> | undefined {
    if (ctx.isolation === "rc" || this.deps.concurrencyManager.size === 0) return undefined;
    let blocked: Map<number, ReadPair> | undefined;
    for (let item = 0; item < list.length; item++) {
      const key = list.key(item);
      const error = memoryConflict(this.deps, readPointOf(ctx, list.ts(item)), { keys: [key] });
      if (error === undefined) continue;
      blocked ??= new Map();
      blocked.set(item, { key, error });
    }
    return blocked;
  }

  private pointsOf(ctx: TxnContext, { statistics }: ExecDetails, snapshot: RegionSnapshot): KernelPoints {
    const view = new TxnSnapshot(snapshot, ctx.fillCache);
    const reader = {
      isolation: ctx.isolation === "rc" ? "rc" : "si",
      bypassLocks: ctx.resolvedLocks,
      accessLocks: ctx.committedLocks,
      isReplicaRead: false,
    } as const;
    const source = { snapshot: view, statistics };
    return new KernelPoints(this.kernels, source, reader, this.lockProbe);
  }
}

/** Returns a sink that passes on the error of a blocked item, whatever the snapshot holds. */
function withBlocked(sink: PointSink, blocked: ReadonlyMap<number, ReadPair>): PointSink {
  const isFree = (item: number): boolean => {
    const pair = blocked.get(item);
    if (pair !== undefined) sink.pair(item, pair);
    return pair === undefined;
  };
  return {
    isFull: () => sink.isFull(),
    onResults: () => sink.onResults(),
    value: (item, ...place) => void (isFree(item) && sink.value(item, ...place)),
    none: (item) => void (isFree(item) && sink.none(item)),
    pair: (item, pair) => void (isFree(item) && sink.pair(item, pair)),
  };
}
