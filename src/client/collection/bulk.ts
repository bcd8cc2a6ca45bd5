/**
 * The writes of an import, an undo or a restore. These commands copy pairs in many transactions, while programs may
 * write too, so copied entries would not match the records. They keep the invariant of writer.ts instead:
 *
 * - Under a stored definition, records go through the writer, and copied entries are left out.
 * - Without one, there is no index that could be wrong. Records are plain pairs, and entries are deleted at the end.
 *   But once the command has seen a stored definition, its deletion wins: records are left out, and the command fails,
 *   even if another collection has taken the name. One that an undo or import has brought back counts as the same.
 * - A copied definition waits until the end. It then adds its indexes as collection() does, and never removes one.
 *   While a unique index returns, no other writer may take a value in it, because a duplicate would end its build.
 * - The deletion of a definition waits too, and takes effect only if no record is left.
 * - Nothing is written under the marker of a drop; that removal is completed first. A copied marker counts as the
 *   deletion of the definition, and takes the records that came with it away unless they have joined a collection.
 * - A record that cannot be written waits too. If it cannot be written at the end either, it is left out and reported.
 *   One that is too large with its entries is reported without waiting.
 *   No record stops the command, because a restore that does not end leaves a database that does not open.
 */

import { MIB, rethrowAssertion } from "../../base/index.js";
import { encodeArrayKey, quoteKey, SECTION } from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import { UndecodableError } from "../coding.js";
import { ClientError, replaceRemedy } from "../errors.js";
import { holdsName, isDropped, nameOfDefinition, sectionOf } from "../records/collection_keys.js";
import { TxnTooLargeError } from "../txn/errors.js";
import { type Expiry, expiryAfter, expiryAt } from "../txn/expiry.js";
import { reservedError } from "../txn/plain_writes.js";
import { adoptWrite, innerOf, type Transaction } from "../txn/transaction.js";
import {
  addsIndex,
  claimIndexes,
  definitionBytes,
  establish,
  serializably,
  sweepEntries,
  withDefinitions,
} from "./bulk_definitions.js";
import { findDefinition } from "./catalog.js";
import { type Definition, decodeDefinition, shapeProblem } from "./definition.js";
import { afterRemovals, finishRemoval, markerIn } from "./drop.js";
import { InvalidRecordError, mismatch, partsText, UniqueIndexError } from "./errors.js";
import type { LongIntegers, RecordChange } from "./layout.js";
import { buildIndex } from "./passes/build.js";
import { type CollectionHost, CollectionStore, identityOf } from "./store.js";
import { CollectionWriter } from "./writer.js";

/** A pair or a deletion, with its key in the user's form. */
export interface BulkChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  /** 0n: never. */
  readonly expiresTs: bigint;
}

/** The records that wait are written in one transaction, which bounds them. Tests lower the bounds. */
export const WAITING = { recordsMax: 10_000, bytesMax: 32 * MIB };

/** Why changes were not written. Few of the errors are ever needed. */
type Refusals = Map<BulkChange, () => ClientError>;

/** Returns an error if it is about what a collection holds, and throws any other. */
function unfitness(error: unknown): ClientError {
  const codes = ["RUTILE:Client:InvalidRecord", "RUTILE:Client:UniqueIndex", "RUTILE:Client:CollectionMismatch"];
  if (error instanceof UndecodableError || (error instanceof ClientError && codes.includes(error.code))) return error;
  throw error;
}

function overflowError(name: string): ClientError {
  const problem = "some records were left out, because too many did not fit it at the same time";
  return mismatch(name, problem, "Run the command again. If many records swap unique values, drop that index first.");
}

function deletedError(name: string): ClientError {
  const remedy = "Its records were left out. To bring it back, run rutile ctl undo with --collection.";
  return mismatch(name, "it has been deleted", remedy);
}

function oversizeError(name: string, key: string): ClientError {
  const remedy =
    "Such records were left as they were. Drop the index that gives them the most entries, and run the command again.";
  return mismatch(name, `the record ${key} and its index entries are too large for a transaction`, remedy);
}

