/**
 * What the engine knows of versions, so that fetches and pages can leave out those that nobody sees. The key of a
 * version is `CF prefix · data prefix · encoded key · timestamp`, and newer ones sort first. No encoded key begins with
 * another, so the versions of a key lie side by side. Raw keys of API V1 can have any form. Pure. Hot path.
 */
import { rethrowAssertion } from "../base/index.js";
import { EXPIRING_PUT, keyAppendTs, keyTs, parseWrite, WRITE_TYPE, type Write } from "../format/codec/index.js";
import { CF_PREFIX } from "./cf.js";

export const TIMESTAMP_BYTES = 8;
const PREFIXES_BYTES = 2;
/** An encoded key consists of groups. The last byte of each is GROUP_FOLLOWS, less the zeros that pad it. */
const GROUP_BYTES = 9;
const GROUP_FOLLOWS = 0xff;

/** Returns where the encoded key in `bytes[at, end)` ends; -1 if there is no whole one. */
function encodedEnd(bytes: Uint8Array, at: number, end: number): number {
  if (bytes[at] !== CF_PREFIX.write && bytes[at] !== CF_PREFIX.default) return -1;
  for (let next = at + PREFIXES_BYTES + GROUP_BYTES; next <= end; next += GROUP_BYTES) {
    const padding = GROUP_FOLLOWS - (bytes[next - 1] as number);
    if (padding === 0) continue;
    // By their length alone, all raw keys of 17 bytes would pass for versions.
    if (padding >= GROUP_BYTES) return -1;
    for (let zero = next - 1 - padding; zero < next - 1; zero++) if (bytes[zero] !== 0) return -1;
    return next;
  }
  return -1;
}

export function isVersion(bytes: Uint8Array, at: number, end: number): boolean {
  const keyEnd = encodedEnd(bytes, at, end);
  return keyEnd >= 0 && keyEnd + TIMESTAMP_BYTES === end;
}

/** Returns whether one key can have versions on both sides of a bound. */
export function splitsVersions(bound: Uint8Array): boolean {
  const keyEnd = encodedEnd(bound, 0, bound.length);
  if (keyEnd < 0 || keyEnd === bound.length) return false;
  const tsEnd = keyEnd + TIMESTAMP_BYTES;
  return bound.length <= tsEnd || timestampAt(bound, tsEnd) !== 0n;
}

/** Returns whether `other[otherAt, otherEnd)` begins like the version `bytes[at, end)`, up to its timestamp. */
export function sharesKey(
  bytes: Uint8Array,
  at: number,
  end: number,
  other: Uint8Array,
  otherAt: number,
  otherEnd: number,
): boolean {
  const length = end - at - TIMESTAMP_BYTES;
  if (length < 1 || otherEnd - otherAt < length) return false;
  // Neighbours differ near their ends.
  for (let i = length - 1; i >= 0; i--) if (bytes[at + i] !== other[otherAt + i]) return false;
  return true;
}

export function timestampAt(bytes: Uint8Array, keyEnd: number): bigint {
  return keyTs(bytes.subarray(keyEnd - TIMESTAMP_BYTES, keyEnd));
}

/** Returns the bound before all that begin like `key`, up to its timestamp. It is a view. */
export function beforeVersions(key: Uint8Array): Uint8Array {
  return key.subarray(0, Math.max(1, key.length - TIMESTAMP_BYTES));
}

/** Returns the first key after all that begin like `key`, up to its timestamp. */
export function afterVersions(key: Uint8Array): Uint8Array {
  let length = Math.max(1, key.length - TIMESTAMP_BYTES);
  while (key[length - 1] === 0xff) length--;
  const end = key.slice(0, length);
  end[length - 1] = (end[length - 1] as number) + 1;
  return end;
}

/** Returns whether a reader that sees a version needs no older one. Lock and Rollback records hide nothing. */
export function hidesOlder(cfPrefix: number, bytes: Uint8Array, valueAt: number, valueEnd: number): boolean {
  if (cfPrefix !== CF_PREFIX.write) return true;
  const type = valueAt < valueEnd ? bytes[valueAt] : undefined;
  return type === WRITE_TYPE.put || type === WRITE_TYPE.delete || type === EXPIRING_PUT;
}

/** Returns from when on a write record shows no value: 0n if it never does; undefined if it always does. */
export function valueEndOf(record: Uint8Array): bigint | undefined {
  const [type] = record;
  if (type === EXPIRING_PUT) return readableWrite(record)?.expiresTs || undefined;
  const isEmpty = type === WRITE_TYPE.delete || type === WRITE_TYPE.lock || type === WRITE_TYPE.rollback;
  return isEmpty ? 0n : undefined;
}

/** Returns the key of the long value to which a write record points, if it does. */
export function longValueKey(key: Uint8Array, record: Uint8Array): Uint8Array | undefined {
  const write = readableWrite(record);
  if (write?.type !== WRITE_TYPE.put || write.shortValue !== undefined) return undefined;
  const valueKey = keyAppendTs(beforeVersions(key), write.startTs);
  valueKey[0] = CF_PREFIX.default;
  return valueKey;
}

function readableWrite(record: Uint8Array): Write | undefined {
  try {
    return parseWrite(record);
  } catch (error) {
    rethrowAssertion(error);
    // Damage is reported by the read that needs the record.
    return undefined;
  }
}
