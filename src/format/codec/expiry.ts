/**
 * The expiry of a transactional value: a timestamp of the TSO, 0n = never. Raw values have their own
 * (raw_value.ts).
 *
 * The lock or write record of a Put that expires begins with `E · expires_ts u64` in place of the type
 * `P`, and goes on like that of any Put. It is a type and no tagged field, because programs that do not
 * know expiry skip unknown tags, and would show the value for ever. An unknown type stops them.
 */
import { assert } from "../../base/index.js";
import { RecordWriter } from "./record_writer.js";
import { composeTs, TS_MAX, tsPhysical } from "./timestamp.js";

/** PERSISTED: the first byte of a lock or write record of a Put that expires. */
export const EXPIRING_PUT = 0x45;
const PUT = 0x50;

/** Whether a value is gone for a read at `ts`. */
export function hasExpired({ expiresTs }: { readonly expiresTs: bigint }, ts: bigint): boolean {
  return expiresTs !== 0n && expiresTs <= ts;
}

/** Returns the expiry that lies `ms` after `nowTs`. A time beyond all timestamps becomes the last one. */
export function expiresTsAfter(nowTs: bigint, ms: bigint): bigint {
  const atMs = tsPhysical(nowTs) + ms;
  return atMs > tsPhysical(TS_MAX) ? TS_MAX : composeTs(atMs, 0n);
}

/** Begins a lock or write record with its type, and with its expiry if it has one. */
export function beginRecord(type: number, expiresTs: bigint): RecordWriter {
  if (expiresTs === 0n) return new RecordWriter().byte(type);
  assert(type === PUT, "only a Put expires");
  return new RecordWriter().byte(EXPIRING_PUT).u64(expiresTs);
}
