/** Creates, opens and lists the collections of a client. */

import { nextKey } from "../../base/index.js";
import { arrayStemRange, decodeArrayKey, quoteKey } from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { isDropped, nameOfDefinition } from "../records/collection_keys.js";
import { withJobs } from "../txn/internal_keys.js";
import { readOne } from "../txn/own_reads.js";
import { openedCollections } from "../txn/plain_writes.js";
import { keysIn } from "../txn/range_keys.js";
import type { OperationOptions } from "../types.js";
import { checkName, declaredIn, type GivenDefinition, limitsOf } from "./arguments.js";
import { OpenCollection } from "./collection.js";
import {
  CODINGS,
  type CollectionView,
  type Definition,
  decodeDefinition,
  encodeDefinition,
  type IndexShape,
  indexIn,
  type RecordShape,
  shapeProblem,
} from "./definition.js";
import { finishRemoval } from "./drop.js";
import { mismatch } from "./errors.js";
import { CollectionLayout, rangeOf } from "./layout.js";
import { buildIndex } from "./passes/build.js";
import { finishDrop } from "./passes/drop.js";
import { checkUnchanged } from "./passes/states.js";
import { type CollectionHost, CollectionStore, firstRevision, transact } from "./store.js";
import { tracedCollection } from "./traced.js";

/** The keys that one request of a listing reads. The rest of a prefix that fills them is skipped. */
const LISTING_PAGE = 64;

export function definitionKeyOf({ watches }: CollectionHost, name: string): Uint8Array {
  return rangeOf(watches.mode, [name]).start;
}

/** Returns the stored definition of a collection; undefined if there is no such collection. */
export async function findDefinition(
  host: CollectionHost,
  name: string,
  options: OperationOptions = {},
): Promise<Definition | undefined> {
  return decodeDefinition(name, await host.pairs.get(definitionKeyOf(host, name), options));
}

/** Returns the stored definition, which is a new one if the prefix has no keys. An empty index is ready at once. */
async function create(
  host: CollectionHost,
  layout: CollectionLayout,
  indexes: readonly IndexShape[],
  options: OperationOptions,
): Promise<Definition> {
  const { definitionKey, mode, name, shape } = layout;
  const { time } = host.transactions.machinery.context.parts;
  for (;;) {
    const stored = await transact(host, { ...options, isolation: "serializable" }, async (open) => {
      const [first] = await Array.fromAsync(keysIn(open.readView({}), layout.all, 1, withJobs({})));
      if (first === undefined) {
        const ready = indexes.map((index) => ({ ...index, state: "ready" as const }));
        const definition = { ...shape, revision: firstRevision(time.random()), indexes: ready };
        await open.put(definitionKey, encodeDefinition(definition), {});
        return definition;
      }
      const bytes = await readOne(open.readView({}), definitionKey);
      const found = decodeDefinition(name, bytes);
      if (found !== undefined || isDropped(bytes)) return found;
      throw mismatch(
        name,
        `its prefix holds other keys, such as ${quoteKey(mode.fromWire(first.key))}`,
        "Choose another name, or move these keys. If an undo, import or restore is writing them, let it finish.",
      );
    });
    if (stored !== undefined) return stored;
    await finishRemoval(host, name, options);
  }
}

/** See Client.collection(). */
export async function openCollection(
  host: CollectionHost,
  coding: object,
  name: string,
  given: GivenDefinition,
): Promise<OpenCollection> {
  checkName("the collection's name", name);
  const { spans } = host.transactions.machinery.context.parts;
  const open = (): Promise<OpenCollection> => openUntraced(host, coding, name, given);
  return spans ? tracedCollection(await spans.of(name).during("collection", open), spans) : open();
}

async function openUntraced(
  host: CollectionHost,
  coding: object,
  name: string,
  given: GivenDefinition,
): Promise<OpenCollection> {
  const view = (Object.keys(CODINGS) as CollectionView[]).find((it) => CODINGS[it] === coding);
  if (view === undefined)
    throw invalidArgument("records are objects, so call db.json.collection() or db.values.collection()");
  const options = limitsOf("open", given);
  const indexes = declaredIn(given);
  const { key, onProgress, schema } = given;
  const shape: RecordShape = { view, key: [key].flat() };
  const layout = new CollectionLayout(name, shape, host.watches.mode);
  const definition = (await findDefinition(host, name, options)) ?? (await create(host, layout, indexes, options));
  const problem = shapeProblem(definition, shape);
  if (problem !== undefined) {
    throw mismatch(
      name,
      problem,
      "To change that, create a collection with another name, and copy the records into it.",
    );
  }
  const store = new CollectionStore(host, name, definition, { declared: indexes });
  openedCollections(store.layout.mode).add(name);
  for (const index of indexes) checkUnchanged(name, definition, index);
  for (const { name: dropped, state } of store.context.options.isReadOnly ? [] : definition.indexes) {
    if (state === "dropping") await finishDrop(store, dropped, options);
  }
  for (const index of indexes) {
    if (indexIn(definition, index.name)?.state !== "ready") await buildIndex(store, index, { ...options, onProgress });
  }
  return new OpenCollection(store, indexes, Array.isArray(key), schema ?? undefined);
}

/** A collection as it is stored, with all its indexes and without a schema; for tools. */
export interface StoredCollection {
  readonly definition: Definition;
  readonly store: CollectionStore;
  readonly collection: OpenCollection;
}

export async function storedCollection(host: CollectionHost, name: string): Promise<StoredCollection | undefined> {
  const definition = await findDefinition(host, name);
  if (definition === undefined) return undefined;
  const store = new CollectionStore(host, name, definition);
  return { definition, store, collection: new OpenCollection(store, definition.indexes, true) };
}

/** Yields the names of all collections in key order. It reads the first keys of each prefix that is a string. */
export async function* collectionNames({ pairs, watches: { mode } }: CollectionHost): AsyncGenerator<string> {
  const strings = arrayStemRange([], "");
  const { end, start: first } = mode.range(strings.start, strings.end);
  for (let start = first; ;) {
    const plan = { range: { start, end }, limit: LISTING_PAGE, pageSize: LISTING_PAGE, keyOnly: true };
    const keys: Uint8Array[] = [];
    for await (const page of pairs.scan(plan, withJobs({}), false)) keys.push(...page.map(({ key }) => key));
    const last = keys.at(-1);
    if (last === undefined) return;
    const names = keys.map((key) => nameOfDefinition(mode.fromWire(key)));
    const values = await pairs.batchGet(
      keys.filter((_, i) => names[i] !== undefined),
      {},
    );
    for (const [i, name] of names.entries()) {
      if (name !== undefined && decodeDefinition(name, values.get(mapKey(keys[i] as Uint8Array)))) yield name;
    }
    const [part] = decodeArrayKey(mode.fromWire(last)) ?? [];
    start = part === undefined ? nextKey(last) : rangeOf(mode, [part]).end;
  }
}
