/**
 * Finds the add that a commit across Regions puts last. Clients that disagree wait for each other's locks, so a key
 * must be clearly the hottest, and a client whose own counts do not show one asks the stores, which hear from all.
 */
import { addCountsOf, DIRECT, packRead } from "../../../rpc/link/index.js";
import { ASYNC_COMMIT_KEYS_MAX } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { directRoute, type StorePart, shareOf, storeParts } from "../direct/routes.js";

/** A key is clearly hotter than another if it has twice its count, and so many more. */
const LEAD = 8;

/** Returns the index of the key that is clearly hotter than all keys in other Regions, if there is one. */
export async function hottestOf(
  keys: readonly Uint8Array[],
  context: TxnClientContext,
  op: Backoffer,
): Promise<number | undefined> {
  const leaderBy = (counts: readonly number[] | undefined): number | undefined => {
    if (counts === undefined) return undefined;
    const most = counts.reduce((a, b) => Math.max(a, b));
    const top = counts.indexOf(most);
    const isBeside = (i: number) => directRoute(context, [keys[top], keys[i]] as Uint8Array[]) !== undefined;
    return counts.every((count, i) => most >= 2 * count + LEAD || isBeside(i)) ? top : undefined;
  };
  return leaderBy(context.addCounts.note(keys)) ?? leaderBy(await countsOfStores(keys, context, op));
}

/** Returns undefined unless every store responds. */
async function countsOfStores(
  keys: readonly Uint8Array[],
  context: TxnClientContext,
  op: Backoffer,
): Promise<number[] | undefined> {
  const parts = keys.length > ASYNC_COMMIT_KEYS_MAX ? undefined : storeParts(context, keys);
  const counts: number[] = [];
  const ask = async (part: StorePart): Promise<boolean> => {
    const [{ items, route }, share] = [part, shareOf(part, keys)];
    const request = packRead({ context: route.context, ts: undefined, keys: share });
    const reply = await context.parts.sender.sendDirect(route, DIRECT.countAdds, request, share[0] as Uint8Array, op);
    const found = reply.ok ? addCountsOf(reply.value) : undefined;
    for (const [i, item] of items.entries()) counts[item] = found?.[i] ?? 0;
    return found !== undefined;
  };
  return parts && (await Promise.all(parts.map(ask))).every(Boolean) ? counts : undefined;
}
