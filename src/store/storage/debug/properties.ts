/**
 * Counts what a range of a store holds, and sums it up in a checksum by which replicas are compared.
 * Each replica collects garbage in its own time, so the checksum leaves out what GC may delete at the
 * store's safe point. Names: tikv src/server/debug.rs get_region_properties.
 */

import { EMPTY_BYTES, type KeyRange, TikvError } from "../../../base/index.js";
import { xxh64 } from "../../../base/os/index.js";
import type { Snapshot } from "../../../engine/index.js";
import {
  API_VERSION,
  hasExpired,
  isVersionOf,
  keyAppendTs,
  keyTruncateTs,
  keyTs,
  parseLock,
  parseWrite,
  WRITE_TYPE,
} from "../../../format/codec/index.js";
import { type JobScheduler, type Page, type Portion, readPage } from "../../jobs/index.js";
import { DATA_CFS, readGcSafePoint, readStoreIdent } from "../../raftstore/index.js";

export type Properties = Readonly<Record<string, number | bigint | string>>;

type DataCf = (typeof DATA_CFS)[number];

/** Few, because each may have megabytes. */
const VALUES_PER_STEP = 16;

function hashOf(cf: DataCf, key: Uint8Array, value: Uint8Array): bigint {
  return xxh64(value, xxh64(key, BigInt(DATA_CFS.indexOf(cf))));
}

class Census {
  private readonly cfs = {
    default: { entries: 0, bytes: 0 },
    lock: { entries: 0, bytes: 0 },
    write: { entries: 0, bytes: 0 },
  };
  private readonly counts = {
    rows: 0,
    puts: 0,
    deletes: 0,
    versions: 0,
    rowVersionsMax: 0,
    errors: 0,
  };
  private minTs: bigint | undefined;
  private maxTs = 0n;
  /** A sum, so that an entry can be taken out again. */
  private sum = 0n;
  /** The key whose versions are being read. `isSettled`: the rest of them is garbage. */
  private row = { key: EMPTY_BYTES, versions: 0, isSettled: false };
  private readonly safePoint: bigint;
  /** API V2 gives raw pairs timestamps too. */
  private readonly hasRawVersions: boolean;

  /** The keys of long values that are garbage, and are still to be taken out of the sum. */
  readonly garbage: Uint8Array[] = [];

  constructor(snapshot: Snapshot) {
    this.safePoint = readGcSafePoint(snapshot) ?? 0n;
    this.hasRawVersions = readStoreIdent(snapshot)?.apiVersion === API_VERSION.V2;
  }

  add(cf: DataCf, key: Uint8Array, value: Uint8Array): void {
    this.cfs[cf].entries++;
    this.cfs[cf].bytes += key.length + value.length;
    this.sum += hashOf(cf, key, value);
    try {
      if (cf === "write") this.addWrite(key, value);
      else if (cf === "lock") this.addTs(parseLock(value).startTs);
      else if (this.hasRawVersions) this.addTs(keyTs(key));
    } catch (error) {
      // Damage, or a raw pair that a client has put into a column family of transactions.
      if (!(error instanceof TikvError) || !error.code.startsWith("KV:Codec:")) throw error;
      this.counts.errors++;
    }
  }

  takeOut(keys: readonly Uint8Array[], values: readonly (Uint8Array | undefined)[]): void {
    for (const [at, value] of values.entries()) {
      if (value !== undefined) this.sum -= hashOf("default", keys[at] as Uint8Array, value);
    }
  }

  properties(): Properties {
    const { cfs, counts } = this;
    const sizes = DATA_CFS.flatMap((cf) => [
      [`${cf}cf.num_entries`, cfs[cf].entries],
      [`${cf}cf.size`, cfs[cf].bytes],
    ]);
    return {
      "mvcc.min_ts": this.minTs ?? 0n,
      "mvcc.max_ts": this.maxTs,
      "mvcc.num_rows": counts.rows,
      "mvcc.num_puts": counts.puts,
      "mvcc.num_deletes": counts.deletes,
      "mvcc.num_versions": counts.versions,
      "mvcc.max_row_versions": counts.rowVersionsMax,
      "mvcc.num_errors": counts.errors,
      ...Object.fromEntries(sizes),
      "gc.safe_point": this.safePoint,
      checksum: BigInt.asUintN(64, this.sum).toString(16).padStart(16, "0"),
    };
  }

  private addTs(ts: bigint): void {
    if (this.minTs === undefined || ts < this.minTs) this.minTs = ts;
    if (ts > this.maxTs) this.maxTs = ts;
  }

  private addWrite(key: Uint8Array, value: Uint8Array): void {
    const { counts } = this;
    const write = parseWrite(value);
    const { shortValue, startTs, type } = write;
    const commitTs = keyTs(key);
    if (!isVersionOf(key, this.row.key)) {
      this.row = { key: keyTruncateTs(key), versions: 0, isSettled: false };
      counts.rows++;
    }
    const { row } = this;
    const [isPut, isDelete] = [type === WRITE_TYPE.put, type === WRITE_TYPE.delete];
    counts.versions++;
    counts.rowVersionsMax = Math.max(counts.rowVersionsMax, ++row.versions);
    if (isPut) counts.puts++;
    if (isDelete) counts.deletes++;
    this.addTs(commitTs);
    if (commitTs > this.safePoint) return;
    const isGarbage = row.isSettled || !isPut || hasExpired(write, this.safePoint);
    row.isSettled ||= isPut || isDelete;
    if (!isGarbage) return;
    this.sum -= hashOf("write", key, value);
    if (!isPut || shortValue !== undefined) return;
    this.garbage.push(keyAppendTs(row.key, startTs));
  }
}

/** Reads a range of engine keys whole. Rejects with the reason of `signal`. */
export async function propertiesOf(
  snapshot: Snapshot,
  range: KeyRange,
  signal: AbortSignal,
  scheduler: JobScheduler,
): Promise<Properties> {
  const census = new Census(snapshot);
  for (const cf of DATA_CFS) {
    const use = ({ keys, rest, values }: Page): KeyRange | undefined => {
      for (const [at, key] of keys.entries()) census.add(cf, key, values[at] as Uint8Array);
      return rest;
    };
    for (let rest: KeyRange | undefined = range; rest !== undefined; signal.throwIfAborted()) {
      const unread: KeyRange = rest;
      const read = (portion: Portion): Page => readPage(snapshot, cf, unread, portion);
      rest = await scheduler.read("region_properties", { snapshot, read, use });
      while (census.garbage.length > 0) {
        const keys = census.garbage.splice(0, VALUES_PER_STEP);
        await scheduler.read("region_properties", {
          snapshot,
          read: () => snapshot.multiGet("default", keys),
          use: (values) => census.takeOut(keys, values),
        });
      }
    }
  }
  return census.properties();
}
