/**
 * The engine of a directory that must not change. PD and a store write even when they only serve reads: a
 * window of timestamps, a Raft term, the fate of a dead transaction. Those writes go into a tree in memory that
 * lies over the directory's data, and end with the engine. Not here: refusing the writes of clients.
 */
import { assert, compareBytes, EMPTY_BYTES, type KeyRange } from "../../base/index.js";
import { arenaGetByLookup, arenaKey } from "../arena_get.js";
import type { BatchRecords } from "../batch_records.js";
import { cfKey, cfOfPrefix, cfUpperBound } from "../cf.js";
import type { ColdReads } from "../cold/attempt.js";
import { MemoryIter } from "../memory/iter.js";
import { MemoryTree, type TreeNode, treeGet, treeIsEmpty } from "../memory/tree.js";
import { OpenHandles } from "../open_handles.js";
import { QueuedEngine } from "../queued_engine.js";
import { NO_PRESSURE } from "../tables/pressure.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Engine,
  EngineBinding,
  EngineStats,
  Iter,
  IterOptions,
  PointReads,
  Snapshot,
  TableFiles,
} from "../types.js";
import { WriteQueue } from "../write_queue.js";
import { DELETED, OverlayIter, toChange, valueAfter } from "./iter.js";

function cfOf(prefixedKey: Uint8Array): CfName {
  const cf = cfOfPrefix(prefixedKey[0]);
  assert(cf !== undefined, "a key begins with the prefix of its CF");
  return cf;
}

class OverlayReads implements PointReads {
  constructor(
    private readonly stored: PointReads,
    protected readonly changes: TreeNode,
  ) {}

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.multiGet(cf, [key])[0];
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    const stored = this.stored.multiGet(cf, keys);
    return keys.map((key, i) => {
      const change = treeGet(this.changes, cfKey(cf, key));
      return change === undefined ? stored[i] : valueAfter(change);
    });
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    for (let item = 0; item < request.count; item++) {
      if (treeGet(this.changes, arenaKey(request, item)) === undefined) continue;
      return arenaGetByLookup(request, (key) => this.get(cfOf(key), key.subarray(1)));
    }
    return this.stored.multiGetArena(request);
  }
}

class OverlaySnapshot extends OverlayReads implements Snapshot {
  readonly cold: ColdReads | undefined;

  constructor(
    private readonly base: Snapshot,
    changes: TreeNode,
    private readonly handles: OpenHandles,
  ) {
    super(base, changes);
    this.cold = base.cold;
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    const { lower, upper } = options;
    if (this.isUnchanged(cf, lower, upper)) return this.base.iterate(cf, options);
    // The changes decide too which versions are visible.
    const stored = this.base.iterate(cf, { ...options, visibleAt: undefined });
    const changes = new MemoryIter(this.changes, cf, { lower, upper }, this.handles, () => {});
    return new OverlayIter(cf, stored, changes, options.keysOnly === true);
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    return this.isUnchanged(cf, start, end) && this.base.provenEmpty(cf, start, end);
  }

  stopFillingCache(): void {
    this.base.stopFillingCache?.();
  }

  close(): void {
    this.base.close();
  }

  private isUnchanged(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    return treeIsEmpty(this.changes, cfKey(cf, start), cfUpperBound(cf, end));
  }
}

/** See Engine in engine/types.ts. It closes `base`, to which it never writes. */
export class OverlayEngine extends QueuedEngine implements Engine {
  readonly isReadOnly = true;
  readonly binding: EngineBinding;
  readonly description: string;
  readonly path: string;
  readonly tables?: TableFiles;
  readonly snapshotForGets?: () => Snapshot;
  readonly snapshotForSamples?: () => Snapshot;
  protected override readonly queue: WriteQueue;
  private readonly changes = new MemoryTree();
  /** `base` counts the snapshots, and refuses its close for them. */
  private readonly handles = new OpenHandles();

  constructor(
    private readonly base: Engine,
    onFatal: (error: Error) => void,
  ) {
    super();
    ({ binding: this.binding, description: this.description, path: this.path } = base);
    const { snapshotForGets, snapshotForSamples, tables } = base;
    if (snapshotForGets) this.snapshotForGets = () => this.over(snapshotForGets.call(base));
    if (snapshotForSamples) this.snapshotForSamples = () => this.over(snapshotForSamples.call(base));
    if (tables !== undefined) {
      this.tables = {
        list: () => tables.list(),
        memtableBytes: () => tables.memtableBytes(),
        sample: (table) => tables.sample(table),
        compact: () => this.compact(),
        flush: () => this.compact(),
      };
    }
    const apply = async (_: Uint8Array, _sync: boolean, records: BatchRecords): Promise<void> => {
      // As in every engine, no read sees a write in the turn that submits it.
      await undefined;
      this.apply(records);
    };
    this.queue = new WriteQueue({ apply, syncLog: async () => {} }, onFatal);
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.newest().get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.newest().multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.newest().multiGetArena(request);
  }

  snapshot(): Snapshot {
    return this.over(this.base.snapshot());
  }

  stats(): EngineStats {
    // No compaction will work off the backlog of the directory, and no write adds to it.
    return { ...this.base.stats(), ...this.queue.stats(), pressure: NO_PRESSURE };
  }

  approximateSize(cf: CfName, range: KeyRange): number {
    return this.base.approximateSize(cf, range);
  }

  async compact(): Promise<void> {}

  async close(): Promise<void> {
    await this.queue.close();
    await this.base.close();
  }

  private over(stored: Snapshot): Snapshot {
    return new OverlaySnapshot(stored, this.changes.freeze(), this.handles);
  }

  private newest(): PointReads {
    return new OverlayReads(this.base, this.changes.root);
  }

  private apply({ bytes, index }: BatchRecords): void {
    const copy = (at: number, end: number): Uint8Array => new Uint8Array(bytes.subarray(at, end));
    index.visit({
      put: (at, end, valueAt, valueEnd) => this.changes.set(copy(at, end), toChange(bytes.subarray(valueAt, valueEnd))),
      delete: (at, end) => this.changes.set(copy(at, end), DELETED),
      deleteRange: (at, end, endAt, endEnd) => this.deleteRange(copy(at, end), copy(endAt, endEnd)),
    });
  }

  /** Takes memory for each stored key of the range. Only the truncation of a Raft log asks for it. */
  private deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.changes.deleteRange(start, end);
    const cf = cfOf(start);
    const isToEnd = compareBytes(end, cfUpperBound(cf, EMPTY_BYTES)) >= 0;
    const bounds = { lower: start.subarray(1), upper: isToEnd ? EMPTY_BYTES : end.subarray(1) };
    const snapshot = this.base.snapshot();
    const stored = snapshot.iterate(cf, { ...bounds, keysOnly: true, fillCache: false });
    try {
      for (let on = stored.seekToFirst(); on; on = stored.next()) this.changes.set(cfKey(cf, stored.key()), DELETED);
    } finally {
      stored.close();
      snapshot.close();
    }
  }
}
