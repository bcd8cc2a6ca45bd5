/**
 * The in-memory engine: a versioned tree with O(1) snapshots, on a simulated disk that survives
 * `close` and loses unsynced writes in `crash`. For the simulator, unit tests and --memory.
 * Not here: injected errors and delays (test/support/engine/fault.ts).
 */
import { assert, compareBytes, type KeyRange, TikvError } from "../../base/index.js";
import { arenaGetByLookup } from "../arena_get.js";
import { BatchIndex } from "../batch_index.js";
import { cfKey, cfUpperBound } from "../cf.js";
import { OpenHandles } from "../open_handles.js";
import { QueuedEngine } from "../queued_engine.js";
import { NO_PRESSURE } from "../tables/pressure.js";
import type { ArenaGet, ArenaGetResult, CfName, Engine, EngineStats, Iter, IterOptions, Snapshot } from "../types.js";
import { WriteQueue } from "../write_queue.js";
import { MemoryIter } from "./iter.js";
import { MemoryTree, TreeCursor, type TreeNode, treeGet, treeIsEmpty } from "./tree.js";

/** Two arrays with their buffers, and a share of a node. */
const ENTRY_OVERHEAD_BYTES = 400;

/**
 * The simulated disk of a memory engine. One engine at a time has it open. With `journal` it
 * records all native writes, so that a crash can lose those since the last sync.
 */
export class MemoryDisk {
  private readonly journal: boolean;
  private tree = new MemoryTree();
  private unsynced: Uint8Array[] = [];
  private synced: Uint8Array[] = [];
  private holder: MemoryEngine | undefined;

  constructor(options: { readonly journal: boolean } = { journal: false }) {
    this.journal = options.journal;
  }

  /** Opens the disk for `engine`. Throws RUTILE:Engine:Locked while another engine has it open. */
  attach(engine: MemoryEngine): MemoryTree {
    if (this.holder !== undefined) {
      throw new TikvError("RUTILE:Engine:Locked", "another engine has this memory disk open");
    }
    this.holder = engine;
    return this.tree;
  }

  /** Releases the disk. Has no effect if `engine` lost it in a crash. */
  detach(engine: MemoryEngine): void {
    if (this.holder === engine) this.holder = undefined;
  }

  /** Applies one native write. Has no effect if `engine` lost the disk in a crash. */
  apply(engine: MemoryEngine, representation: Uint8Array, index?: BatchIndex): void {
    if (this.holder !== engine) return;
    applyTo(this.tree, representation, index);
    if (this.journal) this.unsynced.push(representation.slice());
  }

  /** Makes all writes so far survive a crash. */
  sync(engine: MemoryEngine): void {
    if (this.holder !== engine || !this.journal) return;
    this.synced.push(...this.unsynced);
    this.unsynced = [];
  }

  /** Native writes that a crash may lose. */
  get unsyncedCount(): number {
    return this.unsynced.length;
  }

  /**
   * Simulates a power failure: keeps the first `keptCount` native writes since the last sync, each
   * whole, and loses the others. The engine that had the disk open can no longer change it. Needs
   * `journal`. O(all writes).
   */
  crash(keptCount: number): void {
    assert(this.journal, "a disk that crashes keeps a journal");
    assert(keptCount >= 0 && keptCount <= this.unsynced.length, "kept writes exist");
    this.synced.push(...this.unsynced.slice(0, keptCount));
    this.unsynced = [];
    this.tree = new MemoryTree();
    for (const representation of this.synced) applyTo(this.tree, representation);
    this.holder = undefined;
  }
}

function applyTo(tree: MemoryTree, bytes: Uint8Array, index = BatchIndex.of(bytes)): void {
  const copy = (at: number, end: number): Uint8Array => new Uint8Array(bytes.subarray(at, end));
  index.visit({
    put: (at, end, valueAt, valueEnd) => tree.set(copy(at, end), copy(valueAt, valueEnd)),
    delete: (at, end) => tree.delete(bytes.subarray(at, end)),
    deleteRange: (at, end, endAt, endEnd) => tree.deleteRange(bytes.subarray(at, end), bytes.subarray(endAt, endEnd)),
  });
}

