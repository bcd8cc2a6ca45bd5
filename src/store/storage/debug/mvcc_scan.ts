/** Everything that a store holds of transactional keys, whichever regions they are in. */
import { compareBytes, type KeyRange, MIB } from "../../../base/index.js";
import type { Iter, Snapshot } from "../../../engine/index.js";
import { isVersionOf, keyAppendTs, keyTruncateTs, keyTs, parseLock, parseWrite } from "../../../format/codec/index.js";
import type { Version } from "../../mvcc/index.js";
import type { MvccInfo } from "../../txn/index.js";

export interface MvccPage {
  /** Their keys are engine keys without a timestamp. */
  readonly rows: readonly { readonly key: Uint8Array; readonly info: MvccInfo }[];
  /** Where the next page starts; undefined after the last. */
  readonly next: Uint8Array | undefined;
}

/** A page ends after the key with which it reaches one of these. */
const PAGE_RECORDS = 256;
const PAGE_BYTES = MIB;

/** Reads the first key of both iterators, and moves them past it. */
function takeInfo(snapshot: Snapshot, key: Uint8Array, locks: Iter, versions: Iter): MvccInfo {
  const isLocked = locks.valid && compareBytes(locks.key(), key) === 0;
  const lock = isLocked ? parseLock(locks.value()) : undefined;
  if (isLocked) locks.next();
  const writes: Version[] = [];
  for (; versions.valid && isVersionOf(versions.key(), key); versions.next()) {
    writes.push({ commitTs: keyTs(versions.key()), write: parseWrite(versions.value()) });
  }
  const records = [...(lock === undefined ? [] : [lock]), ...writes.map(({ write }) => write)];
  const values = records.flatMap(({ shortValue, startTs }) => {
    const value = shortValue ? undefined : snapshot.get("default", keyAppendTs(key, startTs));
    return value === undefined ? [] : [{ startTs, value }];
  });
  return { lock, writes, values };
}

/** Returns the first keys of a range that have a lock or a version. Throws KV:Codec:* for damage. */
export function mvccPage(snapshot: Snapshot, { start: lower, end: upper }: KeyRange): MvccPage {
  const options = { lower, upper, fillCache: false };
  const [locks, versions] = [snapshot.iterate("lock", options), snapshot.iterate("write", options)];
  const rows: MvccPage["rows"][number][] = [];
  try {
    locks.seekToFirst();
    versions.seekToFirst();
    for (let [records, bytes] = [0, 0]; ;) {
      const heads = locks.valid ? [locks.key()] : [];
      if (versions.valid) heads.push(keyTruncateTs(versions.key()));
      const [key] = heads.sort(compareBytes);
      if (key === undefined || records >= PAGE_RECORDS || bytes >= PAGE_BYTES) return { rows, next: key };
      const info = takeInfo(snapshot, key, locks, versions);
      rows.push({ key, info });
      records += 1 + info.writes.length;
      for (const { value } of info.values) bytes += value.length;
    }
  } finally {
    locks.close();
    versions.close();
  }
}
