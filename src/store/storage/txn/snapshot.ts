/** A region snapshot as MVCC code reads it: region keys without the data prefix, three CFs. */

import type { ArenaGet, ArenaGetResult } from "../../../engine/index.js";
import { attempt, type ColdReads, type MayBeCold, Miss } from "../../../engine/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import type {
  CursorRange,
  MemoryLocks,
  MvccCf,
  MvccCursor,
  MvccSnapshot,
  PrefetchedKeys,
  Statistics,
} from "../../mvcc/index.js";
import { RegionCursor } from "../region/cursor.js";
import type { RegionSnapshot } from "../region/kv_engine.js";

/** The region snapshot belongs to the caller, which closes it after the cursors. */
export class TxnSnapshot implements MvccSnapshot {
  readonly cold: ColdReads | undefined;
  prefetched?: PrefetchedKeys;
  readonly memoryLocks?: MemoryLocks;

  /** `fillCache` false: a read that should not displace hot blocks. */
  constructor(
    private readonly inner: RegionSnapshot,
    private readonly fillCache = true,
    memoryLocks?: MemoryLocks,
  ) {
    this.cold = inner.cold;
    if (memoryLocks !== undefined) this.memoryLocks = memoryLocks;
    // Long values are read by gets, which have no options of their own.
    if (!fillCache) inner.stopFillingCache();
  }

  get gcSafePoint(): bigint {
    return this.inner.gcSafePoint;
  }

  get(cf: MvccCf, key: Uint8Array): Uint8Array | undefined {
    return this.inner.get(cf, key);
  }

  multiGet(cf: MvccCf, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.inner.multiGet(cf, keys);
  }

  multiGetBlock(request: ArenaGet): ArenaGetResult {
    return this.inner.multiGetArena(request);
  }

  provenEmpty(cf: MvccCf, lower: Uint8Array, upper: Uint8Array): boolean {
    return this.inner.provenEmpty(cf, lower, upper);
  }

  cursor(cf: MvccCf, range: CursorRange): MvccCursor {
    const { lower, upper, keysOnly = false, ignores, isForGets, live, visibleAt } = range;
    const options = { keysOnly, fillCache: this.fillCache, ignores, isForGets, visibleAt };
    // A read at the largest timestamp must meet the values that expire, to ask for the present time.
    if (live !== undefined && live.time !== TS_MAX) return this.inner.scan(cf, lower, upper, options, live);
    return new RegionCursor(this.inner.iterate(cf, lower, upper, options), undefined, this.cold);
  }
}

/** Like `attempt` of the engine. A run that misses leaves nothing in `statistics`. */
export function attemptCounted<T>(
  snapshot: MayBeCold,
  statistics: Statistics,
  read: () => T,
  ahead?: number,
): T | Miss {
  if (snapshot.cold === undefined) return read();
  const before = statistics.copy();
  const result = attempt(snapshot, read, ahead);
  if (result instanceof Miss) statistics.resetTo(before);
  return result;
}
