/** An engine with the range cache in front of another one, composed as the bindings on disk do it. */

import { type KeyRange, Prng } from "../../../src/base/index.js";
import type { RangeCacheLimits } from "../../../src/engine/cache/limits.js";
import type { PageSource } from "../../../src/engine/cache/loader.js";
import { RangeCache } from "../../../src/engine/cache/range_cache.js";
import type { ArenaGet, ArenaGetResult, CfName, Engine, EngineStats, Snapshot } from "../../../src/engine/index.js";
import { openMemoryEngine } from "../../../src/engine/index.js";
import { OpenHandles } from "../../../src/engine/open_handles.js";
import { QueuedEngine } from "../../../src/engine/queued_engine.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";
import { ColdDisk, type ColdDiskOptions } from "./cold_disk.js";
import { readNewest } from "./jobs.js";

export class CachedEngine extends QueuedEngine implements Engine {
  readonly binding = "memory";
  readonly description = "memory behind the range cache";
  readonly path = "";
  readonly cache: RangeCache;
  readonly disk: ColdDisk | undefined;
  readonly snapshotForGets?: () => Snapshot;
  /** Runs before a native write becomes visible, and again before it ends. */
  pause: () => Promise<void> = async () => {};
  /** By default a page is there as soon as the reader that has missed it is closed. */
  pageSource: PageSource = (needs, done) => done(readNewest(this.inner, needs));
  protected override readonly queue: WriteQueue;
  private readonly handles = new OpenHandles();

  constructor(
    readonly inner: Engine,
    limits: RangeCacheLimits,
    cold?: ColdDiskOptions,
  ) {
    super();
    this.disk = cold && new ColdDisk(inner, cold);
    if (cold !== undefined) this.snapshotForGets = () => this.snapshot();
    this.cache = new RangeCache(this.handles, (needs, done) => this.pageSource(needs, done), limits);
    const apply = async (representation: Uint8Array, sync: boolean): Promise<void> => {
      await this.pause();
      await inner.writeBytes(representation, { sync });
      await this.pause();
    };
    const native = { apply, syncLog: () => inner.sync() };
    const port = this.cache.watch(native, true);
    this.queue = new WriteQueue(port, () => {});
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.cache.newest(this.inner).get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.cache.newest(this.inner).multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.cache.getTable(request, this.inner);
  }

  snapshot(): Snapshot {
    return this.cache.snapshot(this.disk?.snapshot() ?? this.inner.snapshot());
  }

  stats(): EngineStats {
    const inner = this.inner.stats();
    const iteratorsOpen = inner.iteratorsOpen + this.handles.iterators;
    return { ...inner, ...this.queue.stats(), iteratorsOpen, rangeCache: this.cache.stats() };
  }

  approximateSize(cf: CfName, range: KeyRange): number {
    return this.inner.approximateSize(cf, range);
  }

  compact(): Promise<void> {
    return this.inner.compact();
  }

  async close(): Promise<void> {
    await this.disk?.fetcher.settled();
    // With open snapshots `inner` refuses with an error that says why.
    if (this.inner.stats().snapshotsOpen === 0) {
      this.cache.stop();
      await this.queue.close();
    }
    await this.inner.close();
  }
}

/** Returns an engine in memory whose reads miss. By default it has a tiny cache, and a disk that answers at once. */
export function coldEngine(
  options: Partial<ColdDiskOptions> = {},
  limits: RangeCacheLimits = { capacityBytes: 8192, pageBytes: 512, missesPerLoad: 8 },
): CachedEngine {
  const defaults = {
    prng: new Prng(0x9e37_79b9_7f4an),
    hitPercent: 50,
    cutsShort: true,
    delay: async () => {},
  };
  const inner = openMemoryEngine((error) => {
    throw error;
  });
  return new CachedEngine(inner, limits, { ...defaults, ...options });
}
