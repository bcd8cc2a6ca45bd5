/**
 * RaftSnapshotData, the bytes in Snapshot.data of a MsgSnapshot: region, approximate size and
 * format version. The region's data is sent separately (format.ts).
 */
import {
  EMPTY_BYTES,
  err,
  errorMessage,
  ok,
  type Result,
  rethrowAssertion,
  utf8,
  utf8Decode,
} from "../../../base/index.js";
import { decodeU64, encodeU64 } from "../../../format/codec/index.js";
import { fromBigInt, type metapb, raft_serverpb, toBigInt, toNumberSaturating } from "../../../format/pb/index.js";
import { type Region, regionFromPb, regionToPb } from "../../../format/region/index.js";
import { type FeedGap, gapKey, gapOf } from "../../mvcc/index.js";

/**
 * RaftSnapshotData.version of Rutile: "RUT" and the format version. TiKV's is 2. TiKV refuses our
 * snapshots because their meta lists no SST files; this store refuses TiKV's because of the
 * version.
 */
const SNAPSHOT_DATA_VERSION = 0x5255_5401;

export interface SnapshotData {
  readonly region: Region;
  /** Approximate size of the data. */
  readonly sizeBytes: number;
  /** The sender's GC safe point: versions that a reader at it would not see may be missing. */
  readonly gcSafePoint: bigint;
  /** The ids of the attempts that the sender knows to be closed; see shared/write_memory.ts. */
  readonly closedWrites: Uint8Array;
  /** The writes to the Region that watches cannot report. */
  readonly feedGaps: readonly FeedGap[];
}

/**
 * Key of the safe point in RaftSnapshotData.data, which TiKV does not use. The value is a u64,
 * big-endian.
 */
const GC_SAFE_POINT = "gc_safe_point";
/** Absent if there are none. */
const CLOSED_WRITES = "closed_writes";
/** Once for each gap. The value is the key of its record. */
const FEED_GAP = "feed_gap";

/** Returns RaftSnapshotData as bytes. */
export function encodeSnapshotData(snapshot: SnapshotData): Uint8Array {
  const { closedWrites, feedGaps, gcSafePoint, region, sizeBytes } = snapshot;
  const data = [{ key: utf8(GC_SAFE_POINT), value: encodeU64(gcSafePoint) }];
  if (closedWrites.length > 0) data.push({ key: utf8(CLOSED_WRITES), value: closedWrites });
  for (const gap of feedGaps) data.push({ key: utf8(FEED_GAP), value: gapKey(gap) });
  return raft_serverpb.RaftSnapshotData.encode({
    region: regionToPb(region),
    fileSize: fromBigInt(BigInt(sizeBytes)),
    version: fromBigInt(BigInt(SNAPSHOT_DATA_VERSION)),
    meta: {},
    data,
  }).finish();
}

/** Decodes untrusted bytes. Err: a text that says why they cannot be used. */
export function decodeSnapshotData(bytes: Uint8Array): Result<SnapshotData, string> {
  try {
    const data = raft_serverpb.RaftSnapshotData.decode(bytes);
    const version = toBigInt(data.version);
    if (version !== BigInt(SNAPSHOT_DATA_VERSION)) {
      return err(`snapshot data of version ${version}, this store reads ${SNAPSHOT_DATA_VERSION}`);
    }
    if (data.region == null) return err("snapshot data without a region");
    const region = regionFromPb(data.region as metapb.Region);
    if (region.id === 0 || region.peers.length === 0) return err("snapshot data without a region");
    // Absent if the sender runs a version that does not send it.
    const field = (name: string): Uint8Array | undefined =>
      data.data.find(({ key }) => utf8Decode(key) === name)?.value;
    const safePoint = field(GC_SAFE_POINT);
    const gcSafePoint = safePoint === undefined ? 0n : decodeU64(safePoint);
    const closedWrites = field(CLOSED_WRITES) ?? EMPTY_BYTES;
    const feedGaps = data.data
      .filter(({ key }) => utf8Decode(key) === FEED_GAP)
      .flatMap(({ value }) => gapOf(value) ?? []);
    return ok({ region, sizeBytes: toNumberSaturating(data.fileSize), gcSafePoint, closedWrites, feedGaps });
  } catch (error) {
    rethrowAssertion(error);
    return err(`snapshot data: ${errorMessage(error)}`);
  }
}
