/** Drops an index; states.ts has the steps. */
import { nextKey } from "../../../base/index.js";
import type { WireRange } from "../../key_mode.js";
import type { OperationOptions } from "../../types.js";
import { indexIn } from "../definition.js";
import { SECTION } from "../layout.js";
import type { CollectionStore } from "../store.js";
import { PageRounds } from "./rounds.js";
import { PAGE, setState } from "./states.js";
import { type PassStep, runStep } from "./steps.js";

/**
 * Completes the drop of an index, if one has begun. Nobody writes its entries, so one pass at one revision finds them
 * all. No answer depends on that, because a build looks for leftovers first.
 */
export async function finishDrop(store: CollectionStore, name: string, options: OperationOptions): Promise<void> {
  const all = store.layout.rangeOf([SECTION.index, name]);
  const rounds = new PageRounds(store, options, PAGE, true);
  let done: { readonly revision: number; readonly left: WireRange | undefined } | undefined;
  const step = async ({ writer }: PassStep): Promise<{ revision: number; left: WireRange } | undefined> => {
    const definition = await writer.load([]);
    const [index, { revision }] = [indexIn(definition, name), definition];
    if (index?.state !== "dropping") return undefined;
    const left = done?.revision === revision ? done.left : all;
    if (left === undefined) await setState(writer, definition, index);
    return left && { revision, left };
  };
  for (let next = await runStep(store, options, step); next; next = await runStep(store, options, step)) {
    const { left, revision } = next;
    const { after } = await rounds.next(left, async (writer, found) => {
      if (indexIn(await writer.load([]), name)?.state === "dropping")
        await writer.writeKeys(found.map(({ key }) => ({ key })));
    });
    done = { revision, left: after && { ...all, start: nextKey(after) } };
  }
}

/** Returns whether the index existed. */
export async function dropIndex(store: CollectionStore, name: string, options: OperationOptions): Promise<boolean> {
  store.host.transactions.checkWritable();
  const existed = await runStep(store, options, async ({ writer }) => {
    const definition = await writer.load([]);
    const index = indexIn(definition, name);
    if (index !== undefined && index.state !== "dropping") await setState(writer, definition, index, "dropping");
    return index !== undefined;
  });
  await finishDrop(store, name, options);
  return existed;
}
