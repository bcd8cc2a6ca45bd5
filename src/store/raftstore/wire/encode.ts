/**
 * Encodes RaftMessage as raft_serverpb.RaftMessage: computes the size, then writes all fields in
 * one pass. Hot path: thousands of small messages a second, which cost less to encode than to copy
 * to a kernel and back. Only their entries come from a kernel (entries.ts). Entry point: codec.ts.
 */
import { EMPTY_BYTES, varintSize } from "../../../base/index.js";
import {
  bytesSize,
  eraftpb,
  fieldSize,
  fromBigInt,
  metapb,
  raft_serverpb,
  type WireWriter,
} from "../../../format/pb/index.js";
import { type PeerInfo, type RegionEpoch, regionToPb } from "../../../format/region/index.js";
import { type Entry, type Message, type Snapshot, snapshotToWire } from "../../raft/index.js";
import { entrySize, writeEntry } from "./entries.js";
import { EXTRA_MESSAGE, EXTRA_WIRE, type RaftMessage } from "./message.js";

/**
 * Returns a message in the form that TiKV sends: if it describes a region, its epoch and range are
 * that region's.
 */
function regionOf(message: RaftMessage): RaftMessage {
  const region = message.checkRegion;
  if (region === undefined) return message;
  const epoch = { confVer: region.confVer, version: region.version };
  return { ...message, epoch, startKey: region.startKey, endKey: region.endKey };
}

/**
 * Returns the bytes of the extra message, if any. Rare, so it uses protobufjs, once for the size
 * and once to write.
 */
function encodeExtra({ checkRegion, extra, extraIndex }: RaftMessage): Uint8Array {
  if (extra === EXTRA_MESSAGE.None) return EMPTY_BYTES;
  const checkPeers = checkRegion?.peers.map(({ id, storeId, role }) => ({
    id,
    storeId,
    role,
  }));
  const peers = checkPeers === undefined ? {} : { checkPeers };
  const index = extraIndex === undefined ? {} : { index: fromBigInt(BigInt(extraIndex)) };
  const type = EXTRA_WIRE[extra];
  return raft_serverpb.ExtraMessage.encode({ type, ...index, ...peers }).finish();
}

/** Returns the bytes of the region that took over the receiver's. Rare, like `encodeExtra`. */
function encodeTarget({ mergeTarget }: RaftMessage): Uint8Array {
  if (mergeTarget === undefined) return EMPTY_BYTES;
  return metapb.Region.encode(regionToPb(mergeTarget)).finish();
}

/** Returns the bytes of a snapshot. Rare, like `encodeExtra`. */
function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  return eraftpb.Snapshot.encode(snapshotToWire(snapshot)).finish();
}

export function peerSize(peer: PeerInfo): number {
  return fieldSize(peer.id) + fieldSize(peer.storeId) + fieldSize(peer.role);
}

export function epochSize(epoch: RegionEpoch): number {
  return fieldSize(epoch.confVer) + fieldSize(epoch.version);
}

/** Returns the size of an eraftpb.Message. */
function innerSize(message: Message, encodedEntries: Uint8Array | undefined): number {
  const { entries, snapshot } = message;
  let size =
    fieldSize(message.type) +
    fieldSize(message.to) +
    fieldSize(message.from) +
    fieldSize(message.term) +
    fieldSize(message.logTerm) +
    fieldSize(message.index) +
    fieldSize(message.commit) +
    (message.reject ? 2 : 0) +
    fieldSize(message.rejectHint) +
    bytesSize(message.context.length);
  if (encodedEntries !== undefined) size += encodedEntries.length;
  else for (const entry of entries) size += openedSize(entrySize(entry));
  if (snapshot !== null) size += openedSize(encodeSnapshot(snapshot).length);
  return size;
}

/** Returns the size of a length-delimited field with `size` bytes of content, even if that is 0. */
function openedSize(size: number): number {
  return 1 + varintSize(size) + size;
}

/** A message that is ready to be written. */
export interface SizedMessage {
  readonly message: RaftMessage;
  /** Its field `entries`, if a kernel has encoded that. */
  readonly encodedEntries: Uint8Array | undefined;
  /** Sizes of the whole message and of its eraftpb.Message (-1 if it has none). */
  readonly whole: number;
  readonly inner: number;
}

/** Measures a message. */
export function sized(original: RaftMessage, encodedEntries?: Uint8Array): SizedMessage {
  const message = regionOf(original);
  const inner = message.message === undefined ? -1 : innerSize(message.message, encodedEntries);
  const whole =
    fieldSize(message.regionId) +
    openedSize(peerSize(message.fromPeer)) +
    openedSize(peerSize(message.toPeer)) +
    (inner < 0 ? 0 : openedSize(inner)) +
    openedSize(epochSize(message.epoch)) +
    (message.isTombstone ? 2 : 0) +
    bytesSize(message.startKey.length) +
    bytesSize(message.endKey.length) +
    bytesSize(encodeTarget(message).length) +
    bytesSize(encodeExtra(message).length) +
    bytesSize(message.extraCtx?.length ?? 0);
  return { message, encodedEntries, whole, inner };
}

export function writePeer(out: WireWriter, tag: number, peer: PeerInfo): void {
  out.open(tag, peerSize(peer));
  out.field(0x08, peer.id);
  out.field(0x10, peer.storeId);
  out.field(0x18, peer.role);
}

function writeEntries(out: WireWriter, entries: readonly Entry[]): void {
  for (const entry of entries) {
    out.open(0x3a, entrySize(entry));
    writeEntry(out, entry);
  }
}

function writeInner(out: WireWriter, message: Message, encodedEntries: Uint8Array | undefined): void {
  const { entries, snapshot } = message;
  out.field(0x08, message.type);
  out.field(0x10, message.to);
  out.field(0x18, message.from);
  out.field(0x20, message.term);
  out.field(0x28, message.logTerm);
  out.field(0x30, message.index);
  if (encodedEntries === undefined) writeEntries(out, entries);
  else {
    out.bytes.set(encodedEntries, out.at);
    out.at += encodedEntries.length;
  }
  out.field(0x40, message.commit);
  if (snapshot !== null) {
    const bytes = encodeSnapshot(snapshot);
    out.open(0x4a, bytes.length);
    out.copy(bytes, 0, bytes.length);
  }
  if (message.reject) out.field(0x50, 1);
  out.field(0x58, message.rejectHint);
  out.bytesField(0x62, message.context);
}

/** Writes a message; it takes `whole` bytes. */
export function writeMessage(out: WireWriter, { message, encodedEntries, inner }: SizedMessage): void {
  out.field(0x08, message.regionId);
  writePeer(out, 0x12, message.fromPeer);
  writePeer(out, 0x1a, message.toPeer);
  if (message.message !== undefined) {
    out.open(0x22, inner);
    writeInner(out, message.message, encodedEntries);
  }
  out.open(0x2a, epochSize(message.epoch));
  out.field(0x08, message.epoch.confVer);
  out.field(0x10, message.epoch.version);
  if (message.isTombstone) out.field(0x30, 1);
  out.bytesField(0x3a, message.startKey);
  out.bytesField(0x42, message.endKey);
  out.bytesField(0x4a, encodeTarget(message));
  out.bytesField(0x52, encodeExtra(message));
  if (message.extraCtx !== undefined) out.bytesField(0x5a, message.extraCtx);
}
