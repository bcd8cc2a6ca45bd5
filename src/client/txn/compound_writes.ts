/**
 * The writes of a transaction that take several steps. Each holds its latches throughout, so no other call on its keys
 * comes between the steps.
 *
 * Invariant: a call that throws has written nothing, though it may keep locks.
 */

import { compareBytes, nextKey } from "../../base/index.js";
import type { Addition, CounterValue } from "../../format/codec/index.js";
import type { WireRange } from "../key_mode.js";
import type { LockOptions } from "../options/txn.js";
import { sumOf } from "../pairs/sums.js";
import { type Entry, type Expiry, expiryOfSum } from "./expiry.js";
import { locksIn } from "./internal_keys.js";
import { type ReadView, readEntry } from "./own_reads.js";
import type { LockedKeys } from "./pessimistic/locked_keys.js";
import { checkPlainWrite } from "./plain_writes.js";
import { keysIn } from "./range_keys.js";
import { type CheckSize, NO_GROWTH } from "./size_limits.js";
import type { UnionStore } from "./union_store.js";

/** What a call can use of its transaction while it holds its latches. */
export interface LatchedCall {
  /** Reads through this view take no latches, and count against the call's timeout. */
  readonly view: ReadView;
  readonly own: UnionStore;
  readonly locked: LockedKeys | undefined;
  readonly options: LockOptions;
  readonly checkSize: CheckSize;
}

/** Without a value, it deletes the key. */
export interface KeyWrite {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly expiry?: Expiry;
}

export async function writeAll(call: LatchedCall, writes: readonly KeyWrite[]): Promise<void> {
  const { checkSize, locked, options, own, view } = call;
  let growth = NO_GROWTH;
  for (const { key, value } of writes) growth = checkSize(key, value?.length ?? 0, growth);
  if (locked !== undefined) {
    // In key order, so that batches seldom deadlock each other.
    const keys = writes.map(({ key }) => key).sort(compareBytes);
    await locked.lockToWrite(keys, options, view.newOp());
  }
  for (const { expiry, key, value } of writes) {
    if (value === undefined) own.delete(key);
    else own.put(key, value, expiry);
  }
}

export async function deleteFirst(call: LatchedCall, range: WireRange, limit: number): Promise<void> {
  const deletes: KeyWrite[] = [];
  let growth = NO_GROWTH;
  // The keys of named locks are never deleted, even by a client that can see them.
  const isLockRecord = locksIn(range, call.view.mode);
  let { start } = range;
  for (let left = limit; left > 0; left = limit - deletes.length) {
    let last = start;
    for await (const { key } of keysIn(call.view, { ...range, start }, left, {})) {
      [last, left] = [key, left - 1];
      if (isLockRecord(key)) continue;
      checkPlainWrite(call.view.mode, key);
      // A range that is too large must fail before it fills the memory.
      growth = call.checkSize(key, 0, growth);
      deletes.push({ key: new Uint8Array(key) });
    }
    if (left > 0) break;
    start = nextKey(last);
  }
  await writeAll(call, deletes);
}

/** Returns the value that a write of `key` replaces. A pessimistic transaction locks the key first. */
export function entryToChange({ locked, options, view }: LatchedCall, key: Uint8Array): Promise<Entry | undefined> {
  return locked?.lockEntry(key, options, view.newOp()) ?? readEntry(view, key);
}

/** Writes a counter in place of `entry`. */
export function putCounter(call: LatchedCall, key: Uint8Array, counter: CounterValue, entry: Entry | undefined): void {
  const value = counter.encode();
  call.checkSize(key, value.length);
  call.own.put(key, value, expiryOfSum(counter, entry));
}

/** Adds to the counter at `key`, and returns the sum. */
export async function addTo(call: LatchedCall, key: Uint8Array, addition: Addition): Promise<bigint> {
  const entry = await entryToChange(call, key);
  call.own.lock(key);
  const counter = sumOf(call.view.mode.fromWire(key), entry?.value, [addition]);
  putCounter(call, key, counter, entry);
  return counter.value;
}
