/**
 * Reads stored records for the feed. With API V1, raw requests can put any bytes into any column
 * family. What is no record of a transaction is passed over, so that it cannot stop a feed for good.
 */
import { LOGICAL_BITS, latin1, TikvError, U64_MAX } from "../../base/index.js";
import {
  API_VERSION,
  decodeRawValue,
  keySplitTs,
  keyToRaw,
  LOCK_TYPE,
  type Lock,
  parseLock,
  parseWrite,
  WRITE_TYPE,
  type Write,
} from "../../format/codec/index.js";

/** A key in both of its forms. */
export interface FeedKey {
  readonly encoded: Uint8Array;
  readonly user: Uint8Array;
}

/** A lock that will change its key if it is committed. */
export interface ChangeLock {
  readonly key: FeedKey;
  readonly lock: Lock;
}

/** A record of the write CF. */
export interface WriteVersion {
  readonly key: FeedKey;
  readonly ts: bigint;
  readonly write: Write;
}

/** A Put or Delete of an encoded key. */
export interface KeyChange {
  readonly key: string;
  readonly commitTs: bigint;
  /** 0n means never. */
  readonly expiresTs: bigint;
}

function unlessForeign<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (error instanceof TikvError && error.code.startsWith("KV:Codec:")) return undefined;
    throw error;
  }
}

export function feedKeyOf(encoded: Uint8Array): FeedKey {
  return { encoded, user: keyToRaw(encoded) };
}

/** Returns an entry of the lock CF if it is a Put or a Delete. */
export function changeLockOf(encoded: Uint8Array, record: Uint8Array): ChangeLock | undefined {
  return unlessForeign(() => {
    const lock = parseLock(record);
    const changes = lock.type === LOCK_TYPE.put || lock.type === LOCK_TYPE.delete;
    return changes ? { key: feedKeyOf(encoded), lock } : undefined;
  });
}

/** Returns an entry of the write CF. */
export function writeVersionOf(versioned: Uint8Array, record: Uint8Array): WriteVersion | undefined {
  return unlessForeign(() => {
    const { key, ts } = keySplitTs(versioned);
    return { key: feedKeyOf(key), ts, write: parseWrite(record) };
  });
}

export function isChange({ type }: Write): boolean {
  return type === WRITE_TYPE.put || type === WRITE_TYPE.delete;
}

/** Returns the expiry of a raw value, which is stored in seconds, as a timestamp. */
export function rawExpiresTs(seconds = 0n): bigint {
  const expiresTs = (seconds * 1000n) << LOGICAL_BITS;
  return expiresTs > U64_MAX ? U64_MAX : expiresTs;
}

export function txnChangeOf(version: WriteVersion | undefined): KeyChange | undefined {
  if (version === undefined || !isChange(version.write)) return undefined;
  const { key, ts, write } = version;
  return { key: latin1(key.encoded), commitTs: ts, expiresTs: write.expiresTs };
}

export function rawChangeOf(versioned: Uint8Array, stored: Uint8Array): KeyChange {
  const { key, ts } = keySplitTs(versioned);
  const { expireTs } = decodeRawValue(API_VERSION.V2, stored);
  return { key: latin1(key), commitTs: ts, expiresTs: rawExpiresTs(expireTs) };
}

/** Returns the timestamp at which the transaction of a lock has last seen its key. */
export function readTsOf({ forUpdateTs, startTs }: Lock): bigint {
  return forUpdateTs > startTs ? forUpdateTs : startTs;
}
