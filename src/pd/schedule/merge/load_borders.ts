/**
 * The borders that splits by load have made, with the rate that made each necessary. Rates can be compared wherever the
 * Regions are led, which the loads of event loops cannot. A new leader of PD knows no border: it may merge once too
 * early, and then learns from the next split. PURE.
 */
import { toHex } from "../../../base/index.js";

/** The oldest goes first. */
const BORDERS_MAX = 1000;
/** A border is needed down to this share of its rate. */
const NEEDED_SHARE = 0.5;

export class LoadBorders {
  private readonly rates = new Map<string, number>();

  /** `keysPerSecond` is what the parts on both sides have served together. */
  note(key: Uint8Array, keysPerSecond: number): void {
    this.rates.delete(toHex(key));
    this.rates.set(toHex(key), keysPerSecond);
    const [oldest = ""] = this.rates.keys();
    if (this.rates.size > BORDERS_MAX) this.rates.delete(oldest);
  }

  /** Returns whether two neighbours that serve so many keys together must stay apart at their border. */
  isNeeded(key: Uint8Array, keysPerSecond: number): boolean {
    return keysPerSecond > (this.rates.get(toHex(key)) ?? Infinity) * NEEDED_SHARE;
  }
}
