/**
 * Encodes the commands in a region's log as raft_cmdpb.RaftCmdRequest, and decodes them. A write
 * carries a write batch representation in custom_request.data, so that applying writes only
 * concatenates records. Writes are encoded and decoded by hand (hot path); other commands use the
 * generated protobuf code, which is the specification for both.
 *
 * Unknown fields are skipped. An entry that does not parse, or holds an unknown command, fails an
 * assertion: no peer may skip an entry that others apply. Not here: Raft's own entries and messages
 * (raft/wire.ts).
 */
import {
  AssertionError,
  assert,
  concatBytes,
  EMPTY_BYTES,
  errorMessage,
  rethrowAssertion,
  varintSize,
} from "../../../base/index.js";
import { WRITE_BATCH_HEADER } from "../../../base/kernel/index.js";
import { mergedBytes, mergeRepresentations } from "../../../engine/index.js";
import {
  bytesSize,
  fieldSize,
  fromBigInt,
  MalformedWire,
  omitZero,
  raft_cmdpb,
  toBigInt,
  toNumber,
  type Wire64,
  WireReader,
  WireWriter,
} from "../../../format/pb/index.js";
import {
  idFromPb,
  PEER_ROLE,
  type PeerChange,
  type PeerInfo,
  peerFromPb,
  peerToPb,
  type Region,
} from "../../../format/region/index.js";
import {
  type ConfChangeSingle,
  ConfChangeTransition,
  type ConfChangeV2,
  type Entry,
  type LazyData,
} from "../../raft/index.js";
import type { AdminCommand, CommandHeader, LoggedWrite, SplitPart } from "../types/commands.js";
import { epochSize, peerSize, writePeer } from "../wire/encode.js";
import { mergeFromPb, mergeToPb } from "./merge_codec.js";

/** Admin commands that go through the log. */
export type LoggedAdmin = Exclude<AdminCommand, { readonly kind: "transferLeader" }>;

export type Command =
  LoggedWrite | { readonly kind: "admin"; readonly header: CommandHeader; readonly command: LoggedAdmin };

/** Returns the header of a command that `self` proposes for the current region. */
export function commandHeader(region: Region, self: PeerInfo, term: number): CommandHeader {
  return {
    regionId: region.id,
    peer: self,
    confVer: region.confVer,
    version: region.version,
    term,
  };
}

/**
 * Bits of an entry's context. PERSISTED: TiKV's ProposalContext, do not renumber. Mark is ours: an entry
 * without data, whose context goes on with a note. A store that does not know it applies nothing.
 * So is ClosesWrites: the context of a write goes on with the ids of attempts that are closed.
 */
export const PROPOSAL_CONTEXT = {
  Split: 0x02,
  PrepareMerge: 0x04,
  CommitMerge: 0x08,
  ClosesWrites: 0x40,
  Mark: 0x80,
} as const;

const CONTEXTS: { readonly [K in LoggedAdmin["kind"]]?: Uint8Array } = {
  split: Uint8Array.of(PROPOSAL_CONTEXT.Split),
  prepareMerge: Uint8Array.of(PROPOSAL_CONTEXT.PrepareMerge),
  commitMerge: Uint8Array.of(PROPOSAL_CONTEXT.CommitMerge),
};

/** Returns the context of an admin command's entry. */
export function contextOf({ kind }: LoggedAdmin): Uint8Array {
  return CONTEXTS[kind] ?? EMPTY_BYTES;
}

/** Returns the context of a write that closes attempts. */
export function closingContext(ids: readonly Uint8Array[]): Uint8Array {
  if (ids.length === 0) return EMPTY_BYTES;
  return concatBytes(Uint8Array.of(PROPOSAL_CONTEXT.ClosesWrites), ...ids);
}

/** Whether the context of an entry has a bit. */
export function hasContext({ context }: Pick<Entry, "context">, bit: number): boolean {
  return context.length > 0 && ((context[0] as number) & bit) !== 0;
}

