/** A snapshot of the engine with the range cache in front of it. Hot path. */

import { assert } from "../../base/index.js";
import type { ColdReads } from "../cold/attempt.js";
import { isForLocks, LockSnapshot } from "../locks/snapshot.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, CfName, Iter, IterOptions, LentSnapshot, Snapshot } from "../types.js";
import { CachedIter } from "./iter.js";
import { CachedPoints } from "./points.js";
import type { CacheReader } from "./reader.js";

export class CachedSnapshot implements Snapshot {
  readonly cold: ColdReads | undefined;
  private readonly points: CachedPoints;
  private iterators = 0;
  private closed = false;

  constructor(
    private readonly reader: CacheReader,
    private readonly inner: Snapshot,
    private readonly handles: OpenHandles,
  ) {
    this.cold = inner.cold;
    this.points = new CachedPoints(reader, inner);
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.mustBeOpen();
    return (this.passesBy(cf) ? this.inner : this.points).get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    this.mustBeOpen();
    return (this.passesBy(cf) ? this.inner : this.points).multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.mustBeOpen();
    return (this.passesBy("lock") && isForLocks(request) ? this.inner : this.points).multiGetArena(request);
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    this.mustBeOpen();
    if (cf === "raft" || this.passesBy(cf)) return this.inner.iterate(cf, options);
    this.iterators++;
    this.handles.iterators++;
    return new CachedIter(this.reader, this.inner, cf, options, () => {
      this.iterators--;
      this.handles.iterators--;
    });
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    return this.inner.provenEmpty(cf, start, end);
  }

  stopFillingCache(): void {
    this.reader.fillsCache = false;
    this.reader.keepsPages = false;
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

  /** Locks have their own place in memory. Pages of them would have to follow every lock that comes and goes. */
  private passesBy(cf: CfName): boolean {
    return cf === "lock" && this.inner instanceof LockSnapshot;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}
