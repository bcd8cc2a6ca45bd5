/**
 * Keys inside the engine. Data: "z" and the region's key. Local: 0x01, then what the store keeps about
 * itself and its regions. Ids and indexes are big-endian, so that they sort.
 * Source: tikv components/keys/src/lib.rs. PERSISTED: do not change.
 *
 *   01 01                        store ident            01 02 id 01 index   raft log entry
 *   01 02                        prepare bootstrap      01 02 id 02         raft local state
 *   01 03                        recover state          01 02 id 03         apply state
 *   01 03 id 01                  region local state     01 02 id 04         snapshot raft state
 *   01 04                        GC safe point, ours    01 02 id 05         region before a snapshot, ours
 *   01 05                        memory for PD, ours    01 06 00, 01 06 01  marks of a bulk load, ours; never stored
 *   01 07                        end of a GC pass, ours
 *   01 09 to 01 0d               further records of ours; see the constants
 */
import { concatBytes, type KeyRange, TWO_32 } from "../../base/index.js";
import { codecError } from "./error.js";
import { decodeU64, encodeU64 } from "./number.js";

/** Byte in front of all data keys. */
const DATA_PREFIX = 0x7a; // "z"
/** Smallest data key, and the first key after all data: the bounds of an unbounded region. */
export const DATA_MIN_KEY: Uint8Array = Uint8Array.of(DATA_PREFIX);
export const DATA_MAX_KEY: Uint8Array = Uint8Array.of(DATA_PREFIX + 1); // "{"

const LOCAL_PREFIX = 0x01;
const REGION_RAFT = 0x02;
const REGION_META = 0x03;
const SUFFIX_RAFT_LOG = 0x01;
const SUFFIX_RAFT_STATE = 0x02;
const SUFFIX_APPLY_STATE = 0x03;
const SUFFIX_SNAPSHOT_RAFT_STATE = 0x04;
const SUFFIX_BEFORE_SNAPSHOT = 0x05;
const SUFFIX_REGION_STATE = 0x01;

const ID_BYTES = 8;
const REGION_KEY_BYTES = 2 + ID_BYTES + 1;
const LOG_KEY_BYTES = REGION_KEY_BYTES + ID_BYTES;

export const STORE_IDENT_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x01);
export const PREPARE_BOOTSTRAP_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x02);
export const GC_SAFE_POINT_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x04);
export const STORE_MEMORY_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x05);
/**
 * In a log entry, the records of a bulk load stand between the deletions of these two keys, so that the
 * change feed can pass over them. To a version that does not know the marks, they change nothing.
 */
export const LOAD_BEGIN_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x06, 0x00);
export const LOAD_END_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x06, 0x01);
/** The safe point of the last complete pass of GC, as a u64. Without it a store only repeats that pass. */
export const GC_DONE_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x07);
export const GRANTED_LEASE_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x09);
/** The records of periodic duties; see store/storage/duty_record.ts. Older versions ignore them. */
export const GC_DUTY_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0a, 0x01);
export const TTL_DUTY_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0a, 0x02);
export const CONSISTENCY_DUTY_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0a, 0x03);
/** Present while only transactions have written; see raftstore/shared/txn_only.ts. Older versions ignore it. */
export const TXN_ONLY_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0b);
/** See raftstore/shared/txn_guard.ts. Older versions ignore it. */
export const TXN_GUARD_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0c, 0x01);
/** Begins the records of gaps in the change feed; see store/mvcc/feed_gap.ts. Older versions ignore them. */
export const FEED_GAP_PREFIX: Uint8Array = Uint8Array.of(LOCAL_PREFIX, 0x0d);
/** `[REGION_META_MIN_KEY, REGION_META_MAX_KEY)` holds the state of every region. */
export const REGION_META_MIN_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, REGION_META);
export const REGION_META_MAX_KEY: Uint8Array = Uint8Array.of(LOCAL_PREFIX, REGION_META + 1);

/** Returns "z" and `key`. */
export function dataKey(key: Uint8Array): Uint8Array {
  const out = new Uint8Array(key.length + 1);
  out[0] = DATA_PREFIX;
  out.set(key, 1);
  return out;
}

