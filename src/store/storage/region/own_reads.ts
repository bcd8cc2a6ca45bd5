/** Reads that a store sends to its own leaders. They read no data, so they go on during a flashback. */
import { ok } from "../../../base/index.js";
import type { ReadDelegate, RegionRouter, RequestHeader } from "../../raftstore/index.js";
import type { KvEngine } from "./kv_engine.js";

/** Returns a header that a peer accepts as it is. */
export function ownHeader({ region, self }: ReadDelegate): RequestHeader {
  const { id, confVer, version } = region;
  const { id: peerId, storeId } = self;
  return { regionId: id, confVer, version, peerId, storeId, term: 0n, inFlashback: true };
}

/** Resolves with whether a peer may serve reads as the leader, in its present term and epoch. */
export async function isStillLeader(kv: Pick<KvEngine, "readAsLeader">, peer: ReadDelegate): Promise<boolean> {
  return (await kv.readAsLeader(ownHeader(peer), () => ok(undefined))).ok;
}

/** Any read wakes a leader. Its answer is of no interest. */
export function wakeLeader(router: Pick<RegionRouter, "send">, peer: ReadDelegate): void {
  if (!peer.isLeader || !peer.isHibernating) return;
  const command = { header: ownHeader(peer), replicaRead: false, done: (): void => {} };
  router.send(peer.regionId, { kind: "read", command });
}
