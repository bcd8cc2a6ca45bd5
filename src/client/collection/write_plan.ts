/** Turns the changes of records into the writes of keys, by the rules of writer.ts. Pure. Hot path. */
import { equalBytes } from "../../base/index.js";
import type { KeyPart } from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import type { ClientError } from "../errors.js";
import type { KeyWrite } from "../txn/compound_writes.js";
import { type Entry, isSameExpiry } from "../txn/expiry.js";
import type { Definition, StoredIndex } from "./definition.js";
import { mismatch, UniqueIndexError } from "./errors.js";
import {
  type CollectionLayout,
  type LongIntegers,
  type RecordChange,
  type RecordVersion,
  unlessInvalid,
} from "./layout.js";
import type { CollectionStore } from "./store.js";

/** By map key: what a call has read. A key that is missing here has not been read. */
export type KnownKeys = ReadonlyMap<string, Entry | undefined>;

/** An entry that a change gives up or takes. */
export interface EntryUse {
  readonly key: Uint8Array;
  readonly index: StoredIndex;
  readonly version: RecordVersion;
}

export type EntryUses = Record<"released" | "taken", EntryUse[]>;

/** A record that cannot be written, because its unique value is taken, or may be. */
export interface Clash {
  readonly key: Uint8Array;
  readonly error: () => ClientError;
}

export interface PlannedWrite extends KeyWrite {
  /** Set if the key has not been read, and is presumed to be absent. The commit must check that. */
  readonly isInsert?: boolean;
}

export interface WritePlan {
  /** Distinct keys. */
  readonly writes: readonly PlannedWrite[];
  /** Entries that are left to other records, and must not change before the commit. */
  readonly checked: readonly Uint8Array[];
  /** If there are any, nothing may be written. */
  readonly clashes: Clash[];
}

/** Returns the error for a record whose entry in a unique index belongs to the record `owner`. */
export function uniqueError(
  layout: CollectionLayout,
  { index, key, version }: EntryUse,
  owner: readonly KeyPart[],
): UniqueIndexError {
  return new UniqueIndexError(layout.name, index.name, layout.valuesIn(index, version, key), [owner, version.parts]);
}

function rebuildingError({ name }: CollectionLayout, index: StoredIndex): ClientError {
  const problem = `its unique index ${JSON.stringify(index.name)} is being rebuilt, and cannot check a new value yet`;
  const resume = "If the rebuild was interrupted, repeat its command, or call collection() with the index.";
  return mismatch(name, problem, `Try again when it is complete. ${resume}`);
}

/**
 * Whether another record may hold the entry that a record gives up. A unique index that is being built may cover
 * duplicates, and the value of an expiring record may have been taken since the record was read.
 */
export function isDoubtful({ index, version }: EntryUse): boolean {
  return index.unique && (index.state !== "ready" || version.expiry !== undefined);
}

/** Returns those of the distinct `keys` that are not among `others`. */
function without(keys: Uint8Array[], others: readonly Uint8Array[]): Uint8Array[] {
  const [only] = others;
  if (others.length < 2) return only ? keys.filter((key) => !equalBytes(key, only)) : keys;
  const names = new Set(others.map(mapKey));
  return keys.filter((key) => !names.has(mapKey(key)));
}

/** Returns the entries that differ between the old and the new records. Throws InvalidRecord. */
export function entryUses(
  layout: CollectionLayout,
  changes: readonly RecordChange[],
  { indexes }: Definition,
  long: LongIntegers,
  known: KnownKeys,
): EntryUses {
  const uses: EntryUses = { released: [], taken: [] };
  for (const { key, next, parts } of changes) {
    const entry = known.get(mapKey(key));
    const old = entry && unlessInvalid(() => layout.stored(key, entry, parts));
    for (const index of indexes) {
      if (index.state === "dropping") continue;
      const before = (old && unlessInvalid(() => layout.entryKeys(index, old))) ?? [];
      const after = next ? layout.entryKeys(index, next, long) : [];
      const isAlike =
        old && next && isSameExpiry(old.expiry, next.expiry) && (!index.covering || equalBytes(old.bytes, next.bytes));
      if (old)
        for (const key of isAlike ? without(before, after) : before) uses.released.push({ key, index, version: old });
      if (next)
        for (const key of isAlike ? without(after, before) : after) uses.taken.push({ key, index, version: next });
    }
  }
  return uses;
}

/** Values must be unique only after all changes, so records can swap them. */
export function planWrites(
  store: CollectionStore,
  changes: readonly RecordChange[],
  { released, taken }: EntryUses,
  known: KnownKeys,
): WritePlan {
  const { layout } = store;
  const writes = new Map<string, PlannedWrite>();
  const [checked, clashes]: [Uint8Array[], Clash[]] = [[], []];
  const rivalOf = ({ key, version }: EntryUse, name: string): KeyPart[] | undefined => {
    const value = (writes.get(name) ?? known.get(name))?.value;
    const owner = value && layout.ownerOf(key, value);
    return owner && !equalBytes(layout.recordKey(owner), version.key) ? owner : undefined;
  };
  /** A record that only rewrites its entry, as in a covering index, adds no duplicate. */
  const held = new Set<string>();
  const holding = ({ key, version }: EntryUse): string => JSON.stringify([mapKey(key), mapKey(version.key)]);
  for (const use of released) {
    const name = mapKey(use.key);
    if (store.isRebuilding(use.index)) held.add(holding(use));
    // If the rival gives the entry up, a build may pass it on to the old version of this record.
    if (isDoubtful(use) && rivalOf(use, name)) checked.push(use.key);
    else writes.set(name, { key: use.key });
  }
  for (const use of taken) {
    const { index, key, version } = use;
    const name = mapKey(key);
    const rival = index.unique ? rivalOf(use, name) : undefined;
    if (rival !== undefined) clashes.push({ key: version.key, error: () => uniqueError(layout, use, rival) });
    else if (store.isRebuilding(index) && !held.has(holding(use)))
      clashes.push({ key: version.key, error: () => rebuildingError(layout, index) });
    else {
      const isInsert = index.unique && !known.has(name) && !writes.has(name);
      writes.set(name, { key, value: layout.entryValue(index, version), expiry: version.expiry, isInsert });
    }
  }
  const records = changes.map(
    ({ key, next }): PlannedWrite =>
      next ? { key, value: next.bytes, expiry: next.expiry, isInsert: !known.has(mapKey(key)) } : { key },
  );
  return { writes: [...writes.values(), ...records], checked, clashes };
}
