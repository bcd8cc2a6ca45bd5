/**
 * Writes records together with their index entries, within a transaction. Programs, migrations, imports, undos and
 * restores all write records here, except for the calls that need no transaction (direct_write.ts).
 *
 * Invariant: a transaction that changes a record also changes its entries in every index that the stored definition
 * has at the commit, and gives them the record's expiry. So at every timestamp, an index that is ready has exactly
 * the entries of the records.
 *
 * This holds at every isolation level, because each value on which a write relies is protected until the commit:
 * - The definition is checked at the commit. A writer that has missed a new index fails, and runs again.
 * - The old record is overwritten, and so is the entry of each unique value. A key that was presumed free is inserted.
 * - An entry that is left alone, because another record holds it, is checked at the commit.
 * - The build of an index writes the entry of the version that it has read. A write that makes this entry wrong
 *   overwrites or deletes it, even if it does not exist yet. So one of the two fails with a conflict.
 */

import { compareBytes } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import { ClientError } from "../errors.js";
import { type LatchedCall, writeAll } from "../txn/compound_writes.js";
import { KeyExistsError, TxnTooLargeError } from "../txn/errors.js";
import type { Entry } from "../txn/expiry.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import { readEntries } from "../txn/own_reads.js";
import type { OwnPair } from "../txn/union_store.js";
import type { OperationOptions } from "../types.js";
import type { Definition } from "./definition.js";
import { InvalidRecordError, MISMATCH, UniqueIndexError } from "./errors.js";
import {
  type CollectionLayout,
  type LongIntegers,
  type RecordChange,
  type RecordVersion,
  unlessInvalid,
} from "./layout.js";
import { QueuedWrite, type ReadStage } from "./read_ahead.js";
import type { CollectionStore } from "./store.js";
import {
  type Clash,
  type EntryUse,
  type EntryUses,
  entryUses,
  isDoubtful,
  type PlannedWrite,
  planWrites,
} from "./write_plan.js";

export const changeTo = (next: RecordVersion): RecordChange => ({ key: next.key, parts: next.parts, next });

/** Whether a write may have failed only because of what it has presumed. It has then written nothing. */
export function isWrongGuess(error: unknown): boolean {
  const ofKeys = [KeyExistsError, UniqueIndexError, InvalidRecordError, TxnTooLargeError];
  return ofKeys.some((kind) => error instanceof kind) || (error instanceof ClientError && error.code === MISMATCH);
}

/** By map key: what a transaction had written to a record when a read began, if it has changed the record since. */
export type PastWrites = Map<string, OwnPair | undefined>;

/** For the index reads in progress. A copy of all writes for each read would take quadratic time in a long loop. */
export const PAST_WRITES = new WeakMap<OpenTransaction, Set<PastWrites>>();

/** One call on a collection within a transaction. It holds the latches of the whole collection. */
export class CollectionWriter {
  readonly layout: CollectionLayout;
  readonly call: LatchedCall;
  readonly #store: CollectionStore;
  readonly #open: OpenTransaction;
  readonly #queued: QueuedWrite | undefined;
  /** What the call has read, by map key. */
  readonly #known = new Map<string, Entry | undefined>();
  #definition: Definition | undefined;
  /** What the commit checks instead of a read; see presume(). */
  #presumed: { readonly isNew: boolean } | undefined;

  private constructor(store: CollectionStore, open: OpenTransaction, call: LatchedCall, queued?: QueuedWrite) {
    this.layout = store.layout;
    this.#store = store;
    this.#open = open;
    this.call = call;
    this.#queued = queued;
  }

  /**
   * Runs `work` after the earlier calls of the transaction on this collection, and before the later ones. An earlier
   * call may read what the changes `expected` need. Not so in a pessimistic transaction, which locks before it reads.
   */
  static run<T>(
    store: CollectionStore,
    open: OpenTransaction,
    options: OperationOptions,
    work: (writer: CollectionWriter) => Promise<T>,
    expected?: readonly RecordChange[] | Promise<readonly RecordChange[]>,
  ): Promise<T> {
    const queued = expected && !open.isPessimistic ? new QueuedWrite(store, open, expected) : undefined;
    const done = open.latched(store.layout.all, options, (call) => {
      queued?.leave();
      return work(new CollectionWriter(store, open, call, queued));
    });
    return queued ? done.finally(() => queued.leave()) : done;
  }

  /**
   * Saves reads, by presuming that the definition is the one that was read last, that the unique values of these
   * records are free, and, with `isNew`, that the records are new. The commit checks all three, so this is for a
   * call that has its own transaction. If isWrongGuess() holds for its error, it must run again without presuming.
   */
  presume(isNew: boolean): void {
    const { last } = this.#store;
    if (last === undefined) return;
    this.#presumed = { isNew };
    this.#definition = last.definition;
    this.#open.guardBy(last.guard);
  }

