/**
 * A snapshot that reads the lock CF with the help of the keys in memory (keys.ts): it asks the
 * engine only for keys in the tree, since all others have no lock, and only if values.ts does not
 * know their record. Hot path.
 */

import { assert, latin1 } from "../../base/index.js";
import { ARENA_NOT_FOUND, ARENA_ROW_BYTES, arenaView, checkArenaGet } from "../arena_get.js";
import { CF_PREFIX, cfKey, cfUpperBound } from "../cf.js";
import type { ColdReads } from "../cold/attempt.js";
import { type TreeNode, treeGet, treeIsEmpty } from "../memory/tree.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, CfName, Iter, IterOptions, LentSnapshot, Snapshot } from "../types.js";
import type { LockChanges } from "./changes.js";
import { LockIter } from "./iter.js";
import { bufferOn, type LockValues } from "./values.js";

/** What memory says of a key: the record of its lock, that it has none, or the key to ask the engine for. */
type Known = string | undefined | Uint8Array;

export class LockSnapshot implements Snapshot {
  readonly cold: ColdReads | undefined;
  private readonly inner: Snapshot;
  /** Keys with their CF prefix byte: at least those of all locks in `inner`. */
  private readonly keys: TreeNode;
  private readonly handles: OpenHandles;
  private readonly state: number;
  private iterators = 0;
  private closed = false;

  constructor(
    inner: Snapshot,
    keys: TreeNode,
    private readonly values: LockValues,
    handles: OpenHandles,
    /** Of the write that is running. */
    private readonly changes?: LockChanges,
  ) {
    this.cold = inner.cold;
    this.state = values.ended;
    this.inner = inner;
    this.keys = keys;
    this.handles = handles;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    if (cf !== "lock") return this.inner.get(cf, key);
    return this.multiGet(cf, [key])[0];
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    if (cf !== "lock") return this.inner.multiGet(cf, keys);
    this.mustBeOpen();
    const known = keys.map((key): Known => {
      const prefixed = cfKey(cf, key);
      return this.mayHold(prefixed) ? (this.values.get(latin1(prefixed), this.state) ?? key) : undefined;
    });
    return this.complete(known).map((value) => (typeof value === "string" ? bytesOf(value) : value));
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    if (!isForLocks(request)) return this.inner.multiGetArena(request);
    this.mustBeOpen();
    checkArenaGet(request);
    const { count, keyTable, memory, outEnd, valueTable } = request;
    const buffer = bufferOn(memory);
    const known = new Array<Known>(count).fill(undefined);
    for (let item = 0; item < count && this.keys.keys.length > 0; item++) {
      const at = buffer.readUInt32LE(keyTable + item * ARENA_ROW_BYTES);
      const end = at + buffer.readUInt32LE(keyTable + item * ARENA_ROW_BYTES + 4);
      // The keys of a commit all have locks, and those of other commands hardly ever.
      const isLikely = item > 0 && known[item - 1] !== undefined;
      if (!isLikely && !this.mayHold(memory.subarray(at, end))) continue;
      known[item] = this.values.get(buffer.toString("latin1", at, end), this.state);
      if (known[item] === undefined && this.mayHold(memory.subarray(at, end))) known[item] = memory.slice(at + 1, end);
    }
    let done = 0;
    let end = request.out;
    for (const value of this.complete(known)) {
      if (end + (value?.length ?? 0) > outEnd) break;
      if (typeof value === "string") buffer.write(value, end, value.length, "latin1");
      else if (value !== undefined) memory.set(value, end);
      buffer.writeUInt32LE(end, valueTable + done * ARENA_ROW_BYTES);
      buffer.writeUInt32LE(value?.length ?? ARENA_NOT_FOUND, valueTable + done++ * ARENA_ROW_BYTES + 4);
      end += value?.length ?? 0;
    }
    return { done, outUsedEnd: end };
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    if (cf !== "lock") return this.inner.iterate(cf, options);
    this.mustBeOpen();
    this.iterators++;
    return new LockIter(this, this.keys, options, this.handles, () => {
      this.iterators--;
    });
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    if (cf !== "lock") return this.inner.provenEmpty(cf, start, end);
    this.mustBeOpen();
    return treeIsEmpty(this.keys, cfKey(cf, start), cfUpperBound(cf, end));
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

  /** Replaces each key by the engine's answer for it. */
  private complete(given: readonly Known[]): readonly (string | Uint8Array | undefined)[] {
    const known = this.withoutAbsent(given);
    const keys = known.filter((each) => typeof each === "object");
    if (keys.length === 0) return known;
    const values = this.inner.multiGet("lock", keys);
    let next = 0;
    return known.map((each) => (typeof each === "object" ? values[next++] : each));
  }

  /** Answers the keys that only the other side of the running write has. */
  private withoutAbsent(known: readonly Known[]): readonly Known[] {
    if (this.changes === undefined) return known;
    const { absentAfter, absentBefore } = this.changes;
    const names = known.map((each) => (typeof each === "object" ? latin1(cfKey("lock", each)) : ""));
    if (!names.some((name) => absentBefore.has(name) || absentAfter.has(name))) return known;
    const misses = this.cold?.missCount;
    const isAfter = this.inner.showsRunningWrite?.();
    // After a miss any answer will do, and the keys must not be fetched yet.
    if (isAfter === undefined) return this.cold?.missCount === misses ? known : known.map(() => undefined);
    const absent = isAfter ? absentAfter : absentBefore;
    return known.map((each, i) => (absent.has(names[i] as string) ? undefined : each));
  }

  private mayHold(prefixedKey: Uint8Array): boolean {
    return treeGet(this.keys, prefixedKey) !== undefined;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}

/** Returns whether all keys of a request belong to the lock CF. */
export function isForLocks({ memory, count, keyTable }: ArenaGet): boolean {
  const view = arenaView(memory);
  for (let item = 0; item < count; item++) {
    if (memory[view.getUint32(keyTable + item * ARENA_ROW_BYTES, true)] !== CF_PREFIX.lock) return false;
  }
  return true;
}

function bytesOf(record: string): Uint8Array {
  const bytes = new Uint8Array(record.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = record.charCodeAt(i);
  return bytes;
}
