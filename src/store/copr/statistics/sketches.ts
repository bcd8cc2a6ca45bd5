/**
 * How many different values a column has (FM sketch), and how often each comes (count-min sketch).
 * Source: tikv src/coprocessor/statistics/{fmsketch,cmsketch}.rs.
 */
import { TWO_32 } from "../../../base/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import { add as addHalves, h1, h2, murmur3, type U64Halves } from "./murmur3.js";

const toU64 = ({ low, high }: Readonly<U64Halves>): bigint => (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);

export class FmSketch {
  /** The lower halves of the hashes, by their upper ones: no value costs a bigint. */
  private readonly hashes = new Map<number, number[]>();
  private size = 0;
  /** Ones from the lowest bit on: hashes with one of these bits are not kept. No Region fills 32. */
  private mask = 0;

  constructor(private readonly sizeMax: number) {}

  /** Counts the value in `[start, end)` of bytes. */
  insert(bytes: Uint8Array, start = 0, end = bytes.length): void {
    murmur3(bytes, start, end);
    const { high, low } = h1;
    if ((low & this.mask) !== 0) return;
    const lows = this.hashes.get(high);
    if (lows === undefined) this.hashes.set(high, [low]);
    else if (lows.includes(low)) return;
    else lows.push(low);
    if (++this.size > this.sizeMax) this.halve();
  }

  private halve(): void {
    this.mask = (this.mask << 1) | 1;
    for (const [high, lows] of this.hashes) {
      const kept = lows.filter((low) => (low & this.mask) === 0);
      this.size -= lows.length - kept.length;
      if (kept.length === 0) this.hashes.delete(high);
      else this.hashes.set(high, kept);
    }
  }

  toPb(): tipb.IFMSketch {
    const hashset = [...this.hashes].flatMap(([high, lows]) => lows.map((low) => fromBigInt(toU64({ low, high }))));
    return { mask: this.mask >>> 0, hashset };
  }
}

/** Largest width of a row; a wider one is a mistake, or an attack on memory. */
const WIDTH_MAX = 1 << 20;
const DEPTH_MAX = 64;

export class CmSketch {
  private readonly rows: Uint32Array[];

  private constructor(
    depth: number,
    private readonly width: number,
  ) {
    this.rows = Array.from({ length: depth }, () => new Uint32Array(width));
  }

  /** Returns a sketch; undefined when none is wanted. */
  static of(depth: number, width: number): CmSketch | undefined {
    if (depth <= 0 || width <= 0) return undefined;
    return new CmSketch(Math.min(depth, DEPTH_MAX), Math.min(width, WIDTH_MAX));
  }

  insert(value: Uint8Array): void {
    murmur3(value);
    this.add(1);
  }

  /** Takes a value out that came `count` times. */
  remove(value: Uint8Array, count: number): void {
    murmur3(value);
    this.add(-count);
  }

  /** Row i counts the last hash at h1 + i * h2. */
  private add(count: number): void {
    const { width } = this;
    for (const row of this.rows) {
      const at = (((h1.high >>> 0) % width) * TWO_32 + (h1.low >>> 0)) % width;
      row[at] = Math.min(0xffff_ffff, Math.max(0, (row[at] as number) + count));
      addHalves(h1, h2);
    }
  }

  toPb(topN: readonly tipb.ICMSketchTopN[] = []): tipb.ICMSketch {
    return { rows: this.rows.map((row) => ({ counters: [...row] })), topN: [...topN] };
  }
}
