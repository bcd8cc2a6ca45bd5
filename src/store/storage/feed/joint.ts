/** Decides whether the subscriptions of a watch can share their resolved timestamps. */
import { hullOf } from "../../../base/index.js";
import { LeaderSet } from "../resolved_ts/leader_set.js";
import type { TsResolver } from "../resolved_ts/resolver.js";
import type { FeedGroup, Joint } from "./state.js";

/** Returns undefined unless there are several, all are live and of one kind, and their client understands it. */
export function jointOf({ feeds, kinds, resolution }: FeedGroup, resolver: TsResolver): Joint | undefined {
  if (feeds.size < 2 || kinds.size > 1) return undefined;
  const all = [...feeds.values()];
  const subscriptions = all.map(({ subscription }) => subscription);
  if (!subscriptions.every(({ request, state }) => state === "live" && request.resolvesJointly)) return undefined;
  return {
    resolution,
    request: { isRaw: kinds.has("raw") },
    mindsGaps: subscriptions.some(({ mindsGaps }) => mindsGaps),
    keys: subscriptions.map(({ keys }) => keys).reduce(hullOf),
    leaders: new LeaderSet(
      all.map(({ region }) => region.peer),
      resolver,
    ),
    question: undefined,
  };
}
