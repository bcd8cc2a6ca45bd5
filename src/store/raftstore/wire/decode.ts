/**
 * Decodes raft_serverpb.RaftMessage to RaftMessage. Hot path. Input is untrusted: throws
 * MalformedWire if it is not valid protobuf. A valid message that cannot be represented (a number
 * above 2^53 - 1, an unknown enum value, a missing peer) is "refused" by itself; the rest of its
 * frame is decoded. Log entries are only located here; entries.ts decodes those of a frame together.
 * Entry point: codec.ts.
 */
import { EMPTY_BYTES, rethrowAssertion } from "../../../base/index.js";
import {
  eraftpb,
  MalformedWire,
  metapb,
  raft_serverpb,
  toSafeNumber,
  type WireReader,
} from "../../../format/pb/index.js";
import {
  PEER_ROLE,
  type PeerInfo,
  type PeerRole,
  type Region,
  type RegionEpoch,
  regionFromPb,
} from "../../../format/region/index.js";
import { type Entry, type Message, MessageType, type Snapshot, snapshotFromWire } from "../../raft/index.js";
import type { EncodedEntry } from "./entries.js";
import { EXTRA_MESSAGE, EXTRA_WIRE, type ExtraMessageKind, type RaftMessage } from "./message.js";

const NO_ENTRIES: readonly Entry[] = [];
const NO_PEERS: readonly PeerInfo[] = [];

/** Size of one slab: the most memory that a kept entry can hold, apart from its own message. */
const SLAB_BYTES = 16 * 1024;
/** Most bytes that are copied into a slab at once. */
const SHARED_COPY_BYTES = SLAB_BYTES / 4;
/** A long message stays in its frame, unless it would hold more than so many times its own bytes. */
const FRAME_SHARES_MAX = 8;

/**
 * Copies messages whose byte fields are kept. Short messages share slabs, because a separate array
 * buffer costs several times more than the copy.
 */
export class ByteSlabs {
  private slab = EMPTY_BYTES;
  private used = 0;

  /** Messages larger than `slabBytes` / 4 get a buffer of their own; with 0, all do. */
  constructor(private readonly slabBytes = SLAB_BYTES) {}

  /** Returns a copy of `[from, to)` of `source`. */
  copy(source: Uint8Array, from: number, to: number): Uint8Array {
    const length = to - from;
    // Not `slice`: frames are Buffers, whose slices share their bytes.
    if (length > this.slabBytes / 4) return new Uint8Array(source.subarray(from, to));
    if (length > this.slab.length - this.used) {
      this.slab = new Uint8Array(this.slabBytes);
      this.used = 0;
    }
    const copy = this.slab.subarray(this.used, this.used + length);
    copy.set(length === source.length ? source : source.subarray(from, to));
    this.used += length;
    return copy;
  }
}

/**
 * Reads an enum value, of which only the low 32 bits count, as always in protobuf. Returns -1 if it
 * is above `max`.
 */
function readEnum(reader: WireReader, max: number): number {
  reader.varint();
  return reader.low > max ? -1 : reader.low;
}

function readBool(reader: WireReader): boolean {
  reader.varint();
  return (reader.low | reader.high) !== 0;
}

/** Reads the messages of one frame. */
export class MessageReader {
  /** The entries of the messages read so far. Their lists are empty until they are decoded. */
  readonly entries: EncodedEntry[] = [];
  /** The newest copy of a part of the frame, and its position there. */
  private copy = EMPTY_BYTES;
  private copyStart = 0;
  /** The position of the current eraftpb.Message in the frame. */
  private start = 0;
  private end = 0;
  /** Whether the current message has a value that cannot be represented. */
  private isRefused = false;

  constructor(
    private readonly frame: Uint8Array,
    private readonly reader: WireReader,
    private readonly slabs: ByteSlabs,
    private readonly ownsFrame = false,
  ) {}

