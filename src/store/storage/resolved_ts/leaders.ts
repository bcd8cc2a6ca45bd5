/** Resolved timestamps between stores, and what the replicas here may answer. */
import type { KeyRange } from "../../../base/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import type { ReadProgress, ReadState } from "./progress.js";

/** What a leader sends to the stores of its followers. */
export interface LeaderInfo {
  readonly regionId: number;
  readonly peerId: number;
  readonly term: bigint;
  readonly confVer: number;
  readonly version: number;
  readonly readState: ReadState;
}

export interface CheckLeaderPort {
  /** Does not wait for an answer: the next round replaces what was lost. */
  send(storeId: number, regions: readonly LeaderInfo[]): void;
  /** Resolves with the regions whose replica there follows that leader; none without an answer. */
  ask(storeId: number, regions: readonly LeaderInfo[]): Promise<readonly number[]>;
  /** Resolves with RegionRouter.viewStamp of that store; undefined without an answer. */
  viewStampOf(storeId: number): Promise<bigint | undefined>;
  /** As `send`, for a list of sleepers.ts. */
  sendSleepers?(storeId: number, list: Uint8Array, safeTs: bigint): void;
  /** Tells a store that this one has destroyed encoded keys. Resolves with whether it has answered. */
  tellDestroyed?(storeId: number, keys: KeyRange): Promise<boolean>;
}

/** The port of a store that reaches no other. */
export const NO_STORES: CheckLeaderPort = {
  send: () => {},
  ask: async () => [],
  viewStampOf: async () => undefined,
};

/** The read state of a mere question. */
export const NO_PROMISE: ReadState = { appliedIndex: 0, safeTs: 0n };

/** Returns the term and epoch of a replica here, with `peerId` as the leader. */
export function leaderInfoOf({ region, term }: ReadDelegate, peerId: number, readState: ReadState): LeaderInfo {
  const { id: regionId, confVer, version } = region;
  return { regionId, peerId, term, confVer, version, readState };
}

/** What the leaders here have to say to each other store. */
export class LeaderInfos {
  readonly byStore = new Map<number, LeaderInfo[]>();

  add(leader: ReadDelegate, readState: ReadState): void {
    const { region, self } = leader;
    const info = leaderInfoOf(leader, self.id, readState);
    for (const { storeId } of region.peers) {
      if (storeId === self.storeId) continue;
      const infos = this.byStore.get(storeId);
      if (infos === undefined) this.byStore.set(storeId, [info]);
      else infos.push(info);
    }
  }
}

/**
 * Takes the read states of regions that have a replica here. Returns the ids of those whose leader,
 * term and epoch are the same on this store. The states of the others are valid as well: a replica
 * that has applied as far as the state requires knows at least that epoch.
 */
export function takeLeaders(
  regions: readonly LeaderInfo[],
  progress: ReadProgress,
  router: Pick<RegionRouter, "delegate">,
): number[] {
  const known: number[] = [];
  for (const { regionId, peerId, term, confVer, version, readState } of regions) {
    const peer = router.delegate(regionId);
    if (peer === undefined) continue;
    progress.advance(peer.regionId, readState);
    const { region, leader } = peer;
    const isSame = region.version === version && region.confVer === confVer;
    if (isSame && leader?.id === peerId && peer.term === term) known.push(regionId);
  }
  return known;
}

/**
 * Returns the timestamp up to which all replicas here that touch `[startKey, endKey)` may answer;
 * 0n when one of them may not, or none does. Keys are encoded, empty endKey = +inf.
 */
export function safeTsOfRange(
  startKey: Uint8Array,
  endKey: Uint8Array,
  progress: ReadProgress,
  router: Pick<RegionRouter, "delegates">,
): bigint {
  let least: bigint | undefined;
  for (const peer of router.delegates()) {
    const { region } = peer;
    const before = startKey.length > 0 && region.endKey.length > 0 && Buffer.compare(region.endKey, startKey) <= 0;
    const after = endKey.length > 0 && Buffer.compare(endKey, region.startKey) <= 0;
    if (before || after) continue;
    const safeTs = peer.dataReady ? progress.safeTs(peer) : 0n;
    if (least === undefined || safeTs < least) least = safeTs;
  }
  return least ?? 0n;
}
