/**
 * The disk of a store and its engine: production's memory engine and write queue on virtual time. A
 * write without sync is visible before it is durable. A crash keeps a prefix of the batches since the last sync,
 * including the one being written; each is whole or absent.
 *
 * Cold disk: reads miss at random, and a fetch takes time.
 * Hung disk: syncs do not end.
 * Slow disk: writes, syncs and fetches take longer. Failing disk: the next sync fails, which is fatal for
 * the store. Full disk: writes fail, and the free space that the store sees is below its reserve.
 * Low disk: the free space is the same, but writes succeed.
 */

import { assert, type KeyRange, type Prng } from "../../../src/base/index.js";
import type { RangeCacheLimits } from "../../../src/engine/cache/limits.js";
import type { PageSource } from "../../../src/engine/cache/loader.js";
import { RangeCache } from "../../../src/engine/cache/range_cache.js";
import type { ArenaGet, ArenaGetResult, CfName, Engine, EngineStats, Snapshot } from "../../../src/engine/index.js";
import { LockKeys } from "../../../src/engine/locks/keys.js";
import { MemoryDisk, MemoryEngine } from "../../../src/engine/memory/engine.js";
import { MemoryTree, type TreeNode } from "../../../src/engine/memory/tree.js";
import { OpenHandles } from "../../../src/engine/open_handles.js";
import { QueuedEngine } from "../../../src/engine/queued_engine.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";
import { ColdDisk } from "../../support/engine/cold_disk.js";
import { readNewest } from "../../support/engine/jobs.js";
import { writeRecords } from "../../support/engine/records.js";
import { type ColdWeights, type DiskWeights, exponential } from "../options.js";
import type { SimHost } from "./host.js";

/** The data that survives the process. */
export class SimDisk extends MemoryDisk {
  /** Factor on every latency. */
  slowness = 1;
  failNextSync = false;
  isFull = false;
  isLow = false;
  /** Takes writes, but has no room for a large Region. */
  isSmall = false;
  /** While the disk hangs: the syncs that wait for it. */
  private hung: (() => void)[] | undefined;
  private live = new MemoryTree();
  /** The tree as of the last sync. */
  private durable: TreeNode;
  /** Batches that a crash may lose, oldest first; the last may not be visible yet. */
  private pending: Uint8Array[] = [];
  private engine: MemoryEngine | undefined;

  constructor() {
    super({ journal: true });
    this.durable = this.live.freeze();
  }

  override attach(engine: MemoryEngine): MemoryTree {
    assert(this.engine === undefined, "one engine at a time");
    this.engine = engine;
    return this.live;
  }

  override detach(engine: MemoryEngine): void {
    if (this.engine === engine) this.engine = undefined;
  }

  get isHung(): boolean {
    return this.hung !== undefined;
  }

  hang(): void {
    this.hung ??= [];
  }

  /** Calls back when the disk that hangs is released, unless its machine crashes first. */
  onRelease(resume: () => void): void {
    this.hung?.push(resume);
  }

  release(): void {
    const waiting = this.hung ?? [];
    this.hung = undefined;
    for (const resume of waiting) resume();
  }

  /** Begins a native write: from now on it may survive a crash. */
  begin(representation: Uint8Array): void {
    this.pending.push(representation.slice());
  }

  /** Makes the last write visible. */
  show(): void {
    applyTo(this.live, this.pending.at(-1) as Uint8Array);
  }

  /** Makes all visible data durable. */
  syncAll(): void {
    this.durable = this.live.freeze();
    this.pending = [];
  }

  override get unsyncedCount(): number {
    return this.pending.length;
  }

  override crash(keptCount: number): void {
    assert(keptCount <= this.pending.length, "kept writes exist");
    const tree = new MemoryTree();
    tree["top"] = this.durable;
    for (const representation of this.pending.slice(0, keptCount)) applyTo(tree, representation);
    this.live = tree;
    this.hung &&= [];
    this.durable = tree.freeze();
    this.pending = [];
    this.engine = undefined;
  }

  /** The state as of the last sync. */
  get syncedState(): TreeNode {
    return this.durable;
  }

  /** Replaces all data, while no process uses the disk. */
  reset(data: TreeNode): void {
    assert(this.engine === undefined, "no engine is open");
    this.durable = data;
    this.crash(0);
  }

  /** The newest state, for checkers. */
  get newest(): TreeNode {
    return this.live.root;
  }
}

function applyTo(tree: MemoryTree, representation: Uint8Array): void {
  for (const record of writeRecords(representation)) {
    if (record.kind === "put") tree.set(record.key.slice(), record.value.slice());
    else if (record.kind === "delete") tree.delete(record.key);
    else tree.deleteRange(record.start, record.end);
  }
}

