/**
 * The write buffer of a transaction, by key. The transaction reads its own writes here, and the commit turns them into
 * mutations. Pure. Keys are in request form.
 *
 * Invariant: an entry whose key must be absent (`mustBeAbsent`) is checked by the store at commit.
 */

import { assert, compareBytes, EMPTY_BYTES } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import type { WireRange } from "../key_mode.js";
import type { Expiry } from "./expiry.js";
import { namedRange } from "./order/range_map.js";
import { SortedNames } from "./order/sorted_names.js";

/** "lock" changes no data: it makes commit fail if others have changed the key. */
export type WriteKind = "put" | "delete" | "lock";

export interface OwnWrite {
  readonly key: Uint8Array;
  readonly kind: WriteKind;
  /** Empty unless `kind` is "put". */
  readonly value: Uint8Array;
  /** Only for a put. The transaction itself sees the value even after this expiry. */
  readonly expiry?: Expiry;
  /** Whether commit must find the key absent, as for an insert. */
  readonly mustBeAbsent: boolean;
  /** Whether the key was found absent when it was locked. */
  readonly wasAbsent: boolean;
  /** Whether commit must find a value. */
  readonly mustExist: boolean;
}

/** A write as reads see it; `value` undefined: deleted. */
export interface OwnPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

export class UnionStore {
  readonly #writes = new Map<string, OwnWrite>();
  /** Sorted map keys; created by the first scan and kept up to date from then on. */
  #order: SortedNames | undefined;
  /** Map keys for which `lock` was called, whatever has been written to them. */
  #locked: Set<string> | undefined;
  #bytes = 0;
  #changes = 0;

  /** Bytes of keys and values. */
  get sizeBytes(): number {
    return this.#bytes;
  }

  /** Number of keys, including those that are only locked. */
  get size(): number {
    return this.#writes.size;
  }

  /** Whether a commit would change data. */
  get isReadOnly(): boolean {
    return this.#changes === 0;
  }

  get isEmpty(): boolean {
    return this.#writes.size === 0;
  }

  /** Returns the transaction's own write of `key`, undefined if there is none. */
  get(key: Uint8Array): OwnPair | undefined {
    const write = this.#writes.get(mapKey(key));
    return write === undefined || write.kind === "lock" ? undefined : ownPair(write);
  }

  /** Whether the key is written or locked. */
  has(key: Uint8Array): boolean {
    return this.#writes.has(mapKey(key));
  }

  /** Returns the expiry of the transaction's own put of `key`. */
  expiryOf(key: Uint8Array): Expiry {
    return this.#writes.get(mapKey(key))?.expiry;
  }

  put(key: Uint8Array, value: Uint8Array, expiry?: Expiry): void {
    this.#set(key, "put", value, undefined, expiry);
  }

  delete(key: Uint8Array): void {
    this.#set(key, "delete", EMPTY_BYTES);
  }

  /** Writes a key for the first time, and keeps the caller's bytes, which must not change. No value deletes it. */
  adopt(key: Uint8Array, value: Uint8Array | undefined, expiry: Expiry): void {
    const [count, name] = [this.#writes.size, mapKey(key)];
    this.#writes.set(name, {
      key,
      kind: value === undefined ? "delete" : "put",
      value: value ?? EMPTY_BYTES,
      expiry,
      mustBeAbsent: false,
      wasAbsent: false,
      mustExist: false,
    });
    assert(this.#writes.size > count, "an adopted key has no earlier write");
    this.#bytes += key.length + (value?.length ?? 0);
    this.#changes++;
    this.#order?.add(name);
  }

  /** Deletes a key that must have a value. Strict assertions check that, unless the transaction has written it. */
  take(key: Uint8Array): void {
    this.#set(key, "delete", EMPTY_BYTES, UNKNOWN, undefined, this.get(key) === undefined);
  }

  /**
   * Writes a pair whose key must be absent. `wasAbsent`: the lock request has already shown that it
   * is. Returns false, and writes nothing, if the transaction itself has put the key.
   */
  insert(key: Uint8Array, value: Uint8Array, wasAbsent: boolean, expiry?: Expiry): boolean {
    const write = this.#writes.get(mapKey(key));
    if (write?.kind === "put") return false;
    const isDeleted = write?.kind === "delete";
    const flags = isDeleted ? write : { mustBeAbsent: !wasAbsent, wasAbsent };
    this.#set(key, "put", value, flags, expiry);
    return true;
  }