function leftOutError(error: ClientError): ClientError {
  if (error.code === "RUTILE:Client:CollectionMismatch") return error;
  const fix =
    error instanceof UniqueIndexError ? "Change one of them, or drop the index" : "Correct or delete the record";
  replaceRemedy(
    error,
    `Such records were left out, and other keys may have been written. ${fix}, and run the command again.`,
  );
  return error;
}

export class BulkWrites {
  /** The last definition of each collection among the changes; undefined if it is deleted. */
  readonly #definitions = new Map<string, Definition | undefined>();
  /** Those of them whose last value is the marker of a drop. */
  readonly #dropped = new Set<string>();
  /** The collections whose definitions an undo brings back, and whose unique indexes it has not claimed yet. */
  readonly #undone = new Set<string>();
  /** By name: the first stored collection that the command has seen, with a timestamp at which it was stored. */
  readonly #stored = new Map<string, { readonly identity: number; readonly ts: bigint }>();
  /** By the map key of a record or a definition: why records were left out without waiting. */
  readonly #failures = new Map<string, ClientError>();
  /** By map key: the records that could not be written. A later change may replace one, or free its unique value. */
  readonly #waiting = new Map<string, BulkChange>();
  readonly #waitingMax: number;
  #waitingBytes = 0;
  /** The collections that had more such records than could wait. */
  readonly #overflowed = new Set<string>();

  constructor(waitingMax = WAITING.recordsMax) {
    this.#waitingMax = waitingMax;
  }

  /** Whether some changes that write() has taken are not stored. */
  get isBehind(): boolean {
    return this.#waiting.size + this.#overflowed.size + this.#failures.size > 0;
  }

  /** Whether finish() has nothing to do. */
  get isIdle(): boolean {
    return !this.isBehind && this.#definitions.size === 0;
  }

  /** Returns the collections that have lost records which could not wait. The caller must write their records again. */
  takeOverflowed(): string[] {
    const names = [...this.#overflowed];
    this.#overflowed.clear();
    return names;
  }

  /** Without `ts`, the definition was stored before any write of the command began. */
  noteStored(name: string, definition: Definition, ts = 0n): void {
    this.#stored.getOrInsert(name, { identity: identityOf(definition), ts });
  }

  /** Returns a stored definition, unless its collection has replaced the one that the command has seen first. */
  #unlessReplaced(name: string, found: Definition | undefined): Definition | undefined {
    const first = this.#stored.get(name);
    return found && first && identityOf(found) !== first.identity ? undefined : found;
  }