export interface SimEngineDeps {
  readonly host: SimHost;
  readonly prng: Prng;
  readonly weights: DiskWeights;
  readonly cold?: ColdWeights | undefined;
  readonly rangeCache?: RangeCacheLimits | undefined;
  /**
   * Whether a synced write becomes visible only once it is durable, as in RocksDB. Only stores that
   * apply ahead may rely on that, so all others get a disk that shows it sooner.
   */
  readonly syncsFirst?: boolean;
  readonly onFatal: (error: Error) => void;
}

/** A memory engine whose writes take virtual time. */
export class SimEngine extends QueuedEngine implements Engine {
  readonly binding = "memory";
  readonly description = "simulated";
  readonly path = "";
  readonly snapshotForGets?: () => Snapshot;
  private readonly cold: ColdDisk | undefined;
  protected override readonly queue: WriteQueue;
  private readonly reader: MemoryEngine;
  /** As in the engines on disk, so that the simulator tests it too. */
  private readonly locks: LockKeys;
  private readonly cache: RangeCache;
  private readonly disk: SimDisk;
  private readonly deps: SimEngineDeps;
  private readonly incarnation: number;

  constructor(disk: SimDisk, deps: SimEngineDeps) {
    super();
    this.incarnation = deps.host.incarnation;
    this.disk = disk;
    this.deps = deps;
    this.reader = new MemoryEngine(deps.onFatal, disk);
    const { cold, prng } = deps;
    if (cold !== undefined) {
      const delay = () => this.wait(prng.ratio(1, 50) ? cold.stallMeanUs : cold.readMeanUs);
      this.cold = new ColdDisk(this.reader, { prng, delay, ...cold });
      this.snapshotForGets = () => this.snapshot();
    }
    this.locks = new LockKeys(new OpenHandles(), () => (this.cold ?? this.reader).snapshot());
    void this.locks.load();
    const port = {
      apply: (representation: Uint8Array, sync: boolean) => this.nativeWrite(representation, sync),
      syncLog: () => this.nativeSync(),
    };
    // Like a probe, a load leaves the random numbers to others.
    const pageSource: PageSource = (needs, done) => {
      const found = readNewest(this.reader, needs);
      if (cold === undefined) done(found);
      else deps.host.afterUs(cold.stallMeanUs, () => done(found));
    };
    this.cache = new RangeCache(new OpenHandles(), pageSource, deps.rangeCache);
    this.queue = new WriteQueue(this.cache.watch(this.locks.watch(port)), deps.onFatal);
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.cache.newest(this.reader).get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.cache.newest(this.reader).multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.cache.newest(this.reader).multiGetArena(request);
  }

  snapshot(): Snapshot {
    return this.cache.snapshot(this.locks.snapshot());
  }

  stats(): EngineStats {
    return { ...this.reader.stats(), ...this.queue.stats(), rangeCache: this.cache.stats() };
  }

  approximateSize(cf: CfName, range: KeyRange): number {
    return this.reader.approximateSize(cf, range);
  }

  /** It takes the mean time of a sync, and leaves the random numbers to the writes. */
  async probeDisk(): Promise<void> {
    await this.after(this.deps.weights.syncMeanUs * this.disk.slowness);
    if (this.disk.isHung) await this.released();
  }

  compact(): Promise<void> {
    return this.reader.compact();
  }

  async close(): Promise<void> {
    if (this.cold !== undefined) await this.cold.fetcher.settled();
    await this.queue.close();
    await this.reader.close();
  }

  /** In the plain cluster a late answer can wake a process that has crashed. The disk is its successor's. */
  private get isDead(): boolean {
    return this.incarnation !== this.deps.host.incarnation;
  }

  private async nativeWrite(representation: Uint8Array, sync: boolean): Promise<void> {
    if (this.isDead) return new Promise(() => {});
    if (this.disk.isFull) throw new Error("no space left on device");
    this.disk.begin(representation);
    await this.wait(this.deps.weights.writeMeanUs);
    const showsLast = sync && this.deps.syncsFirst === true;
    if (!showsLast) this.disk.show();
    if (sync) await this.nativeSync(showsLast);
  }

  private async nativeSync(showsLast = false): Promise<void> {
    if (this.isDead) return new Promise(() => {});
    await this.wait(this.deps.weights.syncMeanUs);
    if (this.disk.isHung) await this.released();
    if (this.disk.failNextSync) {
      this.disk.failNextSync = false;
      throw new Error("fdatasync: input/output error");
    }
    if (showsLast) this.disk.show();
    this.disk.syncAll();
  }

  private wait(meanUs: number): Promise<void> {
    return this.after(10 + exponential(this.deps.prng, meanUs * this.disk.slowness));
  }

  /** The sync goes on in a turn of its host, which may be paused. */
  private released(): Promise<void> {
    return new Promise((resolve) => this.disk.onRelease(() => this.deps.host.afterUs(1, resolve)));
  }

  private after(delayUs: number): Promise<void> {
    return new Promise((resolve) => {
      this.deps.host.afterUs(delayUs, resolve);
    });
  }
}