const FIELD_HEADER = 1;
const FIELD_CUSTOM = 5;
const LENGTH_DELIMITED = 2;
const TAG_HEADER = (FIELD_HEADER << 3) | LENGTH_DELIMITED;
const TAG_CUSTOM = (FIELD_CUSTOM << 3) | LENGTH_DELIMITED;
const TAG_DATA = (1 << 3) | LENGTH_DELIMITED;
/** PERSISTED: in CustomRequest, beside the data. Older versions skip it. */
const TAG_WRITE_IDS = (1001 << 3) | LENGTH_DELIMITED;
/**
 * PERSISTED: the first byte of a batch, if the entry has the ids of all its writes that came with one.
 * It is a part of RocksDB's sequence number, which nobody reads from a log, and which older versions leave 0.
 */
const KEEPS_IDS = 1;
const TAG_REGION_ID = 1 << 3;
const TAG_PEER = (2 << 3) | LENGTH_DELIMITED;
const TAG_EPOCH = (5 << 3) | LENGTH_DELIMITED;
const TAG_TERM = 6 << 3;
const TAG_FLAGS = 10 << 3;
/** PERSISTED: TiKV's WriteBatchFlags::FLASHBACK, do not renumber. */
const FLAG_FLASHBACK = 0x08;

/** A header with its field of a RaftCmdRequest. It serves all writes of a term and epoch. */
export interface EncodedHeader {
  readonly header: CommandHeader;
  readonly field: Uint8Array;
}

export function encodeHeader(header: CommandHeader): EncodedHeader {
  const flags = header.inFlashback === true ? FLAG_FLASHBACK : 0;
  // The lengths of peer and epoch take one byte each: with at most three short fields, both are below 128.
  const nested = 2 + peerSize(header.peer) + 2 + epochSize(header);
  const size = fieldSize(header.regionId) + nested + fieldSize(header.term) + fieldSize(flags);
  const out = new WireWriter(new Uint8Array(bytesSize(size)));
  out.open(TAG_HEADER, size);
  out.field(TAG_REGION_ID, header.regionId);
  writePeer(out, TAG_PEER, header.peer);
  out.open(TAG_EPOCH, epochSize(header));
  out.field(1 << 3, header.confVer);
  out.field(2 << 3, header.version);
  out.field(TAG_TERM, header.term);
  out.field(TAG_FLAGS, flags);
  return { header, field: out.finish() };
}

/**
 * One or more write batches of the same epoch, as decodeCommand would read them from their entry. Their records
 * keep their order. A sole replica applies a single batch without ever encoding it.
 */
export class ProposedWrites implements LoggedWrite, LazyData {
  readonly kind = "write";
  readonly header: CommandHeader;
  readonly length: number;
  private readonly batchBytes: number;
  private readonly customBytes: number;
  private bytes: Uint8Array | undefined;

  constructor(
    private readonly head: EncodedHeader,
    private parts: readonly Uint8Array[],
    readonly writeIds = EMPTY_BYTES,
  ) {
    const idField = writeIds.length && varintSize(TAG_WRITE_IDS) - 1 + bytesSize(writeIds.length);
    this.header = head.header;
    this.batchBytes = mergedBytes(parts);
    this.customBytes = bytesSize(this.batchBytes) + idField;
    this.length = head.field.length + bytesSize(this.customBytes);
  }

  get data(): Uint8Array {
    if (this.parts.length > 1) this.encoded();
    return this.parts[0] as Uint8Array;
  }

  encoded(): Uint8Array {
    if (this.bytes !== undefined) return this.bytes;
    const { batchBytes, writeIds } = this;
    const out = new WireWriter(new Uint8Array(this.length));
    out.append(this.head.field);
    out.open(TAG_CUSTOM, this.customBytes);
    out.open(TAG_DATA, batchBytes);
    // The entry may stay in the cache for long, and must not keep the memory of its requests.
    this.parts = [mergeRepresentations(this.parts, out.bytes.subarray(out.at, out.at + batchBytes))];
    out.bytes[out.at] = KEEPS_IDS;
    out.at += batchBytes;
    if (writeIds.length > 0) {
      out.varint(TAG_WRITE_IDS);
      out.varint(writeIds.length);
      out.append(writeIds);
    }
    this.bytes = out.finish();
    return this.bytes;
  }
}

