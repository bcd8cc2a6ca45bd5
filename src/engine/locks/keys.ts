/**
 * Keeps the keys of the lock CF in memory, so that reads need not step over deleted locks. RocksDB
 * keeps a mark for each deleted entry until a compaction, and an iterator passes the marks one by
 * one: 0.7 us each, and a scan that returns ten rows may meet 40,000 of them.
 *
 * Invariant: at any moment the newest tree holds every key of the engine's lock CF. A native write
 * may take effect at any time while it runs, so its puts enter the tree before it starts, and its
 * deletes leave the tree after it has ended; one write runs at a time (write_queue.ts). A snapshot
 * keeps the tree as it was. So a key that is not in the tree has no lock; a key in the tree may
 * have one, and the engine is asked (snapshot.ts). All changes of an engine pass its write queue,
 * including everything that replicas receive.
 *
 * Bounded: above LOCK_KEYS_BYTES_MAX the tree is dropped and reads iterate over the engine, until
 * many locks have been deleted and the tree is loaded again. Hot path.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { bufferBytes } from "../../base/config/index.js";
import { assert, compareBytes, EMPTY_BYTES, type KeyRange, lowerBound, nextKey } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import type { BatchRecords } from "../batch_records.js";
import { cfKey } from "../cf.js";
import { readThrough } from "../cold/attempt.js";
import { MemoryTree } from "../memory/tree.js";
import type { OpenHandles } from "../open_handles.js";
import type { Snapshot } from "../types.js";
import type { WritePort } from "../write_queue.js";
import { LockChanges } from "./changes.js";
import { LockSnapshot } from "./snapshot.js";
import { LockValues } from "./values.js";

/** Measured cost of a key beside its bytes: an array object and its places in the tree. */
const KEY_OVERHEAD_BYTES = 230;
/** Most keys of one slice of a load, and most bytes of them. */
const SLICE_KEYS = 1024;
const SLICE_BYTES = 64 * 1024;

/** Keys with their CF prefix byte, and where the next slice begins. */
interface Slice {
  readonly keys: Uint8Array[];
  readonly rest: Uint8Array | undefined;
}

function sliceOf(snapshot: Snapshot, lower: Uint8Array): Slice {
  const iter = snapshot.iterate("lock", {
    lower,
    upper: EMPTY_BYTES,
    keysOnly: true,
    fillCache: false,
  });
  try {
    iter.seekToFirst();
    const { keys } = iter.take(SLICE_KEYS, SLICE_BYTES);
    const last = iter.valid ? keys.at(-1) : undefined;
    return { keys: keys.map((key) => cfKey("lock", key)), rest: last && nextKey(last) };
  } finally {
    iter.close();
  }
}

function addDeleted(deleted: KeyRange[], records: BatchRecords): void {
  const copy = (at: number, end: number): Uint8Array => records.bytes.slice(at, end);
  records.visitLocks({
    put: ignore,
    delete: (at, end) => deleted.push({ start: copy(at, end), end: nextKey(copy(at, end)) }),
    deleteRange: (startAt, startEnd, endAt, endEnd) =>
      deleted.push({ start: copy(startAt, startEnd), end: copy(endAt, endEnd) }),
  });
}

function ignore(): void {}

export class LockKeys {
  private readonly handles: OpenHandles;
  private readonly engineSnapshot: () => Snapshot;
  private readonly bytesMax: number;
  /** Absent while there are too many locks. */
  private tree: MemoryTree | undefined;
  /** Whether the tree also holds the keys that existed before it was created. */
  private loaded = false;
  /** Number of locks that must still be deleted before a dropped tree is loaded again. */
  private deletesLeft = 0;
  private isWriting = false;
  /** Of the write that is running. */
  private changes: LockChanges | undefined;
  /** The slices that wait for the disk: their snapshots, and the ranges that have been deleted since. */
  private readonly waiting = new Map<Snapshot, KeyRange[]>();
  private readonly values = new LockValues();

  /**
   * `engineSnapshot` returns a snapshot that reads only the engine; it throws if the engine is
   * closed.
   */
  constructor(handles: OpenHandles, engineSnapshot: () => Snapshot, bytesMax = bufferBytes("lockKeys")) {
    this.handles = handles;
    this.engineSnapshot = engineSnapshot;
    this.bytesMax = bytesMax;
  }

  /** Number of keys in memory; undefined while reads iterate over the engine. */
  get count(): number | undefined {
    return this.loaded ? this.tree?.count : undefined;
  }

  /** Returns a snapshot of the newest state. */
  snapshot(): Snapshot {
    // The order of the two does not matter: no write starts or ends within this turn.
    const inner = this.engineSnapshot();
    if (!this.loaded || this.tree === undefined) return inner;
    return new LockSnapshot(inner, this.tree.freeze(), this.values, this.handles, this.changes);
  }

