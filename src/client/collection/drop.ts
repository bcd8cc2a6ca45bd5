/**
 * Deletes a collection. A marker first replaces the definition, which no later write survives and which every reader
 * takes for no collection. Then the other keys are deleted, and the marker last. Whoever finds it completes the work.
 *
 * Invariant: nothing is written under a marker, because the removal would delete it. Nothing else replaces a marker,
 * because the keys that are left would pass for those of the next collection.
 */
import { nextKey, rethrowAssertion } from "../../base/index.js";
import { ClientError } from "../errors.js";
import { DROP_MARK, isDropped } from "../records/collection_keys.js";
import { withJobs } from "../txn/internal_keys.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import { readOne } from "../txn/own_reads.js";
import { openedCollections } from "../txn/plain_writes.js";
import { keysIn } from "../txn/range_keys.js";
import type { OperationOptions } from "../types.js";
import { CODINGS, type CollectionView, decodeDefinition } from "./definition.js";
import { MISMATCH, subjectOf } from "./errors.js";
import { rangeOf, SECTION } from "./layout.js";
import { PageSize, STEP_RETRIES } from "./passes/steps.js";
import { type CollectionHost, type CollectionStore, transact } from "./store.js";

const PAGE = 1024;

/** PERSISTED. */
export const markerIn = (view: CollectionView): Uint8Array => CODINGS[view].bytes("the marker", { [DROP_MARK]: 1 });

/** A write has met the marker of a collection. */
export class BeingDroppedError extends ClientError {
  readonly collection: string;

  constructor(collection: string) {
    const remedy = "If its drop() was interrupted, call drop() or collection() to complete it.";
    super(MISMATCH, `${subjectOf(collection)}: it is being deleted`, { remedy });
    this.collection = collection;
  }
}

/** Completes the deletion of a collection, if one has begun. */
export async function finishRemoval(host: CollectionHost, name: string, options: OperationOptions = {}): Promise<void> {
  const { mode } = host.watches;
  const definitionKey = rangeOf(mode, [name]).start;
  const [first, end] = [rangeOf(mode, [name, SECTION.index]).start, rangeOf(mode, [name, SECTION.record]).end];
  const pages = new PageSize(PAGE);
  for (let start: Uint8Array | undefined = first; start !== undefined;) {
    const range = { start, end };
    const step = async (open: OpenTransaction): Promise<Uint8Array | undefined> => {
      if (!isDropped(await readOne(open.readView({}), definitionKey))) return undefined;
      open.checkAtCommit(definitionKey);
      let last: Uint8Array | undefined;
      for await (const { key } of keysIn(open.readView({}), range, pages.size, withJobs({}))) {
        await open.delete(key, {});
        last = key;
      }
      if (last !== undefined) return nextKey(last);
      // The marker may be that of a later drop, so only a look at all keys shows that none is left.
      if (range.start !== first) return first;
      await open.delete(definitionKey, {});
      return undefined;
    };
    start = await pages.run(() => transact(host, { ...options, retry: STEP_RETRIES }, step));
  }
}

/**
 * Runs a transaction. Whenever it throws BeingDroppedError, completes that removal and runs it again. The transaction
 * cannot do so itself: a retry holds locks on keys that the removal must delete.
 */
export async function afterRemovals<T>(host: CollectionHost, transaction: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await transaction();
    } catch (error) {
      rethrowAssertion(error);
      if (!(error instanceof BeingDroppedError)) throw error;
      await finishRemoval(host, error.collection);
    }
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
      await open.put(layout.definitionKey, markerIn(layout.shape.view), {});
    });
    openedCollections(layout.mode).delete(layout.name);
    await finishRemoval(host, layout.name, options);
  });
}
