/**
 * Deletes a collection. A marker first replaces the definition, which no later write survives and which every reader
 * takes for no collection. Then the other keys are deleted, and the marker last. Whoever finds it completes the work.
 */
import { equalBytes, nextKey } from "../../base/index.js";
import { withJobs } from "../txn/internal_keys.js";
import { readOne } from "../txn/own_reads.js";
import { openedCollections } from "../txn/plain_writes.js";
import { keysIn } from "../txn/range_keys.js";
import type { OperationOptions } from "../types.js";
import { CODINGS, decodeDefinition } from "./definition.js";
import { type CollectionLayout, SECTION } from "./layout.js";
import { STEP_RETRIES } from "./passes.js";
import { type CollectionHost, type CollectionStore, transact } from "./store.js";

/** PERSISTED. */
const MARKER = { rutileDroppedCollection: 1 };
const PAGE = 1024;

const markerIn = (coding: CollectionLayout["coding"]): Uint8Array => coding.bytes("the marker", MARKER);

/** Returns whether the value of a definition's key says that the collection is being deleted. */
export function isDropped(bytes: Uint8Array | undefined): boolean {
  return bytes !== undefined && Object.values(CODINGS).some((coding) => equalBytes(bytes, markerIn(coding)));
}

/** Completes the deletion of a collection, if one has begun. */
export async function finishRemoval(
  host: CollectionHost,
  layout: CollectionLayout,
  options: OperationOptions,
): Promise<void> {
  const { definitionKey } = layout;
  const [first, end] = [layout.keyOf([SECTION.index]), layout.records.end];
  for (let start: Uint8Array | undefined = first; start !== undefined;) {
    const range = { start, end };
    start = await transact(host, { ...options, retry: STEP_RETRIES }, async (open): Promise<Uint8Array | undefined> => {
      if (!isDropped(await readOne(open.readView({}), definitionKey))) return undefined;
      open.checkAtCommit(definitionKey);
      let last: Uint8Array | undefined;
      for await (const { key } of keysIn(open.readView({}), range, PAGE, withJobs({}))) {
        await open.delete(key, {});
        last = key;
      }
      if (last !== undefined) return nextKey(last);
      // The marker may be that of a later drop, so only a look at all keys shows that none is left.
      if (range.start !== first) return first;
      await open.delete(definitionKey, {});
      return undefined;
    });
  }
}

/** Throws CollectionMismatch if another collection has the name by now. */
export function dropCollection(store: CollectionStore, options: OperationOptions): Promise<void> {
  const { host, layout } = store;
  host.transactions.checkWritable();
  return host.pairs.inTurn(layout.all, options, async () => {
    await store.run({ ...options, retry: STEP_RETRIES }, async (open) => {
      const bytes = await readOne(open.readView({}), layout.definitionKey);
      if (decodeDefinition(layout.name, bytes) === undefined) return;
      await store.definitionIn(bytes, options);
      await open.put(layout.definitionKey, markerIn(layout.coding), {});
    });
    openedCollections(layout.mode).delete(layout.name);
    await finishRemoval(host, layout, options);
  });
}
