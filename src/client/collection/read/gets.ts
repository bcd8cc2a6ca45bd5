/** Reads keys of a collection one by one, without a scan. Concurrent gets share a request. Hot path. */
import { equalBytes } from "../../../base/index.js";
import { ADMISSION } from "../../admission.js";
import { readMany } from "../../txn/own_reads.js";
import type { IndexShape } from "../definition.js";
import { unlessInvalid } from "../layout.js";
import type { CollectionStore } from "../store.js";
import type { SourceOptions } from "./sources.js";

type ReadState = Pick<SourceOptions, "open" | "options" | "snapshot">;

/**
 * Returns the values of some keys. Throws unless the same state has the collection, and `needed` as a ready index: the
 * keys might otherwise be those of a later collection with the same name.
 */
export async function getValues(
  store: CollectionStore,
  keys: readonly Uint8Array[],
  state: ReadState,
  needed?: IndexShape,
): Promise<(Uint8Array | undefined)[]> {
  const [{ context, host, layout }, { open, options, snapshot }] = [store, state];
  const read = async (): Promise<(Uint8Array | undefined)[]> => {
    if (open !== undefined) return readMany(open.readView(options), [layout.definitionKey, ...keys]);
    const entries = await (snapshot
      ? snapshot.getEntries([layout.definitionKey, ...keys], context.newOp(options))
      : host.pairs.getEntries(layout.definitionKey, keys, options));
    return entries.map((entry) => entry?.value);
  };
  const [definition, ...values] = await ADMISSION.run(open ? "step" : "read", read, keys.length);
  await store.confirmRead(definition, state, needed);
  return values;
}

/**
 * Returns the record that has the entry `key` of a unique index, or "absent"; undefined if two gets cannot tell.
 *
 * The gets may read different states, so the first only guesses the record. The second decides: if the index is ready
 * and the record has that entry, then no other has it.
 */
export async function getByEntry(
  store: CollectionStore,
  index: IndexShape,
  key: Uint8Array,
  state: ReadState,
): Promise<object | "absent" | undefined> {
  const { layout } = store;
  const [entry] = await getValues(store, [key], state, index);
  if (entry === undefined) return "absent";
  if (index.covering) return unlessInvalid(() => layout.stored(key, { value: entry, expiry: undefined }, []).record);
  const parts = layout.ownerOf(key, entry);
  const owner = layout.recordKey(parts);
  const [value] = await getValues(store, [owner], state, index);
  if (value === undefined) return undefined;
  return unlessInvalid(() => {
    const version = layout.stored(owner, { value, expiry: undefined }, parts);
    return layout.entryKeys(index, version).some((it) => equalBytes(it, key)) ? version.record : undefined;
  });
}
