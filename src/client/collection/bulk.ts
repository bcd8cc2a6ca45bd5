/**
 * The writes of an import, an undo or a restore. These commands copy pairs in many transactions, while programs may
 * write too, so copied entries would not match the records. They keep the invariant of writer.ts instead:
 *
 * - Under a stored definition, records go through the writer, and copied entries are left out.
 * - Without one, there is no index that could be wrong, and records are plain pairs.
 * - A copied definition waits until the end. It then adds its indexes as collection() does, and never removes one.
 */
import { MIB } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import { BYTES } from "../coding.js";
import { replaceRemedy } from "../errors.js";
import { type Expiry, expiryAfter, expiryAt } from "../txn/expiry.js";
import { adoptWrite, innerOf, type Transaction } from "../txn/transaction.js";
import { definitionKeyOf, findDefinition } from "./catalog.js";
import { type Definition, decodeDefinition, encodeDefinition, indexIn, shapeProblem } from "./definition.js";
import { InvalidRecordError, mismatch, partsText } from "./errors.js";
import { buildIndex } from "./indexes.js";
import { nameOfDefinition, SECTION, sectionOf } from "./layout.js";
import { type CollectionHost, CollectionStore } from "./store.js";
import { type Clash, CollectionWriter, type RecordChange } from "./writer.js";

/** A pair or a deletion, with its key in the user's form. */
export interface BulkChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  /** 0n: never. */
  readonly expiresTs: bigint;
}

/** The records that wait for a unique value are written in one transaction, which bounds them. */
const WAITING = { recordsMax: 10_000, bytesMax: 32 * MIB };

function clashError({ error }: Clash): Error {
  const failure = error();
  const fix = "Change one of them, or drop the index, and run the command again.";
  replaceRemedy(failure, `Other keys may have been written. ${fix}`);
  return failure;
}

/** Returns whether a definition has a ready index that another lacks. */
function addsIndex({ indexes }: Definition, to: Definition): boolean {
  return indexes.some(({ name, state }) => state === "ready" && indexIn(to, name)?.state !== "ready");
}

/** Reads the key of a definition. Even its absence must hold until the commit, or a new index would lack records. */
function definitionBytes(host: CollectionHost, txn: Transaction, name: string): Promise<Uint8Array | undefined> {
  innerOf(txn).checkAtCommit(definitionKeyOf(host, name));
  return txn.get([name]);
}

export class BulkWrites {
  /** The last definition of each collection among the changes; undefined if it is deleted. */
  readonly #definitions = new Map<string, Definition | undefined>();
  /** By map key: the records whose unique value was taken. Its holder may give it up later in the command. */
  readonly #waiting = new Map<string, BulkChange>();
  #waitingBytes = 0;