  async #findStored(host: CollectionHost, name: string): Promise<Definition | undefined> {
    return this.#unlessReplaced(name, await findDefinition(host, name));
  }

  /** Whether a pair belongs to a collection. */
  covers({ key, value }: Pick<BulkChange, "key" | "value">): boolean {
    return sectionOf(key) !== undefined || (nameOfDefinition(key) !== undefined && holdsName(value));
  }

  /** Remembers a change if it is that of a definition, and returns whether it is. */
  note({ key, value }: Pick<BulkChange, "key" | "value">): boolean {
    const name = nameOfDefinition(key);
    if (name === undefined) return false;
    const definition = decodeDefinition(name, value);
    if (isDropped(value)) this.#dropped.add(name);
    else this.#dropped.delete(name);
    const isOfDefinition =
      definition !== undefined || this.#dropped.has(name) || (value === undefined && this.#definitions.has(name));
    if (isOfDefinition) this.#definitions.set(name, definition);
    else this.#definitions.delete(name);
    return isOfDefinition;
  }

  /**
   * For an undo, which passes each key in order with its past and present value. Returns whether the key needs no
   * write, even if the two differ. An undo of only some records (`isPartial`) leaves a stored definition as it is,
   * unless a rebuild has been interrupted.
   */
  isDerived(
    key: Uint8Array,
    past: Uint8Array | undefined,
    present: Uint8Array | undefined,
    isPartial = false,
  ): boolean {
    const name = nameOfDefinition(key);
    if (name === undefined) {
      const place = sectionOf(key);
      return place?.section === SECTION.index && this.#definitions.has(place.name);
    }
    const [was, is] = [decodeDefinition(name, past), decodeDefinition(name, present)];
    if (is) this.noteStored(name, is);
    const fits = is !== undefined && (was === undefined || shapeProblem(is, was) === undefined);
    if (isPartial && fits && is.indexes.every(({ rebuild }) => !rebuild)) return true;
    if (was ?? (past === undefined && is)) this.#definitions.set(name, was);
    if (was && is && addsIndex(was, is)) this.#undone.add(name);
    return fits && was !== undefined && !addsIndex(was, is);
  }

  /** Runs a transaction that calls write(), again if that has met a collection which is being deleted. */
  run<T>(host: CollectionHost, transaction: () => Promise<T>): Promise<T> {
    return afterRemovals(host, transaction);
  }

  /**
   * Writes changes with distinct keys in an optimistic transaction; see run(). Only keys of a collection's shape cause
   * reads.
   */
  async write(host: CollectionHost, txn: Transaction, changes: readonly BulkChange[]): Promise<void> {
    await this.#claimUndone(host);
    await this.#noteDeleted(host, changes);
    const byName = new Map<string, BulkChange[]>();
    for (const change of changes) {
      if (this.note(change)) continue;
      const place = sectionOf(change.key);
      if (place === undefined) adoptWrite(txn, change.key, change.value, change.expiresTs);
      else if (byName.has(place.name)) byName.get(place.name)?.push(change);
      else byName.set(place.name, [change]);
    }
    for (const [name, own] of byName) {
      // In a log, a later version may fit.
      for (const { key } of own) this.#failures.delete(mapKey(key));
      const refusals = await this.#writeCollection(host, txn, name, own).catch((error: unknown) => {
        // The caller halves a page, but cannot halve a record. Nothing of it has been written.
        if (!(error instanceof TxnTooLargeError) || changes.length > 1) throw error;
        for (const { key } of own) this.#failures.set(mapKey(key), oversizeError(name, quoteKey(key)));
        return undefined;
      });
      for (const change of own) this.#setWaiting(name, change, refusals?.has(change) === true);
    }
  }

  /**
   * Writes what has waited, and builds the indexes of the definitions. Call it when all other writes have ended.
   * Returns an error for each collection with records that are left out, and for each index that could not be built.
   */
  async finish(host: CollectionHost): Promise<ClientError[]> {
    const problems: ClientError[] = [];
    const waiting = [...this.#waiting.values()];
    for (const name of new Set([...waiting.flatMap(({ key }) => sectionOf(key)?.name ?? []), ...this.#overflowed])) {
      const own = waiting.filter(({ key }) => sectionOf(key)?.name === name);
      const refusals = await serializably(host, (txn) => this.#writeCollection(host, txn, name, own)).catch(
        (error: unknown) => {
          // WAITING does not count their entries.
          if (!(error instanceof TxnTooLargeError)) throw error;
          this.#overflowed.add(name);
          return undefined;
        },
      );
      const [first] = refusals?.values() ?? [];
      if (this.#overflowed.has(name)) problems.push(overflowError(name));
      if (first !== undefined) problems.push(leftOutError(first()));
    }
    for (const [name, wanted] of this.#definitions) {
      if (wanted === undefined) {
        // Records that are left, or that programs have written meanwhile, keep their collection.
        await serializably(host, async (txn) => {
          const [found, records] = await Promise.all([
            definitionBytes(host, txn, name),
            txn.count({ prefix: [name, SECTION.record], limit: 1 }),
          ]);
          if (this.#unlessReplaced(name, decodeDefinition(name, found)) !== undefined && records === 0)
            adoptWrite(txn, encodeArrayKey([name]), undefined, 0n);
          else if (found === undefined && this.#dropped.has(name))
            adoptWrite(txn, encodeArrayKey([name]), markerIn("json"), 0n);
        });
        await finishRemoval(host, name);
        await sweepEntries(host, name);
        continue;
      }
      const stored = await (this.#stored.has(name) ? this.#findStored(host, name) : establish(host, name, wanted));
      if (stored === undefined) {
        problems.push(deletedError(name));
        continue;
      }
      const misfit = this.#misfit(name, stored);
      if (misfit !== undefined) {
        problems.push(misfit);
        continue;
      }
      const store = new CollectionStore(host, name, stored, "restorer");
      for (const shape of await claimIndexes(store, stored, wanted)) {
        await buildIndex(store, shape, {}).catch((error: unknown) => {
          rethrowAssertion(error);
          problems.push(unfitness(error));
        });
      }
    }
    problems.push(...this.#failures.values());
    if (problems.length === 0) this.#waiting.clear();
    // Records that wait under another definition report the same problem as their definition.
    return [...new Map(problems.map((problem) => [problem.message, problem])).values()];
  }

  /**
   * An undo also removes the duplicates that were written since an index was dropped, but only those that it has seen.
   * So it claims the index before it reverts the records. An import or a restore could not promise as much, and its
   * definition may still change.
   */
  async #claimUndone(host: CollectionHost): Promise<void> {
    for (const name of this.#undone) {
      const [stored, wanted] = [await this.#findStored(host, name), this.#definitions.get(name)];
      if (stored && wanted && this.#misfit(name, stored) === undefined)
        await claimIndexes(new CollectionStore(host, name, stored, "restorer"), stored, wanted);
      this.#undone.delete(name);
    }
  }

  /** A deletion does not say what it has deleted, so the stored value decides whether it is that of a definition. */
  async #noteDeleted(host: CollectionHost, changes: readonly BulkChange[]): Promise<void> {
    const names = changes.flatMap(({ key, value }) => (value === undefined ? (nameOfDefinition(key) ?? []) : []));
    for (const name of await withDefinitions(host, names)) this.#definitions.set(name, undefined);
  }

  /** Returns an error if the records of the command cannot fit a stored definition. */
  #misfit(name: string, stored: Definition): ClientError | undefined {
    const wanted = this.#definitions.get(name);
    const problem = wanted && shapeProblem(stored, wanted);
    if (problem === undefined) return undefined;
    const fix = `To replace it, delete all keys with the prefix ${JSON.stringify([name])}, and run the command again.`;
    return mismatch(name, problem, `Its records were left out, and other keys may have been written. ${fix}`);
  }

  #setWaiting(collection: string, { expiresTs, key, value }: BulkChange, waits: boolean): void {
    const name = mapKey(key);
    this.#waitingBytes -= this.#waiting.get(name)?.value?.length ?? 0;
    this.#waiting.delete(name);
    if (!waits || value === undefined) return;
    if (this.#waiting.size >= this.#waitingMax || this.#waitingBytes >= WAITING.bytesMax) {
      this.#overflowed.add(collection);
      return;
    }
    // Copies, because a view would keep a whole block of the file.
    this.#waiting.set(name, { key: new Uint8Array(key), value: new Uint8Array(value), expiresTs });
    this.#waitingBytes += value.length;
  }

  /** Writes the records and entries of one collection, except for the records that it returns. */
  async #writeCollection(
    host: CollectionHost,
    txn: Transaction,
    name: string,
    all: readonly BulkChange[],
  ): Promise<Refusals> {
    const {
      [SECTION.index]: entries = [],
      [SECTION.migration]: progress = [],
      [SECTION.record]: records = [],
    } = Object.groupBy(all, ({ key }) => `${sectionOf(key)?.section}`);
    const refusals: Refusals = new Map();
    const found = decodeDefinition(name, await definitionBytes(host, txn, name));
    if (found !== undefined) this.noteStored(name, found, txn.startTs);
    // An older transaction may merely precede the creation of the collection.
    const isLater = txn.startTs > (this.#stored.get(name)?.ts ?? txn.startTs);
    const definition = isLater ? this.#unlessReplaced(name, found) : found;
    const isGone = isLater && definition === undefined;
    const plain = definition ? [] : [...records, ...(this.#definitions.has(name) ? [] : entries)];
    for (const { expiresTs, key, value } of [...progress, ...plain]) {
      if (isGone && value !== undefined) this.#failures.set(mapKey(encodeArrayKey([name])), deletedError(name));
      // Otherwise the key belongs to the collection that has taken the name.
      else if (found === definition) adoptWrite(txn, key, value, expiresTs);
    }
    if (definition === undefined) return refusals;
    const misfit = this.#misfit(name, definition);
    if (misfit !== undefined) return new Map(records.map((record) => [record, () => misfit]));
    const store = new CollectionStore(host, name, definition, this.#definitions.get(name) && "restorer");
    const pending = new Map<string, { readonly change: RecordChange; readonly source: BulkChange }>();
    for (const source of records) {
      try {
        const change = recordChange(store, source.key, source.value, expiryAt(source.expiresTs), "rounded");
        for (const index of definition.indexes)
          if (change.next && index.state !== "dropping") store.layout.entryKeys(index, change.next);
        pending.set(mapKey(change.key), { change, source });
      } catch (error) {
        rethrowAssertion(error);
        const refusal = unfitness(error);
        refusals.set(source, () => refusal);
      }
    }
    const changes = (): RecordChange[] => [...pending.values()].map(({ change }) => change);
    await CollectionWriter.run(store, innerOf(txn), {}, async (writer) => {
      const tryWrite = () => writer.tryWrite(changes(), "rounded");
      // A record that waits keeps its old values, which may in turn block others.
      for (let found = await tryWrite(); found.length > 0; found = await tryWrite()) {
        for (const { error, key } of found) {
          const source = pending.get(mapKey(key))?.source;
          if (source !== undefined) refusals.set(source, error);
          pending.delete(mapKey(key));
        }
      }
    });
    return refusals;
  }
}

/**
 * Puts or deletes a key together with its entries, if it is the key of a record. Returns false, and writes nothing, for
 * any other key. Throws InvalidArgument for the key of a stored definition.
 */
export async function writeIfRecord(
  host: CollectionHost,
  txn: Transaction,
  key: Uint8Array,
  value: Uint8Array | undefined,
  ttlSeconds?: number,
): Promise<boolean> {
  const name = nameOfDefinition(key);
  if (name !== undefined && holdsName(await txn.get(key))) {
    const remedy = "To delete the collection, call its drop(), or deleteRange() with its prefix.";
    throw reservedError(`the key ${quoteKey(key)}`, name, remedy);
  }
  const place = sectionOf(key);
  if (place?.section !== SECTION.record) return false;
  const definition = decodeDefinition(place.name, await definitionBytes(host, txn, place.name));
  if (definition === undefined) return false;
  const store = new CollectionStore(host, place.name, definition);
  const changes = [recordChange(store, key, value, expiryAfter(ttlSeconds), "refused")];
  await CollectionWriter.run(store, innerOf(txn), {}, (writer) => writer.write(changes));
  return true;
}

/** Throws InvalidRecord if the value is not a record with this key. */
function recordChange(
  { layout }: CollectionStore,
  userKey: Uint8Array,
  value: Uint8Array | undefined,
  expiry: Expiry,
  long: LongIntegers,
): RecordChange {
  const key = layout.mode.toWire(userKey);
  const parts = layout.partsOf(key);
  if (value === undefined) return { key, parts, next: undefined };
  const what = `the record ${partsText(parts)}`;
  const next = layout.versionOf(what, { value, expiry }, long, key);
  if (mapKey(next.key) === mapKey(key)) return { key, parts, next };
  const message = `it gives the record the key ${partsText(next.parts)}`;
  throw new InvalidRecordError(
    layout.name,
    what,
    layout.shape.key.map((field) => ({ field, message })),
  );
}
