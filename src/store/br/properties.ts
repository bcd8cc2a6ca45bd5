/**
 * The properties that TiKV keeps in each table file. Where it ingests a file as it is, it needs them to
 * estimate the sizes of regions and to plan its GC. Their numbers are big-endian.
 * Source: tikv components/engine_rocks/src/{properties,mvcc_properties}.rs.
 */
import { concatBytes, EMPTY_BYTES, MIB } from "../../base/index.js";
import { dataKey, encodeU64, TS_MAX, WRITE_TYPE, type WriteType } from "../../format/codec/index.js";

/** The distance of two points in the index of sizes. */
const POINT_BYTES = 4 * MIB;
const POINT_KEYS = 40 * 1024;

const u64 = (number: number): Uint8Array => encodeU64(BigInt(number));

export class TikvProperties {
  private readonly points: Uint8Array[] = [];
  private bytes = 0;
  private keys = 0;
  private pointBytes = 0;
  private pointKeys = 0;
  private lastKey = EMPTY_BYTES;
  private readonly versions = { puts: 0, deletes: 0, minTs: TS_MAX, maxTs: 0n };

  /** The key must stay as it is until the next call. */
  onEntry(key: Uint8Array, value: Uint8Array): void {
    this.bytes += 1 + key.length + value.length;
    this.keys++;
    this.lastKey = key;
    const isFar = this.bytes - this.pointBytes >= POINT_BYTES || this.keys - this.pointKeys >= POINT_KEYS;
    if (isFar || this.keys === 1) this.addPoint();
  }

  /** Counts a write record. A backup has one for each key. */
  onVersion(commitTs: bigint, type: WriteType): void {
    const { versions } = this;
    if (type === WRITE_TYPE.put) versions.puts++;
    else versions.deletes++;
    if (commitTs < versions.minTs) versions.minTs = commitTs;
    if (commitTs > versions.maxTs) versions.maxTs = commitTs;
  }

  finish(): Readonly<Record<string, Uint8Array>> {
    if (this.pointKeys < this.keys) this.addPoint();
    const sizes = { "tikv.range_index": concatBytes(...this.points) };
    const { deletes, maxTs, minTs, puts } = this.versions;
    if (puts + deletes === 0) return sizes;
    return {
      "tikv.max_row_versions": u64(1),
      "tikv.max_ts": encodeU64(maxTs),
      "tikv.min_ts": encodeU64(minTs),
      "tikv.num_deletes": u64(deletes),
      "tikv.num_puts": u64(puts),
      "tikv.num_rows": u64(puts + deletes),
      "tikv.num_versions": u64(puts + deletes),
      ...sizes,
    };
  }

  private addPoint(): void {
    const key = dataKey(this.lastKey);
    this.points.push(concatBytes(u64(key.length), key, u64(this.bytes), u64(this.keys)));
    this.pointBytes = this.bytes;
    this.pointKeys = this.keys;
  }
}
