/**
 * Messages between stores: raft_serverpb.RaftMessage as a value. Numbers are below 2^53, which is
 * checked when they are decoded. Bytes: codec.ts.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import type { PeerInfo, Region, RegionEpoch } from "../../../format/region/index.js";
import type { Message } from "../../raft/index.js";

/** Messages between peers that are not part of Raft. */
export const EXTRA_MESSAGE = {
  None: "none",
  /** "Am I still a member?", from a peer that has had no leader for a long time. */
  CheckStalePeer: "checkStalePeer",
  /** The answer: the region as the answering store knows it. */
  CheckStalePeerResponse: "checkStalePeerResponse",
  /** "The merge that we have prepared cannot happen", to the leader of the source. */
  WantRollbackMerge: "wantRollbackMerge",
  /** "Nothing happens after this index: sleep", from the leader. */
  HibernateRequest: "hibernateRequest",
  /** "I sleep at this index", or with index 0: "I am awake". */
  HibernateResponse: "hibernateResponse",
  /** From store to store (liveness/beat.ts); the region of the message does not matter. */
  Beat: "beat",
} as const;
/** The raft_serverpb.ExtraMessageType of each supported kind. */
export const EXTRA_WIRE = {
  wantRollbackMerge: 1,
  checkStalePeer: 2,
  checkStalePeerResponse: 3,
  hibernateRequest: 4,
  hibernateResponse: 5,
  beat: 7,
} as const;
export type ExtraMessageKind = (typeof EXTRA_MESSAGE)[keyof typeof EXTRA_MESSAGE];

export interface RaftMessage {
  readonly regionId: number;
  readonly fromPeer: PeerInfo;
  readonly toPeer: PeerInfo;
  /** The sender's epoch of the region. */
  readonly epoch: RegionEpoch;
  /** undefined for a tombstone or an extra message. */
  readonly message: Message | undefined;
  /** "Your peer was removed": it destroys itself if its epoch is older than `epoch`. */
  readonly isTombstone: boolean;
  /**
   * The sender's range, `[startKey, endKey)`: set in messages that may create a peer (votes and
   * heartbeats with commit 0), else empty. Region keys, without the data prefix.
   */
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly extra: ExtraMessageKind;
  /** CheckStalePeerResponse: the region as the answering store knows it. */
  readonly checkRegion: Region | undefined;
  /** "Your region was merged into this one", as the target was just before. */
  readonly mergeTarget?: Region;
  /** WantRollbackMerge: index of the PrepareMerge. Hibernation: last index of the log. */
  readonly extraIndex?: number;
  /** The content of a beat. */
  readonly extraCtx?: Uint8Array;
}

/** Returns a message without content; the caller adds that. `epoch` may be the region itself. */
export function emptyMessage(route: Pick<RaftMessage, "regionId" | "fromPeer" | "toPeer" | "epoch">): RaftMessage {
  return {
    regionId: route.regionId,
    fromPeer: route.fromPeer,
    toPeer: route.toPeer,
    epoch: { confVer: route.epoch.confVer, version: route.epoch.version },
    message: undefined,
    isTombstone: false,
    startKey: EMPTY_BYTES,
    endKey: EMPTY_BYTES,
    extra: EXTRA_MESSAGE.None,
    checkRegion: undefined,
  };
}
