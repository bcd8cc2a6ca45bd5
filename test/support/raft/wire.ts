/**
 * Raft messages and frames by protobufjs: the specification of raftstore/wire/codec.ts, and what
 * it is measured against.
 *
 * A CheckStalePeerResponse carries its region in the fields that TiKV uses: epoch and range of the
 * message, peers in check_peers.
 */
import { EMPTY_BYTES } from "../../../src/base/index.js";
import {
  eraftpb,
  fromBigInt,
  type metapb,
  type raft_serverpb,
  tikvpb,
  toSafeNumber,
  type Wire64,
} from "../../../src/format/pb/index.js";
import {
  PEER_ROLE,
  type PeerInfo,
  type PeerRole,
  type Region,
  regionFromPb,
  regionToPb,
} from "../../../src/format/region/index.js";
import {
  entryFromWire,
  entryToWire,
  type Message,
  MessageType,
  snapshotFromWire,
  snapshotToWire,
} from "../../../src/store/raft/index.js";
import type { DecodedFrame, RaftMessage } from "../../../src/store/raftstore/index.js";

/** raft_serverpb.ExtraMessageType of the kinds that are spoken. */
const EXTRA_TYPES = {
  wantRollbackMerge: 1,
  checkStalePeer: 2,
  checkStalePeerResponse: 3,
  hibernateRequest: 4,
  hibernateResponse: 5,
  beat: 7,
} as const;

const ROLE_MAX = PEER_ROLE.demotingVoter;

function wire(value: number): ReturnType<typeof fromBigInt> {
  return fromBigInt(BigInt(value));
}

/** Returns a number, or -1 for one that a RaftMessage cannot hold. */
function num(value: Wire64 | null | undefined): number {
  const number = toSafeNumber(value ?? 0);
  return number === undefined || number < 0 ? -1 : number;
}

/** Returns the message as a wire object; bytes are shared. */
export function messageToWire(message: Message): eraftpb.IMessage {
  return {
    msgType: message.type,
    to: wire(message.to),
    from: wire(message.from),
    term: wire(message.term),
    logTerm: wire(message.logTerm),
    index: wire(message.index),
    entries: message.entries.map(entryToWire),
    commit: wire(message.commit),
    ...(message.snapshot === null ? {} : { snapshot: snapshotToWire(message.snapshot) }),
    reject: message.reject,
    rejectHint: wire(message.rejectHint),
    context: message.context,
  };
}

/** Returns a decoded message; undefined if a number is too large or an enum value unknown. */
export function messageFromWire(message: eraftpb.Message): Message | undefined {
  const type = Object.values(MessageType).find((known) => known === message.msgType);
  const numbers = {
    to: num(message.to),
    from: num(message.from),
    term: num(message.term),
    logTerm: num(message.logTerm),
    index: num(message.index),
    commit: num(message.commit),
    rejectHint: num(message.rejectHint),
  };
  const entries = message.entries.flatMap((entry) => entryFromWire(eraftpb.Entry.create(entry)) ?? []);
  const snapshot = message.snapshot ? snapshotFromWire(eraftpb.Snapshot.create(message.snapshot)) : null;
  if (type === undefined || snapshot === undefined) return undefined;
  if (entries.length < message.entries.length || Object.values(numbers).includes(-1)) return undefined;
  return { type, ...numbers, entries, snapshot, reject: message.reject, context: message.context };
}

function peerToWire(peer: PeerInfo): metapb.IPeer {
  return { id: wire(peer.id), storeId: wire(peer.storeId), role: peer.role };
}

function extraToWire({ checkRegion, extra, extraIndex }: RaftMessage): raft_serverpb.IExtraMessage | undefined {
  if (extra === "none") return undefined;
  const checkPeers = checkRegion?.peers.map(({ id, storeId, role }) => ({ id, storeId, role }));
  return {
    type: EXTRA_TYPES[extra],
    ...(checkPeers === undefined ? {} : { checkPeers }),
    ...(extraIndex === undefined ? {} : { index: wire(extraIndex) }),
  };
}

/** Returns the message as a wire object; bytes are shared. */
export function raftMessageToWire(message: RaftMessage): raft_serverpb.IRaftMessage {
  const extraMsg = extraToWire(message);
  const { confVer, version } = message.checkRegion ?? message.epoch;
  const { startKey, endKey } = message.checkRegion ?? message;
  return {
    regionId: wire(message.regionId),
    fromPeer: peerToWire(message.fromPeer),
    toPeer: peerToWire(message.toPeer),
    regionEpoch: { confVer, version },
    isTombstone: message.isTombstone,
    startKey,
    endKey,
    ...(message.message === undefined ? {} : { message: messageToWire(message.message) }),
    ...(extraMsg === undefined ? {} : { extraMsg }),
    ...(message.extraCtx === undefined ? {} : { extraCtx: message.extraCtx }),
    ...(message.mergeTarget === undefined ? {} : { mergeTarget: regionToPb(message.mergeTarget) }),
  };
}

