/** The objects that programs get. types.ts describes their methods, and gives them the types of a schema. */

import { equalBytes, FUNCTION, reportedElsewhere } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import { mapKey, readList } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { isGiven } from "../options/rules.js";
import type { IsolationName } from "../options/txn.js";
import { type Backoffer, beforeEnd } from "../region/backoff.js";
import { KeyExistsError } from "../txn/errors.js";
import { type Expiry, expiryAfter } from "../txn/expiry.js";
import type { LatchedCall } from "../txn/single/writer.js";
import { checkKeyCount } from "../txn/size_limits.js";
import type { OperationOptions } from "../types.js";
import type { Watch } from "../watch/watch.js";
import { checkArgument, checkName, limitsOf, toParts } from "./arguments.js";
import { type Decide, isPending, type Soon } from "./decision.js";
import type { IndexShape } from "./definition.js";
import { dropCollection } from "./drop.js";
import { InvalidRecordError, partsText, subjectOf } from "./errors.js";
import type { RecordChange, RecordVersion } from "./layout.js";
import { dropIndex } from "./passes/drop.js";
import { migrate } from "./passes/steps.js";
import { getValues } from "./read/gets.js";
import { joined, OpenIndex, OrderedRecords, snapshotOf } from "./read/ordered.js";
import { type GivenRange, RecordOrder } from "./read/ranges.js";
import { watchRecords } from "./read/watching.js";
import { lossOf } from "./schema_loss.js";
import type { CollectionStore } from "./store.js";
import type {
  PassOptions,
  RecordOptions,
  RecordPutOptions,
  RecordReadOptions,
  RecordSchema,
  RecordWatchOptions,
  SchemaResult,
} from "./types.js";
import { type WriteMethod, writeAlone, writeWithin } from "./write_calls.js";
import { type CollectionWriter, changeTo } from "./writer.js";

const STRIPPED =
  "the schema's output has no such field or element, so data could be lost; remove it in the function " +
  "instead, or let the schema keep it, as z.looseObject keeps unknown fields";

/** The changes of a call. While a schema validates its records, only their keys as they were given are known. */
type Prepared = RecordChange[] | { readonly keys: Uint8Array[]; readonly changes: Promise<RecordChange[]> };

const keysOf = (changes: readonly RecordChange[]): Uint8Array[] => changes.map(({ key }) => key);

/** A waiting call holds each record twice: encoded, and decoded. */
const bytesOf = (changes: readonly RecordChange[]): number =>
  changes.reduce((sum, { next }) => sum + 2 * (next?.bytes.length ?? 0), 0);

/** Deletes the records that exist. */
function deletion<T>(resultOf: (count: number) => T): Decide<T> {
  return (all, olds) => {
    const changes = all.filter((_, i) => olds[i] !== undefined);
    return { changes, result: resultOf(changes.length) };
  };
}

export class OpenCollection extends OrderedRecords {
  readonly name: string;
  readonly #store: CollectionStore;
  readonly #order: RecordOrder;
  readonly #schema: RecordSchema | undefined;
  readonly #indexes: ReadonlyMap<string, OpenIndex>;
  readonly #hasArrayKey: boolean;

  constructor(store: CollectionStore, indexes: readonly IndexShape[], hasArrayKey: boolean, schema?: RecordSchema) {
    const { layout } = store;
    const order = new RecordOrder(layout);
    super(store, order);
    this.name = layout.name;
    this.#store = store;
    this.#order = order;
    this.#schema = schema;
    this.#hasArrayKey = hasArrayKey;
    this.#indexes = new Map(indexes.map((index) => [index.name, new OpenIndex(store, index)]));
  }