  /** Reads one raft_serverpb.RaftMessage, up to the reader's end. */
  message(): RaftMessage | "refused" {
    const { reader } = this;
    this.isRefused = false;
    let regionId = 0;
    let fromPeer: PeerInfo | undefined;
    let toPeer: PeerInfo | undefined;
    let epoch: RegionEpoch | undefined;
    let message: Message | undefined;
    let isTombstone = false;
    let startKey = EMPTY_BYTES;
    let endKey = EMPTY_BYTES;
    let extra: raft_serverpb.ExtraMessage | undefined;
    let mergeTarget: Region | undefined;
    let extraCtx = EMPTY_BYTES;
    while (reader.more) {
      const tag = reader.tag();
      if (tag === 0x08) regionId = this.number();
      else if (tag === 0x12) fromPeer = this.peer();
      else if (tag === 0x1a) toPeer = this.peer();
      else if (tag === 0x22) {
        // Protobuf would merge repeated fields; no sender repeats this one.
        if (message !== undefined) throw new MalformedWire();
        message = this.innerMessage();
      } else if (tag === 0x2a) epoch = this.epochNumbers();
      else if (tag === 0x30) isTombstone = readBool(reader);
      else if (tag === 0x3a) startKey = new Uint8Array(reader.bytesField());
      else if (tag === 0x42) endKey = new Uint8Array(reader.bytesField());
      else if (tag === 0x4a) mergeTarget = this.target(reader.bytesField());
      else if (tag === 0x52) extra = decodeExtra(reader.bytesField());
      else if (tag === 0x5a) extraCtx = new Uint8Array(reader.bytesField());
      else reader.skip(tag);
    }
    const content = contentOf(extra);
    if (this.isRefused || regionId === 0 || content === undefined) return "refused";
    if (fromPeer === undefined || toPeer === undefined || epoch === undefined) return "refused";
    // It says nothing.
    const isEmpty = message === undefined && !isTombstone && mergeTarget === undefined;
    if (isEmpty && content.extra === EXTRA_MESSAGE.None) return "refused";
    const { extra: kind, extraIndex, peers } = content;
    const checkRegion =
      kind === EXTRA_MESSAGE.CheckStalePeerResponse
        ? checkRegionOf(regionId, epoch, startKey, endKey, peers)
        : undefined;
    const decoded = {
      regionId,
      fromPeer,
      toPeer,
      epoch,
      message,
      isTombstone,
      startKey,
      endKey,
      extra: kind,
      checkRegion,
    };
    if (kind === EXTRA_MESSAGE.Beat) return { ...decoded, extraCtx };
    if (mergeTarget !== undefined) return { ...decoded, mergeTarget };
    return extraIndex === undefined ? decoded : { ...decoded, extraIndex };
  }

  private number(): number {
    const value = this.reader.number();
    if (value < 0) this.isRefused = true;
    return value;
  }

  private enum(max: number): number {
    const value = readEnum(this.reader, max);
    if (value < 0) this.isRefused = true;
    return value;
  }

  /** Enters a nested field; returns the end of the enclosing one, which the caller must restore. */
  private enter(): number {
    const { reader } = this;
    const { end } = reader;
    reader.end = reader.inner();
    return end;
  }

  private peer(): PeerInfo {
    const { reader } = this;
    const end = this.enter();
    let id = 0;
    let storeId = 0;
    let role = 0;
    while (reader.more) {
      const tag = reader.tag();
      if (tag === 0x08) id = this.number();
      else if (tag === 0x10) storeId = this.number();
      else if (tag === 0x18) role = this.enum(PEER_ROLE.demotingVoter);
      else reader.skip(tag);
    }
    reader.end = end;
    if (id === 0 || storeId === 0) this.isRefused = true;
    return { id, storeId, role: role as PeerRole };
  }

  private epochNumbers(): RegionEpoch {
    const { reader } = this;
    const end = this.enter();
    let confVer = 0;
    let version = 0;
    while (reader.more) {
      const tag = reader.tag();
      if (tag === 0x08) confVer = this.number();
      else if (tag === 0x10) version = this.number();
      else reader.skip(tag);
    }
    reader.end = end;
    return { confVer, version };
  }

  /** Reads an eraftpb.Message. All byte fields of the result are views into one copy. */
  private innerMessage(): Message {
    const { reader } = this;
    const end = this.enter();
    this.start = reader.at;
    this.end = reader.end;
    let type = 0;
    let to = 0;
    let from = 0;
    let term = 0;
    let logTerm = 0;
    let index = 0;
    let entries: Entry[] | undefined;
    let commit = 0;
    let snapshot: Snapshot | null = null;
    let reject = false;
    let rejectHint = 0;
    let context = EMPTY_BYTES;
    while (reader.more) {
      const tag = reader.tag();
      if (tag === 0x08) type = this.enum(MessageType.RequestPreVoteResponse);
      else if (tag === 0x10) to = this.number();
      else if (tag === 0x18) from = this.number();
      else if (tag === 0x20) term = this.number();
      else if (tag === 0x28) logTerm = this.number();
      else if (tag === 0x30) index = this.number();
      else if (tag === 0x3a) {
        entries ??= [];
        this.entry(entries);
      } else if (tag === 0x40) commit = this.number();
      else if (tag === 0x4a) snapshot = this.snapshot();
      else if (tag === 0x50) reject = readBool(reader);
      else if (tag === 0x58) rejectHint = this.number();
      else if (tag === 0x62) context = this.bytes();
      else reader.skip(tag);
    }
    reader.end = end;
    return {
      type: type as MessageType,
      to,
      from,
      term,
      logTerm,
      index,
      entries: entries ?? NO_ENTRIES,
      commit,
      snapshot,
      reject,
      rejectHint,
      context,
    };
  }

