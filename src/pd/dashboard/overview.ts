/** The cluster at a glance: PD's view of it, and whether each store answers now. */
import { VERSION } from "../../base/index.js";
import { ownCommand } from "../../base/os/index.js";
import type { PdView, RegionInfo } from "../index.js";
import { type Liveness, unavailableOf } from "./availability.js";
import { survey } from "./stores.js";
import type { OverviewJson } from "./web/types.js";

/** Returns whether only replicas on lost stores have a problem. The notice of those stores says enough. */
function isOfLostStores(problem: string, { downPeers, pendingPeers }: RegionInfo, { live }: Liveness): boolean {
  const peers = { "down-peer": downPeers.map(({ peer }) => peer), "pending-peer": pendingPeers }[problem];
  return peers?.every(({ storeId }) => !live.has(storeId)) === true;
}

function regionCounts(view: PdView, liveness: Liveness): OverviewJson["regions"] {
  const regions = view.regions();
  const problems: Record<string, number> = {};
  let sizeMiB = 0;
  for (const region of regions) {
    sizeMiB += Number(region.stats.approximateSizeMiB);
    for (const name of view.problemsOf(region))
      if (!isOfLostStores(name, region, liveness)) problems[name] = (problems[name] ?? 0) + 1;
  }
  const unavailable = unavailableOf(regions, liveness);
  const leaderless = unavailable?.regions ?? 0;
  return {
    count: regions.length,
    leaderless,
    sizeMiB,
    problems,
    ...(unavailable && { unavailable }),
  };
}

export async function overview(
  view: PdView,
  own: { readonly nowMs: () => number; readonly startedMs: number; readonly keyBrowser: boolean },
): Promise<OverviewJson> {
  const { liveness, stores } = await survey(view);
  const { clientUrls, name } = view.member();
  return {
    atMs: own.nowMs(),
    version: VERSION,
    command: ownCommand(),
    clusterId: view.clusterId,
    pd: { name, urls: clientUrls, startedMs: own.startedMs },
    gcSafePoint: view.gcSafePoint,
    stores,
    regions: regionCounts(view, liveness),
    ...view.holds(),
    keyBrowser: own.keyBrowser,
  };
}