function peerFromWire(peer: metapb.IPeer | null | undefined): PeerInfo | undefined {
  const id = num(peer?.id);
  const storeId = num(peer?.storeId);
  const role = peer?.role ?? 0;
  if (id <= 0 || storeId <= 0 || role < 0 || role > ROLE_MAX) return undefined;
  return { id, storeId, role: role as PeerRole };
}

/** Returns the peers that a response names; undefined if there are none, or one cannot be held. */
function checkPeersOf({ checkPeers }: raft_serverpb.IExtraMessage): PeerInfo[] | undefined {
  const peers = (checkPeers ?? []).map(peerFromWire).filter((peer) => peer !== undefined);
  return peers.length === 0 || peers.length < (checkPeers ?? []).length ? undefined : peers;
}

function regionFromWire({ regionId, epoch, startKey, endKey }: RaftMessage, peers: readonly PeerInfo[]): Region {
  return {
    id: regionId,
    startKey,
    endKey,
    confVer: epoch.confVer,
    version: epoch.version,
    peers,
  };
}

/**
 * Returns a decoded message; undefined when it lacks region, peers or epoch, when a number is above
 * 2^53 - 1, or when it says nothing, or what is not spoken. Bytes are shared.
 */
function raftMessageFromWire(message: raft_serverpb.IRaftMessage): RaftMessage | undefined {
  const { regionEpoch, extraMsg, isTombstone } = message;
  const fromPeer = peerFromWire(message.fromPeer);
  const toPeer = peerFromWire(message.toPeer);
  const regionId = num(message.regionId);
  const epoch = { confVer: num(regionEpoch?.confVer), version: num(regionEpoch?.version) };
  if (fromPeer === undefined || toPeer === undefined || regionId <= 0) return undefined;
  if (!regionEpoch || epoch.confVer < 0 || epoch.version < 0) return undefined;
  const inner = message.message ? messageFromWire(eraftpb.Message.create(message.message)) : undefined;
  if (message.message && inner === undefined) return undefined;
  const plain: RaftMessage = {
    regionId,
    fromPeer,
    toPeer,
    epoch,
    message: inner,
    isTombstone: isTombstone ?? false,
    startKey: message.startKey ?? EMPTY_BYTES,
    endKey: message.endKey ?? EMPTY_BYTES,
    extra: "none",
    checkRegion: undefined,
  };
  const mergeTarget = targetOf(message);
  if (mergeTarget === "refused") return undefined;
  const target = mergeTarget === undefined ? {} : { mergeTarget };
  if (!extraMsg) {
    const isEmpty = inner === undefined && !isTombstone && mergeTarget === undefined;
    return isEmpty ? undefined : { ...plain, ...target };
  }
  if (extraMsg.type === EXTRA_TYPES.beat) return { ...plain, extra: "beat", extraCtx: message.extraCtx ?? EMPTY_BYTES };
  for (const extra of ["wantRollbackMerge", "hibernateRequest", "hibernateResponse"] as const) {
    if (extraMsg.type !== EXTRA_TYPES[extra]) continue;
    const extraIndex = num(extraMsg.index);
    if (extraIndex < 0) return undefined;
    return { ...plain, extra, ...(mergeTarget ? target : { extraIndex }) };
  }
  if (extraMsg.type === EXTRA_TYPES.checkStalePeer) {
    return { ...plain, extra: "checkStalePeer", ...target };
  }
  if (extraMsg.type !== EXTRA_TYPES.checkStalePeerResponse) return undefined;
  const peers = checkPeersOf(extraMsg);
  if (peers === undefined) return undefined;
  const checkRegion = regionFromWire(plain, peers);
  return { ...plain, extra: "checkStalePeerResponse", checkRegion, ...target };
}

function targetOf({ mergeTarget }: raft_serverpb.IRaftMessage): Region | "refused" | undefined {
  try {
    return mergeTarget ? regionFromPb(mergeTarget) : undefined;
  } catch {
    return "refused";
  }
}

/** Decodes a copy, because protobufjs hands out views and entries outlive what they came in. */
function decoded<T>(type: { decode(bytes: Uint8Array): T }, bytes: Uint8Array): T | undefined {
  try {
    return type.decode(new Uint8Array(bytes));
  } catch {
    return undefined;
  }
}

/** Returns the messages of a tikvpb.BatchRaftMessage; their bytes are copies. */
export function decodeFramePlain(frame: Uint8Array): DecodedFrame {
  const batch = decoded(tikvpb.BatchRaftMessage, frame);
  if (batch === undefined) return "malformed";
  return batch.msgs.map((message) => raftMessageFromWire(message) ?? "refused");
}