  /** Notes where an entry is; `decodeEntries` appends it to `list` later. */
  private entry(list: Entry[]): void {
    const { reader } = this;
    const to = reader.inner();
    const source = this.copyOfMessage();
    this.entries.push({ source, from: reader.at - this.copyStart, to: to - this.copyStart, list });
    reader.at = to;
  }

  private target(bytes: Uint8Array): Region | undefined {
    let decoded: metapb.Region;
    try {
      decoded = metapb.Region.decode(bytes);
    } catch {
      throw new MalformedWire();
    }
    try {
      return regionFromPb(decoded);
    } catch (error) {
      rethrowAssertion(error);
      this.isRefused = true;
      return undefined;
    }
  }

  private snapshot(): Snapshot | null {
    const bytes = this.bytes();
    let decoded: eraftpb.Snapshot;
    try {
      decoded = eraftpb.Snapshot.decode(bytes);
    } catch {
      throw new MalformedWire();
    }
    const snapshot = snapshotFromWire(decoded);
    if (snapshot === undefined) this.isRefused = true;
    return snapshot ?? null;
  }

  /** Reads a bytes field; returns a view into the copy of the message. */
  private bytes(): Uint8Array {
    const { reader } = this;
    const end = reader.inner();
    const from = reader.at;
    reader.at = end;
    if (end === from) return EMPTY_BYTES;
    return this.copyOfMessage().subarray(from - this.copyStart, end - this.copyStart);
  }

  /**
   * Returns a copy that contains the current eraftpb.Message, for byte fields that are kept. The copy
   * of a short message includes the messages after it, which then need none of their own.
   */
  private copyOfMessage(): Uint8Array {
    const { frame } = this;
    if (this.end > this.copyStart + this.copy.length) {
      const start = frame.length <= SHARED_COPY_BYTES ? 0 : this.start;
      const end = Math.max(this.end, Math.min(frame.length, start + SHARED_COPY_BYTES));
      const length = end - start;
      const staysInFrame =
        this.ownsFrame && length > SHARED_COPY_BYTES && length * FRAME_SHARES_MAX >= frame.buffer.byteLength;
      this.copy = staysInFrame
        ? new Uint8Array(frame.buffer, frame.byteOffset + start, length)
        : this.slabs.copy(frame, start, end);
      this.copyStart = start;
    }
    return this.copy;
  }
}

function decodeExtra(bytes: Uint8Array): raft_serverpb.ExtraMessage {
  try {
    return raft_serverpb.ExtraMessage.decode(bytes);
  } catch {
    throw new MalformedWire();
  }
}

/** The content of an extra message: its kind, the peers of a response, a log index. */
interface ExtraContent {
  readonly extra: ExtraMessageKind;
  readonly peers: readonly PeerInfo[];
  readonly extraIndex?: number;
}

const WITH_INDEX = ["wantRollbackMerge", "hibernateRequest", "hibernateResponse"] as const;
const NO_EXTRA: ExtraContent = { extra: EXTRA_MESSAGE.None, peers: NO_PEERS };

/**
 * Returns the content of an extra message; undefined if its kind is unknown or its peers are
 * invalid.
 */
function contentOf(message: raft_serverpb.ExtraMessage | undefined): ExtraContent | undefined {
  if (message === undefined) return NO_EXTRA;
  const { type, checkPeers } = message;
  if (type === EXTRA_WIRE.checkStalePeer) return { extra: "checkStalePeer", peers: NO_PEERS };
  if (type === EXTRA_WIRE.beat) return { extra: "beat", peers: NO_PEERS };
  const extra = WITH_INDEX.find((kind) => EXTRA_WIRE[kind] === type);
  if (extra !== undefined) {
    const extraIndex = toSafeNumber(message.index ?? 0);
    return extraIndex === undefined ? undefined : { extra, peers: NO_PEERS, extraIndex };
  }
  if (type !== EXTRA_WIRE.checkStalePeerResponse) return undefined;
  const peers: PeerInfo[] = [];
  for (const peer of checkPeers) {
    const id = toSafeNumber(peer.id ?? 0) ?? 0;
    const storeId = toSafeNumber(peer.storeId ?? 0) ?? 0;
    const role = peer.role ?? 0;
    if (id <= 0 || storeId <= 0 || role < 0 || role > PEER_ROLE.demotingVoter) return undefined;
    peers.push({ id, storeId, role: role as PeerRole });
  }
  // A region without peers would make every receiver believe that it was removed.
  return peers.length === 0 ? undefined : { extra: "checkStalePeerResponse", peers };
}

/** Returns the region described by a response, which TiKV spreads over these fields. */
function checkRegionOf(
  regionId: number,
  epoch: RegionEpoch,
  startKey: Uint8Array,
  endKey: Uint8Array,
  peers: readonly PeerInfo[],
): Region {
  return {
    id: regionId,
    startKey,
    endKey,
    confVer: epoch.confVer,
    version: epoch.version,
    peers,
  };
}
