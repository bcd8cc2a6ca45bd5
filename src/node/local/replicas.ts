/** Judges whether every Region of a local cluster has its leader and its voters. PURE. */

import { gapsBetween, hasMajority, PEER_ROLE } from "../../format/region/index.js";
import type { LocatedRegion } from "../../pd_client/index.js";

/** What is missing. A change of `text` is progress. */
export interface Lack {
  readonly text: string;
  /** Whether it cannot be fixed by the stores that run. */
  readonly isFinal: boolean;
}

function lackOf(region: LocatedRegion, running: ReadonlySet<number>, wanted: number): string | undefined {
  const { downPeerIds, leader, peers, pendingPeerIds } = region;
  if (leader === undefined) return "has no leader";
  const here = peers.filter(({ storeId }) => running.has(storeId));
  // A learner has no vote, and a voter that lacks the data cannot stand in for another.
  const voters = here.filter(
    ({ id, role }) => role === PEER_ROLE.voter && !pendingPeerIds.includes(id) && !downPeerIds.includes(id),
  );
  if (voters.length >= wanted) return undefined;
  const coming = here.length - voters.length;
  return `has ${voters.length} of ${wanted} voters${coming > 0 ? `, and ${coming} being added` : ""}`;
}

/** Names a Region that has no majority on the `running` stores, and adds `advice`; undefined if all have one. */
export function majorityLack(
  regions: readonly LocatedRegion[],
  running: ReadonlySet<number>,
  advice: string,
): string | undefined {
  const lost = regions.find((region) => !hasMajority(region, running));
  if (lost === undefined) return undefined;
  const absent = lost.peers
    .filter(({ role, storeId }) => role !== PEER_ROLE.learner && !running.has(storeId))
    .map(({ storeId }) => storeId);
  return (
    `keys cannot be read: Region ${lost.id} has no majority without the stores with the ids ` +
    `${absent.join(", ")}; ${advice}`
  );
}

/**
 * Returns what keeps `regions`, all that PD knows in key order, from having a leader and `wanted`
 * voters on the `running` stores; undefined if nothing does.
 */
export function replicaLack(
  regions: readonly LocatedRegion[],
  running: ReadonlySet<number>,
  wanted: number,
): Lack | undefined {
  const text = majorityLack(regions, running, "start with as many --stores as the directory has");
  if (text !== undefined) return { text, isFinal: true };
  if (gapsBetween(regions).length > 0) {
    return { text: "PD does not know the Region of every key", isFinal: false };
  }
  const lacks = regions.flatMap((region) => {
    const lack = lackOf(region, running, wanted);
    return lack === undefined ? [] : [`Region ${region.id} ${lack}`];
  });
  if (lacks.length === 0) return undefined;
  const others = lacks.length > 1 ? `; ${lacks.length} Regions are incomplete` : "";
  return { text: `${lacks[0]}${others}`, isFinal: false };
}
