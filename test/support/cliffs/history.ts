/** Draws some rows and what has happened to their range, and stores that as transactions or raw writes would have. */
import { concatBytes, MIB, type Prng, utf8 } from "../../../src/base/index.js";
import type { Engine, WriteBatch } from "../../../src/engine/index.js";
import {
  API_VERSION,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  LAST_CHANGE_UNKNOWN,
  newWrite,
  rawValueSuffix,
  SHORT_VALUE_MAX_BYTES,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";

export const PASTS = ["overwritten", "deleted", "expired", "range deleted", "rolled back", "raw overwritten"] as const;
const HISTORY_BYTES_MAX = 24 * MIB;
const ENTRIES_MAX = 20_000;
const TTL = 1n << 40n;

export function drawShape(prng: Prng, past: (typeof PASTS)[number]) {
  const valueBytes = prng.pick([10, 10, 100, 300, 800, 5000, 64_000, 1_000_000]);
  const most = Math.min(ENTRIES_MAX, Math.floor(HISTORY_BYTES_MAX / valueBytes));
  const rows = Math.min(prng.pick([20, 100]), most >> 3);
  return {
    past,
    valueBytes,
    rows,
    /** For each row: its versions, or with it the dead keys beside it. */
    depth: Math.min(prng.pick([1, 8, 40, 40, 300, 300, 1000]), Math.floor(most / rows)),
    order: prng.pick(["ascending", "descending", "random"] as const),
  };
}

export interface Shape extends ReturnType<typeof drawShape> {
  /** All keys are padded to this length. */
  readonly keyBytes?: number;
  /** The Lock records above the value of each of the first `lockedRows` rows. */
  readonly locks?: number;
  readonly lockedRows?: number;
  /** The updates of each row since a snapshot was opened. */
  readonly laterUpdates?: number;
  /** Whether the rows have a TTL, which has not passed. */
  readonly hasTtl?: boolean;
  /** Whether raw keys are those of API V1, which have no versions. */
  readonly isV1?: boolean;
}

/** What a read at one timestamp sees. */
export type View = Pick<History, "now" | "rows">;

export class History {
  /** Above all commits and expiries. */
  now = 10n;
  readonly isRaw: boolean;
  readonly prefix: string;
  /** The byte with which each row's value is filled, in the order of the keys. */
  readonly rows = new Map<string, number>();
  /** With `laterUpdates`. */
  snapshot: View | undefined;
  private batch: WriteBatch;

  constructor(
    public engine: Engine,
    readonly shape: Shape,
    private readonly prng: Prng,
  ) {
    this.isRaw = shape.past === "raw overwritten";
    this.prefix = this.isRaw && !shape.isV1 ? "r\0\0\0row/" : "row/";
    this.batch = engine.newWriteBatch();
    for (let row = 0; row < shape.rows; row++) this.rows.set(`${this.prefix}${1000 + row}`, 0);
  }

  async store(): Promise<void> {
    const { depth, laterUpdates, lockedRows, locks = 0, order, past } = this.shape;
    const keys = [...this.rows.keys()];
    if (order === "descending") keys.reverse();
    if (order === "random") this.prng.shuffle(keys);
    for (let round = 1; round < depth; round++) {
      for (const [i, key] of keys.entries()) {
        // A range delete leaves one long run, at either end of the rows.
        const dead = past === "range deleted" ? `${this.prefix}${i % 2 ? "0" : "9"}/${i}/${round}` : `${key}/${round}`;
        if (past === "expired") this.add(dead, "put", this.now + 3n);
        else if (past === "rolled back") this.add(round % 2 ? key : dead, "rollback");
        else if (past.endsWith("overwritten")) this.add(key, "put");
        else for (const type of ["put", "delete"] as const) this.add(dead, type);
      }
      if (this.batch.sizeBytes > MIB) await this.flush();
    }
    await this.update(keys);
    if (past === "rolled back") for (const key of keys) this.add(key, "rollback");
    for (const key of locks > 0 ? keys.slice(0, lockedRows) : []) {
      const ts = this.now + 1n;
      this.add(key, "put");
      for (let versions = 1n; versions <= locks; versions++) this.add(key, "lock", 0n, { ts, versions });
    }
    await this.flush();
    if (laterUpdates === undefined) return;
    this.snapshot = { now: this.now, rows: new Map(this.rows) };
    for (let round = 0; round < laterUpdates; round++) await this.update(keys);
  }

  keyOf(name: string): string {
    return name.padEnd(this.shape.keyBytes ?? 0);
  }

  update(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.add(key, "put", this.shape.hasTtl ? this.now + TTL : 0n);
    return this.flush();
  }

  private add(name: string, type: keyof typeof WRITE_TYPE, expiresTs = 0n, lastChange = LAST_CHANGE_UNKNOWN): void {
    const { batch, now: startTs } = this;
    this.now += 4n;
    const key = utf8(this.keyOf(name));
    const at = (ts: bigint) => dataKey(keyAppendTs(keyFromRaw(key), ts));
    const value = type === "put" ? new Uint8Array(this.shape.valueBytes).fill(this.prng.below(256)) : undefined;
    if (value && this.rows.has(name)) this.rows.set(name, value[0] as number);
    if (value && this.isRaw) {
      if (this.shape.isV1) batch.put("default", dataKey(key), value);
      else batch.put("default", at(startTs), concatBytes(value, rawValueSuffix(API_VERSION.V2, undefined, false)));
      return;
    }
    const isLong = value !== undefined && value.length > SHORT_VALUE_MAX_BYTES;
    if (isLong) batch.put("default", at(startTs), value);
    const write = newWrite({
      type: WRITE_TYPE[type],
      startTs,
      expiresTs,
      lastChange,
      shortValue: isLong ? undefined : value,
    });
    batch.put("write", at(type === "rollback" ? startTs : startTs + 1n), encodeWrite(write));
  }

  private flush(): Promise<void> {
    const { batch } = this;
    this.batch = this.engine.newWriteBatch();
    return this.engine.write(batch, { sync: false });
  }
}