  /** Reads some keys and the definition in one request, unless the call has read them before. */
  async load(keys: readonly Uint8Array[], stage: ReadStage = "records"): Promise<Definition> {
    const { locked, options, view } = this.call;
    const wanted = keys.filter((key) => !this.#known.has(mapKey(key)));
    if (wanted.length === 0 && this.#definition !== undefined) return this.#definition;
    // With readCommitted, only a lock keeps a value from changing between its read and its write. The other levels read
    // from the snapshot even so, because their scans would still find the entries of that version.
    if (locked !== undefined) await locked.lock(wanted.toSorted(compareBytes), options, view.newOp());
    const all = this.#definition ? wanted : [...wanted, this.layout.definitionKey];
    const entries = await (this.#queued?.read(this.call, all, stage, (other) => this.#keysAhead(other, stage)) ??
      readEntries(view, all));
    for (const [i, key] of wanted.entries()) this.#known.set(mapKey(key), entries[i]);
    this.#definition ??= await this.#store.definitionIn(entries.at(-1)?.value, options);
    return this.#definition;
  }

  /** Loads all that these changes are likely to need. */
  loadFor(changes: readonly RecordChange[]): Promise<Definition> {
    return this.load(this.#likelyKeys(changes));
  }

  #likelyKeys(changes: readonly RecordChange[]): Uint8Array[] {
    const keys = this.#presumed?.isNew ? [] : changes.map(({ key }) => key);
    for (const index of this.#presumed ? [] : (this.#store.last?.definition.indexes ?? [])) {
      if (!index.unique || index.state === "dropping") continue;
      for (const { next } of changes) {
        for (const key of (next && unlessInvalid(() => this.layout.entryKeys(index, next))) ?? []) keys.push(key);
      }
    }
    return keys;
  }

  /** Returns what a call that waits for its turn is likely to read. */
  #keysAhead({ changes, found }: QueuedWrite, stage: ReadStage): Uint8Array[] {
    const definition = this.#definition;
    if (stage === "records" || definition === undefined)
      return [...this.#likelyKeys(changes), this.layout.definitionKey];
    const uses = unlessInvalid(() => entryUses(this.layout, changes, definition, "refused", found));
    return uses ? this.#unsure(uses).map(({ key }) => key) : [];
  }

  /** Returns the entries that may belong to other records, and so must be read. */
  #unsure({ released, taken }: EntryUses): EntryUse[] {
    return [...released.filter(isDoubtful), ...taken.filter(({ index }) => index.unique && !this.#presumed)];
  }

  /** Returns the value of a key that is loaded. */
  get(key: Uint8Array): Entry | undefined {
    return this.#known.get(mapKey(key));
  }

  /** Changes records with distinct keys, or throws and writes nothing. Throws InvalidRecord, UniqueIndex. */
  async write(changes: readonly RecordChange[]): Promise<void> {
    const [clash] = await this.tryWrite(changes, "refused");
    if (clash !== undefined) throw clash.error();
  }

  /** Like write(), but returns the clashes if there are any. */
  async tryWrite(changes: readonly RecordChange[], long: LongIntegers): Promise<Clash[]> {
    const isLoaded = ({ key }: { readonly key: Uint8Array }): boolean => this.#known.has(mapKey(key));
    const definition = (changes.every(isLoaded) && this.#definition) || (await this.loadFor(changes));
    const uses = entryUses(this.layout, changes, definition, long, this.#known);
    const unsure = this.#unsure(uses);
    if (!unsure.every(isLoaded))
      await this.load(
        unsure.map(({ key }) => key),
        "entries",
      );
    const { checked, clashes, writes } = planWrites(this.#store, changes, uses, this.#known);
    for (const key of checked) this.#open.checkAtCommit(key);
    if (clashes.length > 0) return clashes;
    for (const past of PAST_WRITES.get(this.#open) ?? []) {
      for (const { key } of changes) if (!past.has(mapKey(key))) past.set(mapKey(key), this.call.own.get(key));
    }
    await this.writeKeys(writes);
    return [];
  }

  /** Writes keys of the collection, provided that the definition is still the same at the commit. */
  async writeKeys(writes: readonly PlannedWrite[]): Promise<void> {
    for (const { expiry, isInsert, key, value } of writes) {
      if (!isInsert || value === undefined) continue;
      this.call.checkSize(key, value.length);
      this.call.own.insert(key, value, false, expiry);
    }
    await writeAll(
      this.call,
      writes.filter(({ isInsert }) => !isInsert),
    );
    if (!this.#presumed) this.#open.checkAtCommit(this.layout.definitionKey);
  }
}
