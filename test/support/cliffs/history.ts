/** Draws some rows and what has happened to their range, and stores that as transactions or raw writes would have. */
import { concatBytes, MIB, type Prng, utf8 } from "../../../src/base/index.js";
import type { Engine, WriteBatch } from "../../../src/engine/index.js";
import {
  API_VERSION,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  rawValueSuffix,
  SHORT_VALUE_MAX_BYTES,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";

export const PASTS = ["overwritten", "deleted", "expired", "range deleted", "rolled back", "raw overwritten"] as const;
const HISTORY_BYTES_MAX = 24 * MIB;
const ENTRIES_MAX = 20_000;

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

type Shape = ReturnType<typeof drawShape>;

export class History {
  /** Above all commits and expiries. */
  now = 10n;
  readonly isRaw: boolean;
  readonly prefix: string;
  /** The byte with which each row's value is filled, in the order of the keys. */
  readonly rows = new Map<string, number>();
  private batch: WriteBatch;

  constructor(
    public engine: Engine,
    private readonly shape: Shape,
    private readonly prng: Prng,
  ) {
    this.isRaw = shape.past === "raw overwritten";
    this.prefix = this.isRaw ? "r\0\0\0row/" : "row/";
    this.batch = engine.newWriteBatch();
    for (let row = 0; row < shape.rows; row++) this.rows.set(`${this.prefix}${1000 + row}`, 0);
  }

  async store(): Promise<void> {
    const { depth, order, past } = this.shape;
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
    await this.flush();
  }

  update(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.add(key, "put");
    return this.flush();
  }

  private add(name: string, type: keyof typeof WRITE_TYPE, expiresTs = 0n): void {
    const { batch, now: startTs } = this;
    this.now += 4n;
    const at = (ts: bigint) => dataKey(keyAppendTs(keyFromRaw(utf8(name)), ts));
    const value = type === "put" ? new Uint8Array(this.shape.valueBytes).fill(this.prng.below(256)) : undefined;
    if (value && this.rows.has(name)) this.rows.set(name, value[0] as number);
    if (value && this.isRaw) {
      batch.put("default", at(startTs), concatBytes(value, rawValueSuffix(API_VERSION.V2, undefined, false)));
      return;
    }
    const isLong = value !== undefined && value.length > SHORT_VALUE_MAX_BYTES;
    if (isLong) batch.put("default", at(startTs), value);
    const write = newWrite({
      type: WRITE_TYPE[type],
      startTs,
      expiresTs,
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
