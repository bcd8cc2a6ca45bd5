/** How an import, an undo or a restore reads and stores the definitions of collections. bulk.ts has the rules. */
import { nextKey } from "../../base/index.js";
import { arrayPrefixRange, encodeArrayKey, quoteKey, SECTION } from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import { BYTES } from "../coding.js";
import { holdsName, isDropped, nameOfDefinition } from "../records/collection_keys.js";
import { WriteConflictError } from "../txn/errors.js";
import { reservedError } from "../txn/plain_writes.js";
import { adoptWrite, innerOf, type Transaction } from "../txn/transaction.js";
import { definitionKeyOf } from "./catalog.js";
import { type Definition, decodeDefinition, encodeDefinition, type IndexShape, indexIn } from "./definition.js";
import { afterRemovals, BeingDroppedError } from "./drop.js";
import { beginRebuild, rebuilding } from "./passes/build.js";
import type { CollectionHost, CollectionStore } from "./store.js";

const SWEEP_PAGE = 1024;

/** Returns whether a definition has a ready index that another lacks. */
export function addsIndex({ indexes }: Definition, to: Definition): boolean {
  return indexes.some(({ name, state }) => state === "ready" && indexIn(to, name)?.state !== "ready");
}

/**
 * Reads the key of a definition. Even its absence must hold until the commit, or a new index would lack records. Throws
 * BeingDroppedError.
 */
export async function definitionBytes(
  host: CollectionHost,
  txn: Transaction,
  name: string,
): Promise<Uint8Array | undefined> {
  innerOf(txn).checkAtCommit(definitionKeyOf(host, name));
  const bytes = await txn.get([name]);
  if (isDropped(bytes)) throw new BeingDroppedError(name);
  return bytes;
}

/** Returns those of the names that have a stored definition. Throws BeingDroppedError. */
export async function withDefinitions(host: CollectionHost, names: readonly string[]): Promise<string[]> {
  const keyOf = (name: string): Uint8Array => definitionKeyOf(host, name);
  const { sizes } = host.transactions.machinery.context.parts;
  const [left, found]: [string[], string[]] = [[...names], []];
  // Most such keys are a program's own, with values of any size, so the reads begin small and adapt.
  for (let most = 2; left.length > 0; most = Math.min(4 * most, names.length)) {
    const some = left.splice(0, sizes.fit(most));
    const stored = await host.pairs.batchGet(some.map(keyOf), {});
    for (const name of some) {
      const bytes = stored.get(mapKey(keyOf(name)));
      if (isDropped(bytes)) throw new BeingDroppedError(name);
      if (decodeDefinition(name, bytes)) found.push(name);
    }
  }
  return found;
}

/**
 * Throws InvalidArgument if a plain value would replace a stored definition. Call it in the transaction that writes the
 * pairs, within BulkWrites.run(): a later definition makes that transaction conflict.
 */
export async function checkKeepsDefinitions(
  host: CollectionHost,
  pairs: readonly { readonly key: Uint8Array; readonly value: Uint8Array | undefined }[],
): Promise<void> {
  const names = pairs.flatMap(({ key, value }) => {
    const name = nameOfDefinition(key);
    return name === undefined || holdsName(value) ? [] : name;
  });
  const [name] = await withDefinitions(host, names);
  if (name === undefined) return;
  const remedy = "Other keys may have been written. Remove that pair from the file, or drop the collection.";
  throw reservedError(`the key ${quoteKey(encodeArrayKey([name]))}`, name, remedy);
}

export function serializably<T>(host: CollectionHost, work: (txn: Transaction) => Promise<T>): Promise<T> {
  return afterRemovals(host, () => host.transactions.run(BYTES, work, { isolation: "serializable" }));
}

/**
 * Deletes the entries under a name that has no definition. An interrupted restore or an unfinished build leaves them,
 * and collection() would refuse the name.
 */
export async function sweepEntries(host: CollectionHost, name: string): Promise<void> {
  const { end, start: first } = arrayPrefixRange([name, SECTION.index]);
  for (let start: Uint8Array | undefined = first; start !== undefined;) {
    const page = { start, end, limit: SWEEP_PAGE, keyOnly: true };
    start = await serializably(host, async (txn): Promise<Uint8Array | undefined> => {
      if (decodeDefinition(name, await definitionBytes(host, txn, name)) !== undefined) return undefined;
      const keys = (await txn.scan(page).toArray()).map(({ key }) => key);
      for (const key of keys) adoptWrite(txn, key, undefined, 0n);
      const last = keys.at(-1);
      return last && nextKey(last);
    });
  }
}

/** Returns the stored definition. If there is none, it stores `wanted`, with only the unique indexes, to be rebuilt. */
export async function establish(host: CollectionHost, name: string, wanted: Definition): Promise<Definition> {
  const indexes = wanted.indexes.filter(({ state, unique }) => unique && state === "ready").map(rebuilding);
  for (;;) {
    await sweepEntries(host, name);
    const stored = await serializably(host, async (txn) => {
      const found = decodeDefinition(name, await definitionBytes(host, txn, name));
      // Another command may have copied entries since the sweep.
      if (found !== undefined || (await txn.count({ prefix: [name, SECTION.index], limit: 1 })) > 0) return found;
      const definition = { ...wanted, indexes };
      adoptWrite(txn, encodeArrayKey([name]), encodeDefinition(definition), 0n);
      return definition;
    }).catch((error: unknown) => {
      // Writers of 0.8.0 keep locking entries of a deleted collection. None of them can commit, so a later try passes.
      if (!(error instanceof WriteConflictError)) throw error;
      return undefined;
    });
    if (stored !== undefined) return stored;
  }
}

/** Begins to rebuild the unique indexes of `wanted`, and returns all its indexes. A stored one keeps its fields. */
export async function claimIndexes(
  store: CollectionStore,
  stored: Definition,
  wanted: Definition,
): Promise<IndexShape[]> {
  const shapes = wanted.indexes.flatMap((index) => {
    const present = indexIn(stored, index.name);
    if (index.state !== "ready") return [];
    return present === undefined || present.state === "dropping" ? index : present;
  });
  for (const shape of shapes) if (shape.unique) await beginRebuild(store, shape);
  return shapes;
}