/** Returns the engine key of a region's exclusive end; empty, meaning +inf, becomes DATA_MAX_KEY. */
export function dataEndKey(endKey: Uint8Array): Uint8Array {
  return endKey.length === 0 ? DATA_MAX_KEY : dataKey(endKey);
}

/** Returns the engine range of the region keys `[startKey, endKey)`; an empty end means +inf. */
export function dataRange(startKey: Uint8Array, endKey: Uint8Array): KeyRange {
  return { start: dataKey(startKey), end: dataEndKey(endKey) };
}

/** Returns whether `key` is a data key. */
export function isDataKey(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX;
}

/** Returns the argument of `dataKey`, as a view. Throws KV:Codec:KeyLength for another key. */
export function originKey(key: Uint8Array): Uint8Array {
  if (!isDataKey(key)) throw codecError("KV:Codec:KeyLength", "not a data key");
  return key.subarray(1);
}

function regionKey(kind: number, regionId: number, suffix: number): Uint8Array {
  const out = new Uint8Array(REGION_KEY_BYTES);
  out[0] = LOCAL_PREFIX;
  out[1] = kind;
  const view = new DataView(out.buffer);
  view.setUint32(2, Math.floor(regionId / TWO_32));
  view.setUint32(6, regionId >>> 0);
  out[REGION_KEY_BYTES - 1] = suffix;
  return out;
}

/** Returns the key of a raft log entry. */
export function raftLogKey(regionId: number, index: bigint): Uint8Array {
  return concatBytes(regionKey(REGION_RAFT, regionId, SUFFIX_RAFT_LOG), encodeU64(index));
}

/** Returns the range of the raft log entries with `[from, to)` of a region. */
export function raftLogRange(regionId: number, from: bigint, to: bigint): KeyRange {
  return { start: raftLogKey(regionId, from), end: raftLogKey(regionId, to) };
}

/** Returns the key of RaftLocalState. */
export function raftStateKey(regionId: number): Uint8Array {
  return regionKey(REGION_RAFT, regionId, SUFFIX_RAFT_STATE);
}

/** Returns the key of RaftApplyState. */
export function applyStateKey(regionId: number): Uint8Array {
  return regionKey(REGION_RAFT, regionId, SUFFIX_APPLY_STATE);
}

/** Returns the key of the RaftLocalState copy that a snapshot leaves behind. */
export function snapshotRaftStateKey(regionId: number): Uint8Array {
  return regionKey(REGION_RAFT, regionId, SUFFIX_SNAPSHOT_RAFT_STATE);
}

/** Returns the key of a region as it was before the snapshot that is being applied. */
export function beforeSnapshotKey(regionId: number): Uint8Array {
  return regionKey(REGION_RAFT, regionId, SUFFIX_BEFORE_SNAPSHOT);
}

/** Returns the key of RegionLocalState. */
export function regionStateKey(regionId: number): Uint8Array {
  return regionKey(REGION_META, regionId, SUFFIX_REGION_STATE);
}

/** Returns the region id in a key. Throws KV:Codec:Io for 2^53 and above, which no region has. */
function regionIdIn(key: Uint8Array): number {
  const id = decodeU64(key, 2);
  if (id > Number.MAX_SAFE_INTEGER) {
    throw codecError("KV:Codec:Io", `a key of region ${id}: ids are below 2^53`);
  }
  return Number(id);
}

/** Returns region id and index of a raft log key; undefined for another key. */
export function parseRaftLogKey(key: Uint8Array): { readonly regionId: number; readonly index: bigint } | undefined {
  if (key.length !== LOG_KEY_BYTES || key[0] !== LOCAL_PREFIX || key[1] !== REGION_RAFT) {
    return undefined;
  }
  if (key[REGION_KEY_BYTES - 1] !== SUFFIX_RAFT_LOG) return undefined;
  return { regionId: regionIdIn(key), index: decodeU64(key, REGION_KEY_BYTES) };
}

/** Returns the region id of a region state key; undefined for another key. */
export function parseRegionStateKey(key: Uint8Array): number | undefined {
  if (key.length !== REGION_KEY_BYTES || key[0] !== LOCAL_PREFIX || key[1] !== REGION_META) {
    return undefined;
  }
  return key[REGION_KEY_BYTES - 1] === SUFFIX_REGION_STATE ? regionIdIn(key) : undefined;
}
