/** Samples of rows: all rows are equally likely to be in one. */
import { type Prng, TWO_32 } from "../../../base/index.js";

export interface Weighted<T> {
  readonly item: T;
  readonly weight: number;
}

/** Keeps the items with the largest random weights. */
export class WeightedSample<T> {
  private items: Weighted<T>[] = [];
  private floor = -1;
  /** Size of the items that are held. */
  bytes = 0;

  constructor(
    private readonly size: number,
    private readonly prng: Prng,
    private readonly sizeOf: (item: T) => number,
  ) {}

  /** `make` is called only for an item that is taken. */
  offer(make: () => T): void {
    const weight = randomWeight(this.prng);
    if (weight <= this.floor) return;
    const item = make();
    this.items.push({ item, weight });
    this.bytes += this.sizeOf(item);
    if (this.items.length >= 2 * this.size + 64) this.cut();
  }

  take(): readonly Weighted<T>[] {
    this.cut();
    return this.items;
  }

  private cut(): void {
    this.items.sort((a, b) => b.weight - a.weight);
    for (const { item } of this.items.splice(this.size)) this.bytes -= this.sizeOf(item);
    if (this.items.length === this.size) this.floor = this.items.at(-1)?.weight ?? -1;
  }
}

/** Returns 0 to 2^53 - 1. */
function randomWeight(prng: Prng): number {
  return (prng.nextU32() >>> 11) * TWO_32 + prng.nextU32();
}

/** Returns whether an item is in a sample with this share of all items. */
export function isTaken(prng: Prng, rate: number): boolean {
  return prng.nextU32() / TWO_32 < rate;
}