function headerToPb(header: CommandHeader): raft_cmdpb.IRaftRequestHeader {
  const { id, storeId, role } = header.peer;
  return {
    regionId: omitZero(header.regionId),
    peer: { id: omitZero(id), storeId: omitZero(storeId), role: omitZero(role) },
    regionEpoch: { confVer: omitZero(header.confVer), version: omitZero(header.version) },
    term: omitZero(header.term),
    flags: header.inFlashback === true ? fromBigInt(BigInt(FLAG_FLASHBACK)) : null,
  };
}

function adminToPb(command: LoggedAdmin): raft_cmdpb.IAdminRequest {
  switch (command.kind) {
    case "changePeer":
      return {
        cmdType: raft_cmdpb.AdminCmdType.ChangePeerV2,
        changePeerV2: {
          changes: command.changes.map(({ type, peer }) => ({
            changeType: type,
            peer: peerToPb(peer),
          })),
        },
      };
    case "split":
      return {
        cmdType: raft_cmdpb.AdminCmdType.BatchSplit,
        splits: {
          requests: command.parts.map((part) => ({
            splitKey: part.splitKey,
            newRegionId: part.newRegionId,
            newPeerIds: part.newPeerIds,
          })),
          rightDerive: command.rightDerive,
        },
      };
    case "prepareFlashback":
      return {
        cmdType: raft_cmdpb.AdminCmdType.PrepareFlashback,
        prepareFlashback: { startTs: fromBigInt(command.startTs) },
      };
    case "finishFlashback":
      return { cmdType: raft_cmdpb.AdminCmdType.FinishFlashback, finishFlashback: {} };
    case "prepareMerge":
    case "commitMerge":
    case "rollbackMerge":
      return mergeToPb(command);
    case "compactLog":
      return {
        cmdType: raft_cmdpb.AdminCmdType.CompactLog,
        compactLog: { compactIndex: omitZero(command.index), compactTerm: omitZero(command.term) },
      };
  }
}

/** Returns the entry data of an admin command. For a change of peers use `confChange`. */
export function encodeAdmin(header: CommandHeader, command: LoggedAdmin): Uint8Array {
  return raft_cmdpb.RaftCmdRequest.encode({
    header: headerToPb(header),
    adminRequest: adminToPb(command),
  }).finish();
}

/**
 * Returns the Raft change for a changePeer command, with the command itself as context. A single
 * change is simple; several enter a joint state, which a command without changes leaves.
 */
export function confChange(header: CommandHeader, changes: readonly PeerChange[]): ConfChangeV2 {
  const singles: ConfChangeSingle[] = changes.map(({ type, peer }) => ({
    type,
    id: peer.id,
  }));
  const { Auto, Explicit } = ConfChangeTransition;
  return {
    transition: changes.length <= 1 ? Auto : Explicit,
    changes: singles,
    context: encodeAdmin(header, { kind: "changePeer", changes }),
  };
}

/** Reads a number; the log contains none above 2^53 - 1 unless it is damaged. */
function number(reader: WireReader): number {
  const value = reader.number();
  if (value < 0) throw new MalformedWire();
  return value;
}

function readPeer(reader: WireReader): PeerInfo {
  let [id, storeId, role] = [0, 0, 0];
  while (reader.more) {
    const tag = reader.tag();
    if (tag === 1 << 3) id = number(reader);
    else if (tag === 2 << 3) storeId = number(reader);
    else if (tag === 3 << 3) role = number(reader);
    else reader.skip(tag);
  }
  if (role > PEER_ROLE.demotingVoter) throw new MalformedWire();
  return { id, storeId, role: role as PeerInfo["role"] };
}

const NO_PEER: PeerInfo = { id: 0, storeId: 0, role: 0 };

function readHeader(reader: WireReader): CommandHeader {
  let [regionId, confVer, version, term, flags] = [0, 0, 0, 0, 0];
  let peer = NO_PEER;
  while (reader.more) {
    const tag = reader.tag();
    if (tag === TAG_REGION_ID) regionId = number(reader);
    else if (tag === TAG_TERM) term = number(reader);
    else if (tag === TAG_FLAGS) flags = number(reader);
    else if (tag === TAG_PEER) peer = readPeer(reader.enter());
    else if (tag === TAG_EPOCH) {
      const epoch = reader.enter();
      while (epoch.more) {
        const inner = epoch.tag();
        if (inner === 1 << 3) confVer = number(epoch);
        else if (inner === 2 << 3) version = number(epoch);
        else epoch.skip(inner);
      }
    } else reader.skip(tag);
  }
  const header = { regionId, peer, confVer, version, term };
  return (flags & FLAG_FLASHBACK) === 0 ? header : { ...header, inFlashback: true };
}