  /**
   * Adds a key that others must not change before the commit. Not needed for keys that are written.
   */
  lock(key: Uint8Array): void {
    const name = mapKey(key);
    this.#locked ??= new Set();
    this.#locked.add(name);
    if (!this.#writes.has(name)) this.#set(key, "lock", EMPTY_BYTES, UNKNOWN);
  }

  /**
   * Turns the locked keys that were inserted and deleted again into plain locks, and returns them. The caller must
   * check that they are absent, because no mutation both checks absence and locks without writing.
   */
  keepLocksOfUndoneInserts(): Uint8Array[] {
    const keys: Uint8Array[] = [];
    for (const name of this.#locked ?? []) {
      const { key, kind, mustBeAbsent } = this.#writes.get(name) as OwnWrite;
      if (kind !== "delete" || !mustBeAbsent) continue;
      this.#set(key, "lock", EMPTY_BYTES, UNKNOWN);
      keys.push(key);
    }
    return keys;
  }

  /** Returns the puts and deletes in a range, in key order or against it, up to the first for which `isLast` holds. */
  range(range: WireRange, reverse: boolean, isLast?: (pair: OwnPair) => boolean): OwnPair[] {
    this.#order ??= new SortedNames(this.#writes.keys());
    const found: OwnPair[] = [];
    for (const name of this.#order.within(namedRange(range), reverse)) {
      const write = this.#writes.get(name) as OwnWrite;
      if (write.kind === "lock") continue;
      const pair = ownPair(write);
      found.push(pair);
      if (isLast?.(pair)) break;
    }
    return found;
  }

  /** Returns all entries in key order. */
  writes(): OwnWrite[] {
    return [...this.#writes.values()].sort((a, b) => compareBytes(a.key, b.key));
  }

  /** Without `flags`, the key keeps those that it has. */
  #set(
    key: Uint8Array,
    kind: WriteKind,
    value: Uint8Array,
    flags?: Pick<OwnWrite, "mustBeAbsent" | "wasAbsent">,
    expiry?: Expiry,
    mustExist = false,
  ): void {
    const name = mapKey(key);
    const before = this.#writes.get(name);
    const { mustBeAbsent, wasAbsent } = flags ?? before ?? UNKNOWN;
    const own = before?.key ?? new Uint8Array(key);
    const copy = value.length === 0 ? EMPTY_BYTES : new Uint8Array(value);
    const write = { key: own, kind, value: copy, mustBeAbsent, wasAbsent, mustExist };
    this.#writes.set(name, expiry === undefined ? write : { expiry, ...write });
    this.#bytes += copy.length - (before === undefined ? -own.length : before.value.length);
    this.#changes += (kind === "lock" ? 0 : 1) - (before === undefined || before.kind === "lock" ? 0 : 1);
    if (before === undefined) this.#order?.add(name);
  }
}

const UNKNOWN = { mustBeAbsent: false, wasAbsent: false } as const;

function ownPair({ key, kind, value }: OwnWrite): OwnPair {
  return { key, value: kind === "put" ? value : undefined };
}

/**
 * Compares the heads of two lists. An ended list sorts last; `sign` makes that hold in reverse too.
 */
function compareHeads(a: OwnPair | undefined, b: OwnPair | undefined, sign: number): number {
  if (a === undefined) return sign;
  return b === undefined ? -sign : compareBytes(a.key, b.key);
}

/**
 * Merges the pairs of `stored` with the transaction's own writes, which replace or delete stored
 * pairs with the same key. Both inputs are in the order of the scan.
 */
export async function* mergeOwn(
  stored: AsyncIterator<OwnPair, unknown>,
  own: readonly OwnPair[],
  reverse: boolean,
): AsyncGenerator<{ readonly key: Uint8Array; readonly value: Uint8Array }, void> {
  const sign = reverse ? -1 : 1;
  let at = 0;
  try {
    let next = await stored.next();
    while (next.done !== true || at < own.length) {
      const mine = own[at];
      const theirs = next.done === true ? undefined : next.value;
      const order = sign * compareHeads(mine, theirs, sign);
      const chosen = order <= 0 ? mine : theirs;
      if (order <= 0) at++;
      if (chosen?.value !== undefined) yield { key: chosen.key, value: chosen.value };
      if (order >= 0) next = await stored.next();
    }
  } finally {
    await stored.return?.();
  }
}
