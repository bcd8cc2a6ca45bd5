/** Puts together what the stores know, and writes it as the directory of a PD. */

import { NANOS_PER_MS, SNAPSHOTS_ADVICE, ToolError } from "../../base/index.js";
import { printWireKey, tsPhysical, wireKeyOf } from "../../format/codec/index.js";
import { metapb } from "../../format/pb/index.js";
import { highestIdOf, mergeMarks, NO_MARKS, NO_MEMORY, type Region } from "../../format/region/index.js";
import { type MoreRecords, type PdPlace, type Predecessor, prepareNewPd } from "../../node/restore/index.js";
import {
  BasicCluster,
  NODE_STATE,
  regionFromMeta,
  STORE_STATE,
  type StoreDescriptor,
  storeFromPb,
} from "../../pd/core/index.js";
import { REVISION_LEAP, TIMESTAMP_LEAP_MS } from "../../pd/id/index.js";
import { PD_DEFAULTS } from "../../pd/index.js";
import {
  clusterChange,
  EtcdStore,
  gcStateChanges,
  keepsRawHistoryChange,
  loadGcState,
  rawLostTsChange,
  regionChange,
  storeChange,
} from "../../pd/storage/index.js";
import { gapsBetween } from "../../store/raftstore/index.js";
import type { Row } from "../ctl/output.js";
import type { StoreFacts } from "./facts.js";

/** The lost PD has given out ids that no store has heard of, least of all one of an older version. */
const IDS_AHEAD = 100_000_000;

/** Returns the regions without those that a newer one has replaced. */
function newestRegions(stores: readonly StoreFacts[]): Region[] {
  const cluster = new BasicCluster();
  const all = stores.flatMap(({ regions }) => regions);
  for (const region of all) cluster.putRegion(regionFromMeta(region));
  return [...new Set(all.map(({ id }) => id))].flatMap((id) => cluster.getRegion(id)?.meta ?? []);
}

/** A store that is left out might know newer regions, ids and timestamps than all others. */
function checkStores(stores: readonly StoreFacts[], regions: readonly Region[], lost: readonly number[]): void {
  if (new Set(stores.map(({ clusterId }) => clusterId)).size > 1) {
    const each = stores.map(({ clusterId, storeId }) => `store ${storeId} to ${clusterId}`);
    throw new ToolError(`the stores belong to different clusters: ${each.join(", ")}`);
  }
  const named = [...stores.map(({ storeId }) => storeId), ...lost];
  const twice = named.find((id, at) => named.indexOf(id) !== at);
  if (twice !== undefined) throw new ToolError(`store ${twice} is specified twice`);
  const holders = new Set(regions.flatMap(({ peers }) => peers.map(({ storeId }) => storeId)));
  const missing = [...holders].filter((id) => !named.includes(id));
  if (missing.length > 0) {
    throw new ToolError(
      `store ${missing.join(", ")} holds replicas too: specify it, or ` +
        `declare it lost with --lost; ${SNAPSHOTS_ADVICE}`,
    );
  }
  const [gap] = gapsBetween(regions);
  if (gap !== undefined && lost.length === 0) {
    throw new ToolError(
      `no store holds the key "${printWireKey(wireKeyOf(gap.startKey))}": specify ` +
        "all stores, or declare the missing ones with --lost",
    );
  }
}

/** A record without an address: PD asks such a store to register again. */
function storeRecord(id: number, isLost: boolean, nowMs: number): StoreDescriptor {
  const blank = storeFromPb(new metapb.Store({ id }));
  if (isLost)
    return {
      ...blank,
      state: STORE_STATE.offline,
      nodeState: NODE_STATE.removing,
      physicallyDestroyed: true,
    };
  return { ...blank, nodeState: NODE_STATE.serving, lastHeartbeat: BigInt(nowMs) * NANOS_PER_MS };
}

/** A removed store must not come back: its replicas have been replaced. */
function tombstoneRecord(id: number): StoreDescriptor {
  const blank = storeFromPb(new metapb.Store({ id }));
  return { ...blank, state: STORE_STATE.tombstone, nodeState: NODE_STATE.removed };
}

/** Returns what was written. Throws ToolError, before it writes, if the stores do not fit together. */
export function rebuildPd(
  place: PdPlace,
  stores: readonly StoreFacts[],
  lost: readonly number[],
  nowMs: number,
): Promise<Row> {
  return rebuildWith((...data) => prepareNewPd(place, ...data), stores, lost, nowMs);
}

/** As `rebuildPd`, with `write` in place of the directory. */
export async function rebuildWith(
  write: (predecessor: Predecessor, moreRecords: MoreRecords) => Promise<void>,
  stores: readonly StoreFacts[],
  lost: readonly number[],
  nowMs: number,
): Promise<Row> {
  const regions = newestRegions(stores);
  checkStores(stores, regions, lost);
  const { clusterId } = stores[0] as StoreFacts;
  const highest = (name: string): bigint =>
    stores.map(({ properties }) => BigInt(properties[name] ?? 0)).reduce((a, b) => (a > b ? a : b));
  const memories = stores.map(({ memory }) => memory ?? NO_MEMORY);
  const marks = memories.reduce((all, memory) => mergeMarks(all, memory.marks), NO_MARKS);
  const collected = highest("gc.safe_point");
  const safePoint = collected > marks.gcSafePoint ? collected : marks.gcSafePoint;
  const storeIds = [...stores.map(({ storeId }) => storeId), ...lost];
  const ids = [
    ...storeIds,
    marks.idEnd,
    ...memories.map(({ highestId }) => highestId),
    ...stores.flatMap((store) => store.regions.map(highestIdOf)),
  ];
  const lastId = ids.reduce((a, b) => Math.max(a, b)) + IDS_AHEAD;
  const usedMs = [highest("mvcc.max_ts"), safePoint].map((ts) => Number(tsPhysical(ts)));
  const untilMs = Math.max(nowMs, marks.timestampMs, ...usedMs) + TIMESTAMP_LEAP_MS;
  const keepsRawHistory = memories.some((memory) => memory.keepsRawHistory);
  const rawLostTs = memories.reduce((max, { rawLostTs: ts = 0n }) => (ts > max ? ts : max), 0n);
  await write({ clusterId, lastId, untilMs }, (kv) => {
    const gc = loadGcState(kv, clusterId);
    return [
      clusterChange({ id: clusterId, maxPeerCount: PD_DEFAULTS.schedule.maxReplicas }),
      ...gcStateChanges(clusterId, gc, { ...gc, gcSafePoint: safePoint, txnSafePoint: safePoint }),
      ...(keepsRawHistory ? [keepsRawHistoryChange(clusterId)] : []),
      rawLostTsChange(clusterId, rawLostTs),
      ...new EtcdStore(kv).skipTo(marks.etcdRevision + REVISION_LEAP),
      ...storeIds.map((id) => storeChange(clusterId, storeRecord(id, lost.includes(id), nowMs))),
      ...marks.removedStoreIds
        .filter((id) => !storeIds.includes(id))
        .map((id) => storeChange(clusterId, tombstoneRecord(id))),
      ...regions.map((region) => regionChange(clusterId, region)),
    ];
  });
  return {
    cluster_id: `${clusterId}`,
    stores: stores.length,
    regions: regions.length,
    ids_from: lastId + 1,
    timestamps_from: new Date(untilMs).toISOString(),
  };
}