  /** Whether some changes that write() has taken are only in memory. */
  get isBehind(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether finish() has nothing to do. */
  get isIdle(): boolean {
    return !this.isBehind && this.#definitions.size === 0;
  }

  /** Remembers a change if it is that of a definition, and returns whether it is. */
  note({ key, value }: Pick<BulkChange, "key" | "value">): boolean {
    const name = nameOfDefinition(key);
    if (name === undefined) return false;
    const definition = decodeDefinition(name, value);
    const isOfDefinition = definition !== undefined || (value === undefined && this.#definitions.has(name));
    if (isOfDefinition) this.#definitions.set(name, definition);
    else this.#definitions.delete(name);
    return isOfDefinition;
  }

  /**
   * For an undo, which passes each key in order with its past and present value. Returns whether the key needs no
   * write, even if the two differ.
   */
  isDerived(key: Uint8Array, past: Uint8Array | undefined, present: Uint8Array | undefined): boolean {
    const name = nameOfDefinition(key);
    if (name === undefined) {
      const place = sectionOf(key);
      return place?.section === SECTION.index && this.#definitions.has(place.name);
    }
    const [was, is] = [decodeDefinition(name, past), decodeDefinition(name, present)];
    if (was ?? (past === undefined && is)) this.#definitions.set(name, was);
    return was !== undefined && is !== undefined && shapeProblem(is, was) === undefined && !addsIndex(was, is);
  }

  /** Writes changes with distinct keys in an optimistic transaction. Only keys of collections cause reads. */
  async write(host: CollectionHost, txn: Transaction, changes: readonly BulkChange[]): Promise<void> {
    const byName = new Map<string, BulkChange[]>();
    for (const change of changes) {
      if (this.note(change)) continue;
      const place = sectionOf(change.key);
      if (place === undefined || place.section === SECTION.migration)
        adoptWrite(txn, change.key, change.value, change.expiresTs);
      else if (byName.has(place.name)) byName.get(place.name)?.push(change);
      else byName.set(place.name, [change]);
    }
    for (const [name, own] of byName) {
      const clashes = await this.#writeCollection(host, txn, name, own);
      for (const change of own) this.#setWaiting(change, clashes.has(change));
      const [first] = clashes.values();
      if (first && (this.#waiting.size > WAITING.recordsMax || this.#waitingBytes > WAITING.bytesMax))
        throw clashError(first);
    }
  }

  /** Writes what has waited, and builds the indexes of the definitions. Call it when all other writes have ended. */
  async finish(host: CollectionHost): Promise<void> {
    const run = <T>(work: (txn: Transaction) => Promise<T>): Promise<T> =>
      host.transactions.run(BYTES, work, { isolation: "serializable" });
    const waiting = [...this.#waiting.values()];
    let firstClash: Clash | undefined;
    for (const name of new Set(waiting.flatMap(({ key }) => sectionOf(key)?.name ?? []))) {
      const own = waiting.filter(({ key }) => sectionOf(key)?.name === name);
      const [clash] = (await run((txn) => this.#writeCollection(host, txn, name, own))).values();
      firstClash ??= clash;
    }
    for (const [name, wanted] of this.#definitions) {
      if (wanted === undefined) {
        // Records that are left, or that programs have written meanwhile, keep their collection.
        await run(async (txn) => {
          const [found, records] = await Promise.all([
            txn.get([name]),
            txn.count({ prefix: [name, SECTION.record], limit: 1 }),
          ]);
          if (decodeDefinition(name, found) !== undefined && records === 0) await txn.delete([name]);
        });
        continue;
      }
      await run(async (txn) => {
        if (!this.#stored(name, await txn.get([name])))
          await txn.put([name], encodeDefinition({ ...wanted, indexes: [] }));
      });
      const [store, stored] = [new CollectionStore(host, name, wanted), await findDefinition(host, name)];
      for (const index of wanted.indexes.filter(({ state }) => state === "ready")) {
        const present = stored && indexIn(stored, index.name);
        await buildIndex(store, present === undefined || present.state === "dropping" ? index : present, {});
      }
    }
    if (firstClash !== undefined) throw clashError(firstClash);
    this.#waiting.clear();
    this.#definitions.clear();
  }

  /** Decodes a stored definition. Throws CollectionMismatch if the records of the command cannot fit it. */
  #stored(name: string, bytes: Uint8Array | undefined): Definition | undefined {
    const [stored, wanted] = [decodeDefinition(name, bytes), this.#definitions.get(name)];
    const problem = stored && wanted && shapeProblem(stored, wanted);
    if (!problem) return stored;
    throw mismatch(name, problem, `To replace it, first delete all keys with the prefix ${JSON.stringify([name])}.`);
  }

  #setWaiting({ expiresTs, key, value }: BulkChange, waits: boolean): void {
    const name = mapKey(key);
    this.#waitingBytes -= this.#waiting.get(name)?.value?.length ?? 0;
    this.#waiting.delete(name);
    if (!waits || value === undefined) return;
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
  ): Promise<Map<BulkChange, Clash>> {
    const isRecord = ({ key }: BulkChange): boolean => sectionOf(key)?.section === SECTION.record;
    const clashes = new Map<BulkChange, Clash>();
    const definition = this.#stored(name, await definitionBytes(host, txn, name));
    if (definition === undefined) {
      const kept = this.#definitions.has(name) ? all.filter(isRecord) : all;
      for (const { expiresTs, key, value } of kept) adoptWrite(txn, key, value, expiresTs);
      return clashes;
    }
    const store = new CollectionStore(host, name, definition);
    const pending = new Map(
      all.filter(isRecord).map((source) => {
        const change = recordChange(store, source.key, source.value, expiryAt(source.expiresTs));
        return [mapKey(change.key), { change, source }];
      }),
    );
    const changes = (): RecordChange[] => [...pending.values()].map(({ change }) => change);
    await CollectionWriter.run(store, innerOf(txn), {}, async (writer) => {
      // A record that waits keeps its old values, which may in turn block others.
      for (let found = await writer.tryWrite(changes()); found.length > 0; found = await writer.tryWrite(changes())) {
        for (const clash of found) {
          const source = pending.get(mapKey(clash.key))?.source;
          if (source !== undefined) clashes.set(source, clash);
          pending.delete(mapKey(clash.key));
        }
      }
    });
    return clashes;
  }
}

/**
 * Puts or deletes a key together with its entries, if it is the key of a record. Returns false, and writes nothing, for
 * any other key.
 */
export async function writeIfRecord(
  host: CollectionHost,
  txn: Transaction,
  key: Uint8Array,
  value: Uint8Array | undefined,
  ttlSeconds?: number,
): Promise<boolean> {
  const place = sectionOf(key);
  if (place?.section !== SECTION.record) return false;
  const definition = decodeDefinition(place.name, await definitionBytes(host, txn, place.name));
  if (definition === undefined) return false;
  const store = new CollectionStore(host, place.name, definition);
  const changes = [recordChange(store, key, value, expiryAfter(ttlSeconds))];
  await CollectionWriter.run(store, innerOf(txn), {}, (writer) => writer.write(changes));
  return true;
}

/** Throws InvalidRecord if the value is not a record with this key. */
function recordChange(
  { layout }: CollectionStore,
  userKey: Uint8Array,
  value: Uint8Array | undefined,
  expiry: Expiry,
): RecordChange {
  const key = layout.mode.toWire(userKey);
  const parts = layout.partsOf(key);
  if (value === undefined) return { key, parts, next: undefined };
  const what = `the record ${partsText(parts)}`;
  const next = layout.versionOf(what, { value, expiry }, key);
  if (mapKey(next.key) === mapKey(key)) return { key, parts, next };
  const message = `it gives the record the key ${partsText(next.parts)}`;
  throw new InvalidRecordError(
    layout.name,
    what,
    layout.shape.key.map((field) => ({ field, message })),
  );
}
