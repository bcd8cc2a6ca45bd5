/**
 * Which keys can be read at this moment. PD only knows what leaders have told it, and a Region that has
 * lost its majority has nobody left to tell; so this goes by what the stores answer. PURE.
 */
import { equalBytes, toHex } from "../../base/index.js";
import { wireKeyOf } from "../../format/codec/index.js";
import { hasMajority } from "../../format/region/index.js";
import type { RegionInfo } from "../index.js";
import type { Outage, UnavailableJson } from "./web/types.js";

/** Ranges of keys that are named; all are counted. */
const RANGES_MAX = 8;

/** What the stores have just said. */
export interface Liveness {
  /** Ids of the stores that run. */
  readonly live: Pick<ReadonlySet<number>, "has">;
  /** By store: the Regions whose replica there knows no leader. */
  readonly leaderless: ReadonlyMap<number, ReadonlySet<number>>;
}

/** Returns why the keys of a Region cannot be read; undefined if they can. */
export function outageOf({ leader, meta }: RegionInfo, { leaderless, live }: Liveness): Outage | undefined {
  if (!hasMajority(meta, live)) return "no-majority";
  if (leader === undefined || !live.has(leader.storeId)) return "no-leader";
  // A leader that is cut off from the other stores steps down, and PD does not hear of it.
  return leaderless.get(leader.storeId)?.has(meta.id) ? "no-leader" : undefined;
}

/** Returns the keys that cannot be read, with neighbouring Regions joined; undefined if there are none. */
export function unavailableOf(regions: readonly RegionInfo[], liveness: Liveness): UnavailableJson | undefined {
  const ranges: { start: Uint8Array; end: Uint8Array }[] = [];
  const stores = new Set<number>();
  let [count, withoutMajority] = [0, 0];
  for (const region of regions) {
    const outage = outageOf(region, liveness);
    if (outage === undefined) continue;
    const { endKey, peers, startKey } = region.meta;
    count++;
    if (outage === "no-majority") {
      withoutMajority++;
      for (const { storeId } of peers) if (!liveness.live.has(storeId)) stores.add(storeId);
    }
    const last = ranges.at(-1);
    if (last !== undefined && equalBytes(last.end, startKey)) last.end = endKey;
    else ranges.push({ start: startKey, end: endKey });
  }
  if (count === 0) return undefined;
  return {
    regions: count,
    withoutMajority,
    stores: [...stores].sort((a, b) => a - b),
    rangesTotal: ranges.length,
    ranges: ranges
      .slice(0, RANGES_MAX)
      .map(({ end, start }) => ({ start: toHex(wireKeyOf(start)), end: toHex(wireKeyOf(end)) })),
  };
}
