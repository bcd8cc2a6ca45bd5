/**
 * The commands of BatchCommands that are served in groups, in every key mode, and the fields that they
 * may have. A request with any other field is served alone by the slow path, which knows them all. So
 * a field that is added to the protocol is never dropped here.
 */
import {
  BATCH_COMMAND_FIELDS,
  BATCH_COMMAND_WRITE_ID,
  BATCH_GROUP_NONE,
  BATCH_GROUP_RAW_READS,
  BATCH_GROUP_RAW_WRITES,
  BATCH_GROUP_TXN_READS,
  BATCH_GROUP_TXN_WRITES,
  CMD_KV_COMMIT,
  CMD_KV_GET,
  CMD_KV_PREWRITE,
  CMD_RAW_BATCH_DELETE,
  CMD_RAW_BATCH_GET,
  CMD_RAW_BATCH_PUT,
  CMD_RAW_DELETE,
  CMD_RAW_GET,
  CMD_RAW_PUT,
} from "./batch_commands_abi";

/* What a field is. 0 = the field is unknown. */
export const CONTEXT: u32 = 1;
/** Bytes that occur once. */
export const BYTES: u32 = 2;
/** The name of a column family, which must be the default one. */
export const CF: u32 = 3;
/** Repeated, each a sub row: a key, a KvPair. */
export const KEYS: u32 = 4;
export const PAIRS: u32 = 5;
/** From here on, varints: any u64, a bool or an enum below 128, and a flag that must not be set. */
export const NUMBER: u32 = 8;
export const SMALL: u32 = 9;
export const UNSET: u32 = 10;
/** A flag without effect. It is not stored, because its place may be that of a TTL. */
export const IGNORED: u32 = 11;

/** Returns the group of a command and what its fields are, from field 1 on; see `entry`. */
export function entryOf(cmd: u32): u64 {
  switch (cmd) {
    case CMD_RAW_GET: // key, cf
      return entry(BATCH_GROUP_RAW_READS, CONTEXT, BYTES, CF);
    case CMD_RAW_BATCH_GET: // keys, cf
      return entry(BATCH_GROUP_RAW_READS, CONTEXT, KEYS, CF);
    case CMD_RAW_PUT: // key, value, cf, ttl, for_cas
      return rawWrite(BYTES, BYTES, CF, NUMBER, IGNORED);
    case CMD_RAW_BATCH_PUT: // pairs, cf, a deprecated ttl without effect, for_cas
      return rawWrite(PAIRS, CF, NUMBER, IGNORED);
    case CMD_RAW_DELETE: // key, cf, for_cas
      return rawWrite(BYTES, CF, IGNORED);
    case CMD_RAW_BATCH_DELETE: // keys, cf, for_cas
      return rawWrite(KEYS, CF, IGNORED);
    case CMD_KV_GET: // key, version, need_commit_ts, need_expiry (see `placedTag`)
      return entry(BATCH_GROUP_TXN_READS, CONTEXT, BYTES, NUMBER, UNSET, SMALL);
    case CMD_KV_COMMIT:
    case CMD_KV_PREWRITE: // Their other fields are passed over here; txn_pack.ts reads them.
      return entry(BATCH_GROUP_TXN_WRITES, CONTEXT);
    default:
      return entry(BATCH_GROUP_NONE);
  }
}

// @ts-ignore: decorator
@inline
export function groupOf(entry: u64): u32 {
  return <u32>entry & 15;
}

/** A row has no place for field 1001, so that changes places with an unknown field. */
const OWN_FIELD: u32 = 1001;
const NEED_EXPIRY_PLACE: u32 = 5;
const WRITE_ID_PLACE: u32 = (BATCH_COMMAND_WRITE_ID - BATCH_COMMAND_FIELDS) / 8;

// @ts-ignore: decorator
@inline
/** Returns a tag with the number under which the table and a row have its field. */
export function placedTag(entry: u64, tag: u32): u32 {
  const field = tag >>> 3;
  const group = groupOf(entry);
  if (group != BATCH_GROUP_TXN_READS && group != BATCH_GROUP_RAW_WRITES) return tag;
  const place = group == BATCH_GROUP_TXN_READS ? NEED_EXPIRY_PLACE : WRITE_ID_PLACE;
  if (field != OWN_FIELD && field != place) return tag;
  return tag ^ ((OWN_FIELD ^ place) << 3);
}

// @ts-ignore: decorator
@inline
/** Returns what field number `field` of a command is. */
export function kindOf(entry: u64, field: u32): u32 {
  return field < 16 ? <u32>(entry >>> (<u64>field << 2)) & 15 : 0;
}

// @ts-ignore: decorator
@inline
/** Returns the line of a raw write: its context, these fields, and write_id (see `placedTag`). */
function rawWrite(f2: u64, f3: u64, f4: u64, f5: u64 = 0, f6: u64 = 0): u64 {
  const writeId = <u64>BYTES << (<u64>WRITE_ID_PLACE << 2);
  return entry(BATCH_GROUP_RAW_WRITES, CONTEXT, f2, f3, f4, f5, f6) | writeId;
}

// @ts-ignore: decorator
@inline
/** Packs a line of the table into a constant, four bits for each argument. */
function entry(
  group: u64, f1: u64 = 0, f2: u64 = 0, f3: u64 = 0, f4: u64 = 0, f5: u64 = 0, f6: u64 = 0,
): u64 {
  return group | (f1 << 4) | (f2 << 8) | (f3 << 12) | (f4 << 16) | (f5 << 20) | (f6 << 24);
}