/** Returns an open engine on `disk`, by default a new disk. Throws RUTILE:Engine:Locked. */
export function openMemoryEngine(onFatal: (error: Error) => void, disk: MemoryDisk = new MemoryDisk()): MemoryEngine {
  return new MemoryEngine(onFatal, disk);
}

/** See Engine in engine/types.ts. */
export class MemoryEngine extends QueuedEngine implements Engine {
  readonly binding = "memory";
  readonly description = "memory";
  readonly path = "";
  private readonly disk: MemoryDisk;
  private readonly tree: MemoryTree;
  protected override readonly queue: WriteQueue;
  private readonly handles = new OpenHandles();

  constructor(onFatal: (error: Error) => void, disk: MemoryDisk) {
    super();
    this.disk = disk;
    this.tree = disk.attach(this);
    this.queue = new WriteQueue(
      {
        // Applied in a later microtask: no caller may rely on seeing a write before it has
        // resolved.
        apply: async (representation, sync, { index }) => {
          await undefined;
          disk.apply(this, representation, index);
          if (sync) disk.sync(this);
        },
        syncLog: async () => disk.sync(this),
      },
      onFatal,
    );
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.handles.mustBeOpen();
    return treeGet(this.tree.root, cfKey(cf, key))?.slice();
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.get(cf, key));
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.handles.mustBeOpen();
    return arenaGetByLookup(request, (key) => treeGet(this.tree.root, key));
  }

  snapshot(): Snapshot {
    this.handles.mustBeOpen();
    return new MemorySnapshot(this.tree.freeze(), this.handles);
  }

  stats(): EngineStats {
    return {
      ...this.queue.stats(),
      snapshotsOpen: this.handles.snapshots,
      iteratorsOpen: this.handles.iterators,
      sizeBytes: 0,
      pressure: NO_PRESSURE,
    };
  }

  bytesInMemory(): number {
    return this.tree.sizeBytes;
  }

  memoryTaken(): number {
    return this.tree.sizeBytes + ENTRY_OVERHEAD_BYTES * this.tree.count;
  }

  /** Exact, and O(keys of the range). */
  approximateSize(cf: CfName, range: KeyRange): number {
    this.handles.mustBeOpen();
    const end = cfUpperBound(cf, range.end);
    const cursor = new TreeCursor(this.tree.root);
    let bytes = 0;
    for (let on = cursor.seek(cfKey(cf, range.start)); on; on = cursor.next()) {
      if (compareBytes(cursor.key, end) >= 0) break;
      bytes += cursor.key.length - 1 + cursor.value.length;
    }
    return bytes;
  }

  async compact(): Promise<void> {
    this.handles.mustBeOpen();
  }

  async close(): Promise<void> {
    if (this.handles.closed) return;
    this.handles.markClosed();
    await this.queue.close();
    this.disk.detach(this);
  }
}

/** A frozen version of the tree. */
class MemorySnapshot implements Snapshot {
  private readonly root: TreeNode;
  private readonly handles: OpenHandles;
  private iterators = 0;
  private closed = false;

  constructor(root: TreeNode, handles: OpenHandles) {
    this.root = root;
    this.handles = handles;
    handles.snapshots++;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.mustBeOpen();
    return treeGet(this.root, cfKey(cf, key))?.slice();
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.get(cf, key));
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.mustBeOpen();
    return arenaGetByLookup(request, (key) => treeGet(this.root, key));
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    this.mustBeOpen();
    this.iterators++;
    return new MemoryIter(this.root, cf, options, this.handles, () => {
      this.iterators--;
    });
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    this.mustBeOpen();
    return treeIsEmpty(this.root, cfKey(cf, start), cfUpperBound(cf, end));
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    this.closed = true;
    this.handles.snapshots--;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}
