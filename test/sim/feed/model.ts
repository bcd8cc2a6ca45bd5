/**
 * Every change that was ever committed, as the disks of the stores have seen it. It shares no code with
 * the feed: it reads the records of each write that an engine has finished, and all records that a
 * disk holds after a crash. So it also knows the versions that GC has deleted since.
 */

import { compareBytes, toHex } from "../../../src/base/index.js";
import { CF_PREFIX } from "../../../src/engine/index.js";
import { TreeCursor, type TreeNode } from "../../../src/engine/memory/tree.js";
import {
  API_VERSION,
  composeTs,
  decodeRawValue,
  hasExpired,
  keyAppendTs,
  keySplitTs,
  keyToRaw,
  parseWrite,
  WRITE_TYPE,
  type Write,
} from "../../../src/format/codec/index.js";
import { writeRecords } from "../../support/engine/records.js";
import type { StoreKind } from "../cluster/cluster.js";

/** A change of one key. Keys and values are in hex; an undefined value is none. */
export interface Change {
  readonly key: string;
  readonly startTs: bigint;
  readonly commitTs: bigint;
  readonly value: string | undefined;
  readonly oldValue: string | undefined;
  /** Of the value; 0n if it never expires. */
  readonly expiresTs?: bigint;
}

interface Version {
  readonly encoded: Uint8Array;
  readonly commitTs: bigint;
  readonly write: Write;
}

interface RawVersion {
  /** As in a write batch. */
  readonly stored: Uint8Array;
  readonly change: Change;
  /** Whether a range delete has removed it, so that a later scan cannot find it. */
  isErased: boolean;
}

const DATA_PREFIX = 0x7a;
const RAW_PREFIX = 0x72;

export class CommitLog {
  /** The greatest commit_ts so far. */
  newestTs = 0n;
  /** These three by the hex of a versioned key. */
  private readonly versions = new Map<string, Version>();
  private readonly longValues = new Map<string, string>();
  private readonly rawVersions = new Map<string, RawVersion>();

  constructor(private readonly hasRawKeys: boolean) {}

  /** Returns a kind of store whose disk this log follows. */
  following(kind: StoreKind): StoreKind {
    const start: StoreKind["start"] = (env) => {
      const { disk, engine } = env;
      const write = engine.writeBytes.bind(engine);
      engine.writeBytes = (representation, options) => {
        const copy = new Uint8Array(representation);
        const written = write(representation, options);
        // A write that fails ends its store, and counts at the restart if it has survived.
        written
          .then(
            () => this.onWritten(copy),
            () => {},
          )
          .catch(env.fail);
        return written;
      };
      this.onRestart(disk.newest);
      return kind.start(env);
    };
    return { ...kind, start };
  }

  private onWritten(representation: Uint8Array): void {
    for (const record of writeRecords(representation)) {
      if (record.kind === "put") this.add(record.key, record.value);
      // A store also clears ranges for snapshots, but then the column family of locks too.
      else if (record.kind === "deleteRange") this.erase(record.start, record.end, representation);
    }
  }

  /** Takes what a disk has kept in a crash, which may include a write that never finished. */
  private onRestart(disk: TreeNode): void {
    const cursor = new TreeCursor(disk);
    for (let on = cursor.seek(new Uint8Array(0)); on; on = cursor.next()) {
      this.add(cursor.key, cursor.value);
    }
  }

  /** Returns the changes of transactions, each with the value that its key had before. */
  txnChanges(): Change[] {
    const newest = new Map<string, Version>();
    const ascending = [...this.versions.values()].sort((a, b) => Number(a.commitTs - b.commitTs));
    return ascending.map((version) => {
      const { commitTs, encoded, write } = version;
      const key = toHex(keyToRaw(encoded));
      const old = newest.get(key);
      newest.set(key, version);
      const oldValue = old === undefined || hasExpired(old.write, commitTs) ? undefined : this.valueOf(old);
      const { expiresTs, startTs } = write;
      return { key, startTs, commitTs, value: this.valueOf(version), oldValue, expiresTs };
    });
  }

  /** Returns the versions of raw keys, without old values. */
  rawChanges(): readonly { readonly change: Change; readonly isErased: boolean }[] {
    return [...this.rawVersions.values()];
  }

  /** As `txnChanges` for raw keys, in a run without range deletes. */
  rawHistory(): Change[] {
    const newest = new Map<string, Change>();
    const changes = this.rawChanges().map(({ change }) => change);
    return changes
      .sort((a, b) => Number(a.commitTs - b.commitTs))
      .map((change) => {
        const { expiresTs = 0n, value } = newest.get(change.key) ?? {};
        newest.set(change.key, change);
        const isAlive = expiresTs === 0n || expiresTs > change.commitTs;
        return { ...change, oldValue: isAlive ? value : undefined };
      });
  }

  private valueOf({ encoded, write }: Version): string | undefined {
    if (write.type === WRITE_TYPE.delete) return undefined;
    if (write.shortValue !== undefined) return toHex(write.shortValue);
    return this.longValues.get(toHex(keyAppendTs(encoded, write.startTs))) ?? "lost";
  }

  private add(stored: Uint8Array, value: Uint8Array): void {
    const [cf, prefix, mode] = stored;
    if (prefix !== DATA_PREFIX || (cf !== CF_PREFIX.default && cf !== CF_PREFIX.write)) return;
    const name = toHex(stored.subarray(2));
    const { key: encoded, ts } = keySplitTs(stored.slice(2));
    if (cf === CF_PREFIX.write) {
      const write = parseWrite(value.slice());
      if (write.type !== WRITE_TYPE.put && write.type !== WRITE_TYPE.delete) return;
      this.versions.set(name, { encoded, commitTs: ts, write });
    } else if (!this.hasRawKeys || mode !== RAW_PREFIX) {
      this.longValues.set(name, toHex(value));
      return;
    } else {
      const raw = decodeRawValue(API_VERSION.V2, value);
      const change = {
        ...{ key: toHex(keyToRaw(encoded)), startTs: ts, commitTs: ts },
        ...{ value: raw.isDelete ? undefined : toHex(raw.value), oldValue: undefined },
        expiresTs: composeTs((raw.expireTs ?? 0n) * 1000n, 0n),
      };
      const isErased = this.rawVersions.get(name)?.isErased ?? false;
      this.rawVersions.set(name, { stored: stored.slice(), change, isErased });
    }
    if (ts > this.newestTs) this.newestTs = ts;
  }

  private erase(start: Uint8Array, end: Uint8Array, representation: Uint8Array): void {
    if (start[0] !== CF_PREFIX.default) return;
    const clearsLocks = [...writeRecords(representation)].some(
      (other) =>
        other.kind === "deleteRange" &&
        other.start[0] === CF_PREFIX.lock &&
        compareBytes(other.start.subarray(1), start.subarray(1)) === 0,
    );
    if (clearsLocks) return;
    for (const version of this.rawVersions.values()) {
      const { stored } = version;
      version.isErased ||= compareBytes(start, stored) <= 0 && compareBytes(stored, end) < 0;
    }
  }
}