/**
 * Returns the command in the data of an entry. Asserts that there is a valid one; see the head
 * comment.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  try {
    return decode(bytes);
  } catch (error) {
    if (!(error instanceof MalformedWire)) throw error;
    throw new AssertionError("a log entry does not parse");
  }
}

function decode(bytes: Uint8Array): Command {
  const reader = new WireReader(bytes);
  let header: CommandHeader | undefined;
  let data: Uint8Array | undefined;
  let writeIds = EMPTY_BYTES;
  while (reader.more) {
    const tag = reader.tag();
    if (tag === TAG_HEADER) header = readHeader(reader.enter());
    else if (tag === TAG_CUSTOM) {
      const custom = reader.enter();
      while (custom.more) {
        const inner = custom.tag();
        if (inner === TAG_DATA) data = custom.enter().view();
        else if (inner === TAG_WRITE_IDS) writeIds = custom.enter().view();
        else custom.skip(inner);
      }
    } else reader.skip(tag);
  }
  assert(header !== undefined, "a command in the log has a header");
  if (data === undefined) return { kind: "admin", header, command: decodeAdmin(bytes) };
  assert(data.length >= WRITE_BATCH_HEADER, "a write in the log has a whole batch header");
  return { kind: "write", header, data, writeIds: data[0] === KEEPS_IDS ? writeIds : undefined };
}

function decodeAdmin(bytes: Uint8Array): LoggedAdmin {
  try {
    const request = raft_cmdpb.RaftCmdRequest.decode(bytes).adminRequest;
    if (request != null) return adminFromPb(request);
  } catch (error) {
    rethrowAssertion(error);
    throw new AssertionError(`a log entry does not parse: ${errorMessage(error)}`);
  }
  throw new AssertionError("a log entry holds neither data nor an admin command");
}

function adminFromPb(request: raft_cmdpb.IAdminRequest): LoggedAdmin {
  const { AdminCmdType } = raft_cmdpb;
  switch (request.cmdType) {
    case AdminCmdType.ChangePeerV2:
      return { kind: "changePeer", changes: (request.changePeerV2?.changes ?? []).map(changeOf) };
    case AdminCmdType.BatchSplit:
      return {
        kind: "split",
        parts: (request.splits?.requests ?? []).map(partOf),
        rightDerive: request.splits?.rightDerive ?? false,
      };
    case AdminCmdType.PrepareFlashback:
      return {
        kind: "prepareFlashback",
        startTs: toBigInt((request.prepareFlashback?.startTs ?? 0) as Wire64),
      };
    case AdminCmdType.FinishFlashback:
      return { kind: "finishFlashback" };
    case AdminCmdType.CompactLog:
      return {
        kind: "compactLog",
        index: toNumber((request.compactLog?.compactIndex ?? 0) as Wire64),
        term: toNumber((request.compactLog?.compactTerm ?? 0) as Wire64),
      };
    default: {
      const merge = mergeFromPb(request);
      if (merge !== undefined) return merge;
      throw new AssertionError(`admin command ${request.cmdType} in the log is not of this version`);
    }
  }
}

function changeOf(change: raft_cmdpb.IChangePeerRequest): PeerChange {
  const type = change.changeType ?? 0;
  assert(type === 0 || type === 1 || type === 2, "a change of peers has a known type");
  return { type, peer: peerFromPb(change.peer ?? {}) };
}

function partOf(split: raft_cmdpb.ISplitRequest): SplitPart {
  return {
    // Not `slice`: if the entry is a Buffer, that would share its memory.
    splitKey: new Uint8Array(split.splitKey ?? EMPTY_BYTES),
    newRegionId: idFromPb((split.newRegionId ?? 0) as Wire64),
    newPeerIds: (split.newPeerIds ?? []).map((id) => idFromPb(id as Wire64)),
  };
}
