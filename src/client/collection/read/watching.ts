/** Watches the records in one range of keys. */
import { rethrowAssertion } from "../../../base/index.js";
import type { Form } from "../../coding.js";
import { ClientError, invalidArgument } from "../../errors.js";
import { isGiven } from "../../options/rules.js";
import type { OperationOptions } from "../../types.js";
import { beginWatch, type Watch } from "../../watch/watch.js";
import { limitsOf, toParts } from "../arguments.js";
import type { CollectionStore } from "../store.js";
import type { RecordWatchOptions } from "../types.js";
import { checkNoSecond } from "./ordered.js";
import type { GivenRange, KeySelection, RecordOrder } from "./ranges.js";
import { sourceOf } from "./sources.js";

/** Returns the error for a value of the wrong type. The watch has its own rules for other failures, and for its end. */
async function typeRefusal(
  store: CollectionStore,
  order: RecordOrder,
  selection: KeySelection,
  options: OperationOptions,
): Promise<Error | undefined> {
  try {
    using source = sourceOf(store, { order, selection, options, open: undefined, snapshot: undefined });
    await order.types.check(selection.tests, source.peek);
    return undefined;
  } catch (error) {
    rethrowAssertion(error);
    return error instanceof ClientError && error.code === "RUTILE:Client:InvalidArgument" ? error : undefined;
  }
}

/**
 * Returns a function that finds the error if the collection has been deleted. One look covers all changes with an
 * earlier timestamp. Other failures are left to the watch, as above.
 */
function deletionFinder(store: CollectionStore): (ts?: bigint) => Promise<Error | undefined> | undefined {
  const { host, layout } = store;
  let knownTs = 0n;
  const look = async (): Promise<Error | undefined> => {
    const nowTs = await host.transactions.timestamp({});
    const found = store.examine(await host.pairs.get(layout.definitionKey, {}));
    if (found instanceof Error) return found;
    knownTs = nowTs;
    return undefined;
  };
  return (ts) => (ts !== undefined && ts <= knownTs ? undefined : look().catch(rethrowAssertion));
}

/** See Collection.watch(). */
export function watchRecords(
  store: CollectionStore,
  order: RecordOrder,
  hasArrayKey: boolean,
  options: GivenRange & RecordWatchOptions<unknown>,
  second: unknown,
): Watch<unknown, unknown> {
  const { host, layout } = store;
  const keyOf = (wire: Uint8Array): unknown => (hasArrayKey ? layout.partsOf(wire) : layout.partsOf(wire)[0]);
  let findRefusal = async (): Promise<Error | undefined> => undefined;
  const findDeletion = deletionFinder(store);
  return beginWatch<Form>(
    host.watches,
    { ...layout.coding, key: keyOf },
    () => {
      checkNoSecond(second);
      const limits = limitsOf("watch", options);
      const { end, equal, key, start, startsWith, ...others } = options;
      if ("key" in options && isGiven(equal ?? start ?? end ?? startsWith))
        throw invalidArgument("key: a watch takes either a key, or a range given by equal, start and end");
      const selection = order.select(
        "key" in options ? { equal: toParts("key", key, layout.shape.key) } : options,
        "one range",
      );
      const [branch] = selection.branches;
      if (branch === undefined || selection.mergedFields > 0)
        throw invalidArgument("equal: a watch takes no anyOf; start one watch for each value");
      // Like get(), the watch of one key takes any key that a record could have.
      if (!("key" in options) && selection.tests.length > 0)
        findRefusal = () => typeRefusal(store, order, selection, limits);
      return [
        { ...others, start: layout.mode.fromWire(branch.range.start), end: layout.mode.fromWire(branch.range.end) },
      ];
    },
    {
      isOfProgram: true,
      findRefusal: async () => (await findDeletion()) ?? findRefusal(),
      // The deletions of a drop are still reported. What follows them belongs to another collection.
      findObjection: ({ timestamp, type }) => (type === "put" ? findDeletion(timestamp) : undefined),
    },
  );
}