  async get(key: unknown, options: RecordReadOptions = {}): Promise<unknown> {
    return (await this.#getAll([this.#place("the key", key).key], options))[0];
  }

  async batchGet(keys: readonly unknown[], options: RecordReadOptions = {}): Promise<unknown[]> {
    return this.#getAll(
      readList("keys", keys, (key, i) => this.#place(`keys[${i}]`, key).key),
      options,
    );
  }

  put(record: unknown, options: RecordPutOptions = {}): Promise<unknown> {
    return this.#putOne(record, options, false);
  }

  insert(record: unknown, options: RecordPutOptions = {}): Promise<unknown> {
    return this.#putOne(record, options, true);
  }

  async batchPut(records: readonly unknown[], options: RecordPutOptions = {}): Promise<void> {
    const prepare = (): Prepared => {
      const expiry = expiryAfter(options.ttlSeconds);
      // Before any record is encoded, so each is taken to have an entry in every index.
      const keysEach = 1 + this.#indexes.size;
      if (Array.isArray(records)) checkKeyCount(records.length * keysEach, this.#store.context.options);
      const versions = readList("records", records, (record, i) => {
        const version = this.#validated(`records[${i}]`, record, expiry);
        // A later record may throw before anything awaits this one.
        if (isPending(version)) version.catch(reportedElsewhere);
        return version;
      });
      const newest = (all: RecordVersion[]): RecordChange[] => [
        ...new Map(all.map((it) => [mapKey(it.key), changeTo(it)])).values(),
      ];
      if (!versions.some(isPending)) return newest(versions as RecordVersion[]);
      return this.#pending(records, Promise.all(versions).then(newest));
    };
    return this.#change("batchPut", options, prepare, (changes) => ({ changes, result: undefined }));
  }

  update(key: unknown, change: (old: unknown) => unknown, options: RecordPutOptions = {}): Promise<unknown> {
    let ttlSeconds: number | undefined;
    const prepare = (): RecordChange[] => {
      checkArgument("the change", change, FUNCTION);
      ({ ttlSeconds } = options);
      return [this.#place("the key", key)];
    };
    const decide: Decide<unknown> = async ([place], [entry], op) => {
      if (place === undefined || entry === undefined) return { changes: [], result: undefined };
      const old = this.#store.layout.stored(place.key, entry, place.parts);
      const given = change(old.record);
      if (isPending(given)) {
        // Assertions: it is the program's own promise, and the call fails anyway.
        given.then(undefined, () => {});
        throw invalidArgument("the change returned a promise; await what it needs before update(), in a transaction");
      }
      const next = await this.#successor(op, old, given, isGiven(ttlSeconds) ? expiryAfter(ttlSeconds) : old.expiry);
      return { changes: [changeTo(next)], result: next.record };
    };
    // Otherwise a new TTL could bring back a record that has expired since it was read.
    return this.#change("update", options, prepare, decide, "serializable");
  }

  delete(key: unknown, options: RecordOptions = {}): Promise<boolean> {
    const prepare = (): RecordChange[] => [this.#place("the key", key)];
    return this.#change("delete", options, prepare, deletion(Boolean));
  }

  batchDelete(keys: readonly unknown[], options: RecordOptions = {}): Promise<number> {
    const prepare = (): RecordChange[] => {
      const places = readList("keys", keys, (key, i) => this.#place(`keys[${i}]`, key));
      return [...new Map(places.map((place) => [mapKey(place.key), place])).values()];
    };
    return this.#change("batchDelete", options, prepare, deletion(Number));
  }

  async drop(options: OperationOptions = {}): Promise<void> {
    const limits = limitsOf("drop", options);
    return ADMISSION.run("transaction", () => dropCollection(this.#store, limits));
  }

  watch(options: GivenRange & RecordWatchOptions<unknown> = {}, second?: unknown): Watch<unknown, unknown> {
    return watchRecords(this.#store, this.#order, this.#hasArrayKey, options, second);
  }

  index(name: string): OpenIndex {
    const index = this.#indexes.get(name);
    if (index !== undefined) return index;
    checkName("the name of the index", name);
    const declared = JSON.stringify([...this.#indexes.keys()]);
    throw invalidArgument(`${subjectOf(this.name)} declares no index ${JSON.stringify(name)}, only ${declared}`);
  }

  async dropIndex(name: string, options: OperationOptions = {}): Promise<boolean> {
    checkName("the name of the index", name);
    return dropIndex(this.#store, name, limitsOf("drop", options));
  }

  async migrate(name: string, change: (old: unknown) => unknown, options: PassOptions = {}): Promise<void> {
    checkName("the name of the migration", name);
    checkArgument("the change", change, FUNCTION);
    const pass = { ...limitsOf("pass", options), onProgress: options.onProgress };
    const successor = async (writer: CollectionWriter, old: RecordVersion): Promise<RecordVersion> => {
      const given = change(old.record);
      const { newOp } = writer.call.view;
      const next = isPending(given) ? await this.#store.awaitSchema(newOp(), given) : given;
      return this.#successor(newOp(), old, next, old.expiry);
    };
    await migrate(this.#store, name, successor, pass);
  }

  /** Returns the change that deletes the record with this key. Throws InvalidArgument. */
  #place(what: string, given: unknown): RecordChange {
    const { layout } = this.#store;
    const parts = toParts(what, given, layout.shape.key);
    for (const part of parts) layout.checkSought(what, part);
    return { key: layout.recordKey(parts), parts, next: undefined };
  }

  async #getAll(keys: readonly Uint8Array[], options: RecordReadOptions): Promise<unknown[]> {
    const { layout } = this.#store;
    const [limits, open] = [limitsOf("get", options), joined(this.#store, options)];
    const values = await getValues(this.#store, keys, {
      options: limits,
      open,
      snapshot: snapshotOf(this.#store, options),
    });
    return values.map((value, i) => value && layout.decode(keys[i] as Uint8Array, value));
  }

  #putOne(record: unknown, options: RecordPutOptions, mustBeNew: boolean): Promise<unknown> {
    const prepare = (): Prepared => {
      const version = this.#validated("the record", record, expiryAfter(options.ttlSeconds));
      if (!isPending(version)) return [changeTo(version)];
      const changes = version.then((it) => [changeTo(it)]);
      return this.#pending([record], changes);
    };
    return this.#change(mustBeNew ? "insert" : "put", options, prepare, (changes, [old]) => {
      const [{ key, next }] = changes as [RecordChange];
      if (mustBeNew && old !== undefined) throw new KeyExistsError(this.#store.layout.mode.fromWire(key));
      return { changes, result: next?.record };
    });
  }

  #pending(records: readonly unknown[], changes: Promise<RecordChange[]>): Prepared {
    // The call may wait for its turn before it awaits the schema.
    changes.catch(reportedElsewhere);
    return { keys: records.flatMap((record) => this.#store.layout.keyIn(record) ?? []), changes };
  }

  /** Throws InvalidRecord. */
  #validated(what: string, given: unknown, expiry: Expiry): Soon<RecordVersion> {
    const encode = (result: SchemaResult<unknown>): RecordVersion =>
      this.#store.layout.encode(what, this.#outputOf(what, result), expiry);
    const result = this.#applySchema(given);
    return isPending(result) ? result.then(encode) : encode(result);
  }

  #applySchema(given: unknown): Soon<SchemaResult<unknown>> {
    return this.#schema?.["~standard"].validate(given) ?? { value: given };
  }

  /** Throws InvalidRecord. */
  #outputOf(what: string, result: SchemaResult<unknown>): unknown {
    if (!result.issues) return result.value;
    const issues = Array.from(result.issues, ({ message, path }) => {
      const names = Array.from(path ?? [], (step) => String(typeof step === "object" ? step.key : step));
      return { field: names.join(".") || undefined, message };
    });
    throw new InvalidRecordError(this.name, what, issues);
  }

  /** Returns the version that replaces `old`. Throws InvalidRecord, also if the schema could lose data. */
  async #successor(op: Backoffer, old: RecordVersion, given: unknown, expiry: Expiry): Promise<RecordVersion> {
    const what = `the new record ${partsText(old.parts)}`;
    const { layout } = this.#store;
    // A schema may change its input. If that cannot be stored, the schema's own issues say more, so they come first.
    const encoding = this.#schema && Promise.try(() => layout.coding.bytes(what, given));
    encoding?.catch(reportedElsewhere);
    const result = this.#applySchema(given);
    const output = this.#outputOf(what, isPending(result) ? await this.#store.awaitSchema(op, result) : result);
    const next = layout.encode(what, output, expiry);
    const input = (await encoding) ?? next.bytes;
    const field = equalBytes(input, next.bytes) ? undefined : lossOf(layout.decode(old.key, input), next.record);
    if (field !== undefined) throw new InvalidRecordError(this.name, what, [{ field, message: STRIPPED }]);
    if (equalBytes(next.key, old.key)) return next;
    const at = next.parts.findIndex((part, i) => partsText([part]) !== partsText(old.parts.slice(i, i + 1)));
    const message = "a key cannot change; delete the record and insert another, in one transaction";
    throw new InvalidRecordError(this.name, what, [{ field: layout.shape.key.at(at), message }]);
  }

  /** Runs a write in the transaction of `options`, or by itself. */
  async #change<T>(
    method: WriteMethod,
    options: RecordOptions,
    prepare: () => Prepared,
    decide: Decide<T>,
    isolation: IsolationName = "snapshot",
  ): Promise<T> {
    const store = this.#store;
    const limits = limitsOf(method === "delete" || method === "batchDelete" ? "call" : "put", options);
    const open = joined(store, options);
    const call = { method, decide, limits, isolation };
    if (open !== undefined) {
      return open.change(async () => {
        const prepared = prepare();
        const [known, changes] = Array.isArray(prepared) ? [prepared, prepared] : [[], prepared.changes];
        return open.admission.run("step", () => writeWithin(store, open, call, changes), known.length, bytesOf(known));
      });
    }
    const prepared = prepare();
    const [keys, known] = Array.isArray(prepared) ? [keysOf(prepared), prepared] : [prepared.keys, []];
    const inTurn = async (latched: LatchedCall): Promise<T> => {
      if (Array.isArray(prepared)) return writeAlone(store, call, prepared, latched);
      const changes = await beforeEnd(latched.op, store.context.parts.time, prepared.changes);
      // The schema may have changed the keys. To wait for their latches while holding others could deadlock.
      await store.context.undetermined.fence(keysOf(changes), "all", latched.op);
      return writeAlone(store, call, changes, latched);
    };
    return ADMISSION.run(
      "transaction",
      () => store.host.pairs.inTurn(keys, limits, inTurn),
      keys.length,
      bytesOf(known),
    );
  }
}
