/**
 * The backup of transactional keys. Of each key it copies the write record that a read at the backup's
 * timestamp sees, with its commit_ts and its long value. An incremental backup takes only records above
 * its start, and deletions too. Source: tikv storage/mvcc/reader/scanner/forward.rs LatestEntryPolicy.
 */
import { compareBytes, EMPTY_BYTES, equalBytes, type KeyRange } from "../../base/index.js";
import {
  encodeWrite,
  hasExpired,
  isVersionOf,
  keyAppendTs,
  keyToRaw,
  keyTruncateTs,
  keyTs,
  LOCK_TYPE,
  type Lock,
  newWrite,
  parseLock,
  parseWrite,
  WRITE_TYPE,
  type Write,
} from "../../format/codec/index.js";
import { isFenceValid, lockConflict, type ReadError } from "../mvcc/index.js";
import { type ReadEntries, StoredEntries } from "./entries.js";
import type { Pieces } from "./pieces.js";
import type { TxnSelection } from "./types.js";

/** A region with more locks to read through is reported as locked: BR waits, and asks again. */
const COMMITTED_LOCKS_MAX = 16_384;

/** A write record of an encoded key. */
interface Version {
  readonly key: Uint8Array;
  readonly commitTs: bigint;
  readonly write: Write;
  /** Both as stored. */
  readonly versionedKey: Uint8Array;
  readonly record: Uint8Array;
}

/**
 * Returns a record for a cluster that lacks the newer versions of its key. A fence says that such a version
 * exists, and would hide the record from every later read.
 */
export function withoutFence(write: Write, record: Uint8Array): Uint8Array {
  return (write.gcFence ?? 0n) === 0n ? record : encodeWrite({ ...write, gcFence: 0n });
}

/**
 * The true commit_ts of a committed lock is not known here. The backup's own timestamp keeps the version
 * above all that earlier backups hold, and below all that later ones add.
 */
function versionOfLock(stored: Uint8Array, lock: Lock, commitTs: bigint): Version {
  const { expiresTs, shortValue, startTs, txnSource } = lock;
  const type = lock.type === LOCK_TYPE.put ? WRITE_TYPE.put : WRITE_TYPE.delete;
  const record = encodeWrite(newWrite({ type, startTs, shortValue, expiresTs, txnSource }));
  // Copies, because a view would keep its whole block in memory.
  const versionedKey = keyAppendTs(stored, commitTs);
  return {
    key: keyTruncateTs(versionedKey),
    commitTs,
    write: parseWrite(record),
    versionedKey,
    record,
  };
}

export class VersionsBackup {
  private readonly values: StoredEntries;
  /** Locks of transactions that the caller knows to be committed, in descending order of their keys. */
  private readonly committed: Version[] = [];

  constructor(
    private readonly selection: TxnSelection,
    private readonly range: KeyRange,
    private readonly read: ReadEntries,
    private readonly pieces: Pieces,
  ) {
    this.values = new StoredEntries(read, "default", range);
  }

  /** Returns what is in the way. The locks come first, so a locked range leaves no file behind. */
  async run(): Promise<ReadError | undefined> {
    return (await this.checkLocks()) ?? (await this.copyVersions());
  }

  private async checkLocks(): Promise<ReadError | undefined> {
    const { accessLocks, bypassLocks, endTs } = this.selection;
    const point = { ts: endTs, isolation: "si", bypassLocks, isReplicaRead: false } as const;
    const locks = new StoredEntries(this.read, "lock", this.range);
    for (await locks.more(); locks.valid; locks.next() || (await locks.more())) {
      const lock = parseLock(locks.value);
      const conflict = lockConflict(locks.key, lock, point);
      if (conflict === undefined) continue;
      const hasRoom = this.committed.length < COMMITTED_LOCKS_MAX;
      if (!hasRoom || !accessLocks.includes(lock.startTs)) return conflict;
      this.committed.push(versionOfLock(locks.key, lock, endTs));
    }
    this.committed.reverse();
    return undefined;
  }

  private async copyVersions(): Promise<ReadError | undefined> {
    const writes = new StoredEntries(this.read, "write", this.range);
    await writes.more();
    /** The last key whose version is chosen. Its older records do not count. */
    let decided = EMPTY_BYTES;
    while (writes.valid || this.committed.length > 0) {
      let version = this.takeCommitted(writes);
      if (version === undefined) {
        if (!isVersionOf(writes.key, decided)) version = this.decisive(writes.key, writes.value);
        if (!writes.next()) await writes.more();
        if (version === undefined) continue;
      }
      decided = version.key;
      if (!this.isWanted(version)) continue;
      const userKey = keyToRaw(version.key);
      if (this.pieces.isDue) await this.pieces.flush(userKey);
      const { shortValue, startTs, type } = version.write;
      if (type === WRITE_TYPE.put && shortValue === undefined) {
        const valueKey = keyAppendTs(version.key, startTs);
        if (!this.values.skipTo(valueKey)) await this.values.more(valueKey);
        const { key, valid, value } = this.values;
        if (!valid || !equalBytes(key, valueKey)) return { kind: "defaultNotFound", key: userKey };
        this.pieces.add("default", key, value).count(userKey, value);
      }
      this.addRecord(version, userKey);
    }
    return undefined;
  }

  /** Returns the next committed lock, if no stored record comes before its key. */
  private takeCommitted({ key, valid }: StoredEntries): Version | undefined {
    const next = this.committed.at(-1);
    const isFirst = next !== undefined && (!valid || compareBytes(next.key, key) < 0);
    return isFirst ? this.committed.pop() : undefined;
  }

  /** Returns a record if it decides what a read at the backup's timestamp sees. */
  private decisive(versionedKey: Uint8Array, record: Uint8Array): Version | undefined {
    const { endTs } = this.selection;
    const commitTs = keyTs(versionedKey);
    if (commitTs > endTs) return undefined;
    const write = parseWrite(record);
    const isData = write.type === WRITE_TYPE.put || write.type === WRITE_TYPE.delete;
    if (!isData && isFenceValid(write, endTs)) return undefined;
    return { key: keyTruncateTs(versionedKey), commitTs, write, versionedKey, record };
  }

  /** In an incremental backup, a deletion or an expired value must hide what earlier backups hold. */
  private isWanted({ commitTs, write }: Version): boolean {
    const { endTs, startTs } = this.selection;
    if (!isFenceValid(write, endTs)) return false;
    if (startTs !== 0n) return commitTs > startTs;
    return write.type === WRITE_TYPE.put && !hasExpired(write, endTs);
  }

  /** Each pair counts once: with its long value if it has one, otherwise here. */
  private addRecord({ commitTs, record, versionedKey, write }: Version, userKey: Uint8Array): void {
    const file = this.pieces.add("write", versionedKey, withoutFence(write, record));
    file.properties.onVersion(commitTs, write.type);
    const value = write.type === WRITE_TYPE.delete ? EMPTY_BYTES : write.shortValue;
    if (value !== undefined) file.count(userKey, value);
  }
}
