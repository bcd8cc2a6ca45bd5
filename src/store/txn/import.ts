/**
 * Bulk loads: pairs become committed versions without a lock or a check, and the loader asks afterwards
 * which keys it has written twice. TiDB builds indexes this way.
 * Source: tikv components/sst_importer/src/sst_writer.rs, src/import/duplicate_detect.rs.
 */
import { assert } from "../../base/index.js";
import {
  hasExpired,
  isVersionOf,
  keyAppendTs,
  keyTruncateTs,
  keyTs,
  newWrite,
  parseWrite,
  SHORT_VALUE_MAX_BYTES,
  WRITE_TYPE,
  type Write,
} from "../../format/codec/index.js";
import type { MvccCursor, MvccSnapshot, MvccTxn } from "../mvcc/index.js";

export interface ImportedPair {
  /** Encoded. */
  readonly key: Uint8Array;
  /** undefined: the key is deleted. */
  readonly value: Uint8Array | undefined;
}

/** Adds a version that begins and is committed at the timestamp of `txn`. */
export function importPair(txn: MvccTxn, { key, value }: ImportedPair, txnSource: bigint): void {
  const { startTs } = txn;
  const isLong = value !== undefined && value.length > SHORT_VALUE_MAX_BYTES;
  if (isLong) txn.putValue(key, startTs, value);
  const type = value === undefined ? WRITE_TYPE.delete : WRITE_TYPE.put;
  const shortValue = isLong ? undefined : value;
  txn.putWrite(key, startTs, newWrite({ type, startTs, shortValue, txnSource }));
}

/** Keys are encoded; an empty endKey is the end of the region. */
export interface DuplicatesRequest {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  /** The load has written above it. */
  readonly minCommitTs: bigint;
  readonly keyOnly: boolean;
}

export interface Duplicate {
  /** Encoded. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly commitTs: bigint;
}

export interface DuplicatesPage {
  /** By key, then newest first. */
  readonly duplicates: readonly Duplicate[];
  /** Where the next page starts; undefined after the last. */
  readonly nextKey: Uint8Array | undefined;
}

/** A page ends with the key at which it has looked at so many keys, or found so many bytes. */
const PAGE_KEYS = 1024;
const PAGE_BYTES = 1024 * 1024;

const EMPTY = new Uint8Array(0);

/**
 * Returns the values of keys that got one above `minCommitTs` while they had one already: those above
 * it, and the one that was there before. It skips locks and rollbacks, and a delete hides what is older. TiKV instead
 * fails on a key whose newest record is not a put.
 */
export function findDuplicates(snapshot: MvccSnapshot, request: DuplicatesRequest): DuplicatesPage {
  const cursor = snapshot.cursor("write", { lower: request.startKey, upper: request.endKey });
  try {
    const duplicates: Duplicate[] = [];
    let bytes = 0;
    cursor.seekToFirst();
    for (let keys = 0; cursor.valid; keys++) {
      const key = keyTruncateTs(cursor.key());
      if (keys === PAGE_KEYS || bytes >= PAGE_BYTES) return { duplicates, nextKey: key };
      const puts = stackedPuts(cursor, key, request.minCommitTs);
      if (puts.length < 2) continue;
      for (const { commitTs, write } of puts) {
        const value = request.keyOnly ? EMPTY : valueOfPut(snapshot, key, write);
        duplicates.push({ key, value, commitTs });
        bytes += key.length + value.length;
      }
    }
    return { duplicates, nextKey: undefined };
  } finally {
    cursor.close();
  }
}

interface Put {
  readonly commitTs: bigint;
  readonly write: Write;
}

/**
 * Returns the newest puts of a key, down to a delete, to a put that had expired when the next one
 * came, or to the first at or below `minCommitTs`. Leaves the cursor at the next key.
 */
function stackedPuts(cursor: MvccCursor, key: Uint8Array, minCommitTs: bigint): Put[] {
  const puts: Put[] = [];
  let isComplete = false;
  for (; cursor.valid; cursor.next()) {
    const versioned = cursor.key();
    if (!isVersionOf(versioned, key)) break;
    if (isComplete) continue;
    const [commitTs, write] = [keyTs(versioned), parseWrite(cursor.value())];
    if (write.type === WRITE_TYPE.delete) isComplete = true;
    if (write.type !== WRITE_TYPE.put) continue;
    const wasGone = hasExpired(write, puts.at(-1)?.commitTs ?? 0n);
    if (!wasGone) puts.push({ commitTs, write });
    isComplete = wasGone || commitTs <= minCommitTs;
  }
  return puts;
}

function valueOfPut(snapshot: MvccSnapshot, key: Uint8Array, write: Write): Uint8Array {
  const value = write.shortValue ?? snapshot.get("default", keyAppendTs(key, write.startTs));
  assert(value !== undefined, "a put without a short value has a long one");
  return value;
}
