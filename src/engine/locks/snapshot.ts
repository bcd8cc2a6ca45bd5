/**
 * A snapshot that reads the lock CF with the help of the keys in memory (keys.ts): it asks the
 * engine only for keys in the tree, since all others have no lock. Hot path.
 */
import { assert, compareBytes, nextKey } from "../../base/index.js";
import { ARENA_ROW_BYTES, arenaGetByLookup } from "../arena_get.js";
import { CF_PREFIX, cfKey, cfUpperBound } from "../cf.js";
import type { ColdReads } from "../cold/attempt.js";
import { TreeCursor, type TreeNode, treeGet, treeIsEmpty } from "../memory/tree.js";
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
import { LockIter } from "./iter.js";

export class LockSnapshot implements Snapshot {
  private readonly inner: Snapshot;
  /** Keys with their CF prefix byte: at least those of all locks in `inner`. */
  private readonly keys: TreeNode;
  private readonly handles: OpenHandles;
  private iterators = 0;
  private closed = false;

  constructor(inner: Snapshot, keys: TreeNode, handles: OpenHandles) {
    this.inner = inner;
    this.keys = keys;
    this.handles = handles;
  }

  get cold(): ColdReads | undefined {
    return this.inner.cold;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.mustBeOpen();
    return cf !== "lock" || this.mayHold(cfKey(cf, key)) ? this.inner.get(cf, key) : undefined;
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    if (cf !== "lock") return this.inner.multiGet(cf, keys);
    this.mustBeOpen();
    const maybe = keys.filter((key) => this.mayHold(cfKey(cf, key)));
    if (maybe.length === 0) return keys.map(() => undefined);
    const values = this.inner.multiGet(cf, maybe);
    let next = 0;
    return keys.map((key) => (key === maybe[next] ? values[next++] : undefined));
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    const keys = lockKeysOf(request);
    if (keys === undefined) return this.inner.multiGetArena(request);
    this.mustBeOpen();
    const maybe = keys.filter((key) => this.mayHold(key));
    // All keys may have locks, as is usual for commits: the engine fills the tables directly.
    if (maybe.length === keys.length) return this.inner.multiGetArena(request);
    const unprefixed = maybe.map((key) => key.slice(1));
    const values = maybe.length === 0 ? [] : this.inner.multiGet("lock", unprefixed);
    const found = new Map(maybe.map((key, i) => [key.byteOffset, values[i]]));
    return arenaGetByLookup(request, (key) => found.get(key.byteOffset));
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    if (cf !== "lock") return this.inner.iterate(cf, options);
    this.mustBeOpen();
    this.iterators++;
    return new LockIter(this.inner, this.keys, options, this.handles, () => {
      this.iterators--;
    });
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    if (cf !== "lock") return this.inner.provenEmpty(cf, start, end);
    this.mustBeOpen();
    return treeIsEmpty(this.keys, cfKey(cf, start), cfUpperBound(cf, end));
  }

  /** Returns `options` with the narrowest bounds that hold the same locks; undefined if they hold none. */
  narrowed(options: IterOptions): IterOptions | undefined {
    const end = cfUpperBound("lock", options.upper);
    const cursor = new TreeCursor(this.keys);
    if (!cursor.seek(cfKey("lock", options.lower)) || compareBytes(cursor.key, end) >= 0)
      return undefined;
    const lower = cursor.key.subarray(1);
    cursor.seekBefore(end);
    return { ...options, lower, upper: nextKey(cursor.key.subarray(1)) };
  }

  /** The borrower reads locks from the engine, without the keys in memory. */
  lend(): LentSnapshot | undefined {
    return this.inner.lend?.();
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    this.inner.close();
    this.closed = true;
  }

  private mayHold(prefixedKey: Uint8Array): boolean {
    return treeGet(this.keys, prefixedKey) !== undefined;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}

/** Returns views of the keys if all of them belong to the lock CF, else undefined. */
function lockKeysOf({ memory, count, keyTable }: ArenaGet): Uint8Array[] | undefined {
  const view = new DataView(memory.buffer, memory.byteOffset, memory.byteLength);
  const keys: Uint8Array[] = [];
  for (let item = 0; item < count; item++) {
    const row = keyTable + item * ARENA_ROW_BYTES;
    const at = view.getUint32(row, true);
    if (memory[at] !== CF_PREFIX.lock) return undefined;
    keys.push(memory.subarray(at, at + view.getUint32(row + 4, true)));
  }
  return keys;
}