  /** Returns a port that updates the tree with every write to `port`. */
  watch(port: WritePort): WritePort {
    return {
      syncLog: () => port.syncLog(),
      apply: async (representation, sync, records) => {
        assert(!this.isWriting, "one native write at a time");
        this.isWriting = true;
        if (records.index.hasLocks) this.beforeWrite(records);
        // An error is final for all writes; then surplus keys in the tree do no harm.
        await port.apply(representation, sync, records);
        this.isWriting = false;
        if (records.index.hasLocks) this.afterWrite(records);
      },
    };
  }

  /**
   * Loads the stored keys, in slices. Must be called between writes. Each slice reads the newest
   * state, and writes that run meanwhile update the tree as always. While the engine `isServing`, the
   * event loop does not wait for the disk.
   */
  async load(isKnownEmpty = false, isServing = false): Promise<void> {
    assert(!this.isWriting, "a load begins between writes");
    const tree = new MemoryTree();
    this.tree = tree;
    this.loaded = isKnownEmpty;
    try {
      let from: Uint8Array | undefined = isKnownEmpty ? undefined : EMPTY_BYTES;
      while (from !== undefined && this.tree === tree) {
        from = await this.loadSlice(tree, from, isServing);
        if (from !== undefined) await nextTurn();
      }
    } catch (error) {
      raiseAssertion(error);
      // A damaged block, or the engine was closed: reads report that themselves.
      if (this.tree === tree) this.dropTree(tree);
    }
  }

  /** Loads the keys from `lower` on; returns the start of the next slice, undefined at the end. */
  private async loadSlice(tree: MemoryTree, lower: Uint8Array, isServing: boolean): Promise<Uint8Array | undefined> {
    const snapshot = this.engineSnapshot();
    const deleted: KeyRange[] = [];
    this.waiting.set(snapshot, deleted);
    try {
      // `cancelLoad` closes the snapshot while the load waits.
      const read = (): Slice => (this.tree === tree ? sliceOf(snapshot, lower) : { keys: [], rest: undefined });
      const slice = isServing ? readThrough(snapshot, read, SLICE_KEYS + 1) : read();
      const { keys, rest } = slice instanceof Promise ? await slice : slice;
      // The tree may have been dropped meanwhile, and another load may already have finished.
      if (this.tree !== tree) return undefined;
      this.loaded = rest === undefined;
      // A key that was deleted and put again has entered the tree by that write.
      const at = (bound: Uint8Array): number => lowerBound(keys, (key) => compareBytes(key, bound) < 0);
      for (const { start, end } of deleted) keys.splice(at(start), at(end) - at(start));
      for (const key of keys) tree.set(key, EMPTY_BYTES);
      this.checkBound(tree);
      return rest;
    } finally {
      this.waiting.delete(snapshot);
      snapshot.close();
    }
  }

  /** Gives up a load that waits for the disk, so that the engine can close. */
  cancelLoad(): void {
    for (const snapshot of this.waiting.keys()) snapshot.close();
    if (!this.loaded && this.tree !== undefined) this.dropTree(this.tree);
  }

  private beforeWrite(records: BatchRecords): void {
    const { tree } = this;
    this.values.beforeWrite(records);
    if (tree === undefined) return;
    const changes = new LockChanges(records.bytes);
    records.visitLocks({
      put: (at, end) => {
        const { count } = tree;
        tree.set(records.bytes.slice(at, end), EMPTY_BYTES);
        changes.onPut(at, end, this.loaded && tree.count > count);
      },
      delete: (at, end) => changes.onDelete(at, end),
      deleteRange: ignore,
    });
    this.changes = changes;
    this.checkBound(tree);
  }

  private afterWrite(records: BatchRecords): void {
    const { tree } = this;
    for (const deleted of this.waiting.values()) addDeleted(deleted, records);
    const { bytes } = records;
    this.values.ended++;
    this.changes = undefined;
    let deletes = 0;
    records.visitLocks({
      put: (at, end) => {
        // An earlier record of the same batch may have deleted the key.
        if (deletes > 0) tree?.set(bytes.slice(at, end), EMPTY_BYTES);
      },
      delete: (at, end) => {
        tree?.delete(bytes.subarray(at, end));
        deletes++;
      },
      deleteRange: (startAt, startEnd, endAt, endEnd) => {
        tree?.deleteRange(bytes.subarray(startAt, startEnd), bytes.subarray(endAt, endEnd));
        // It may have deleted any number of locks.
        deletes = Number.POSITIVE_INFINITY;
      },
    });
    if (tree !== undefined) return;
    this.deletesLeft -= deletes;
    if (this.deletesLeft <= 0) void this.load(false, true);
  }

  private checkBound(tree: MemoryTree): void {
    if (tree.sizeBytes + tree.count * KEY_OVERHEAD_BYTES > this.bytesMax) this.dropTree(tree);
  }

  private dropTree(tree: MemoryTree): void {
    this.tree = undefined;
    this.loaded = false;
    this.deletesLeft = 1 + tree.count / 2;
  }
}
