/** A snapshot of the engine with the range cache in front of it. Hot path. */

import { assert } from "../../base/index.js";
import type { ColdReads } from "../cold/attempt.js";
import { LockSnapshot } from "../locks/snapshot.js";
import type { OpenHandles } from "../open_handles.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Iter,
  IterOptions,
  LentSnapshot,
  Snapshot,
} from "../types.js";
import { CachedIter } from "./iter.js";
import { CachedPoints } from "./points.js";
import type { CacheReader } from "./reader.js";

export class CachedSnapshot implements Snapshot {
  private readonly points: CachedPoints;
  private iterators = 0;
  private closed = false;

  constructor(
    private readonly reader: CacheReader,
    private readonly inner: Snapshot,
    private readonly handles: OpenHandles,
  ) {
    this.points = new CachedPoints(reader, inner);
  }

  get cold(): ColdReads | undefined {
    return this.inner.cold;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.mustBeOpen();
    return this.points.get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    this.mustBeOpen();
    return this.points.multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.mustBeOpen();
    return this.points.multiGetArena(request);
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    this.mustBeOpen();
    const paged = cf === "lock" ? this.aroundLocks(options) : options;
    if (cf === "raft" || paged === undefined) return this.inner.iterate(cf, options);
    this.iterators++;
    this.handles.iterators++;
    return new CachedIter(this.reader, this.inner, cf, paged, () => {
      this.iterators--;
      this.handles.iterators--;
    });
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    return this.inner.provenEmpty(cf, start, end);
  }

  /** The borrower reads the engine: pages belong to the event loop. */
  lend(): LentSnapshot | undefined {
    return this.inner.lend?.();
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    this.inner.close();
    this.reader.close();
    this.closed = true;
  }

  /**
   * Narrows the bounds to the locks within them, because pages would step over every deleted lock before
   * the first. Returns undefined if there are none.
   */
  private aroundLocks(options: IterOptions): IterOptions | undefined {
    const { inner } = this;
    return inner instanceof LockSnapshot ? inner.narrowed(options) : options;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}
