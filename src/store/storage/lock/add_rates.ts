/**
 * How often each key has recently been added to, as far as this store knows. Clients compare the numbers of different
 * stores to agree on a hottest key, so they fade with time, and not with a store's load. Only speed depends on them.
 */
import { type Clock, latin1, RecentMap } from "../../../base/index.js";

/** An add counts half after this time. */
const HALF_LIFE_MS = 10_000;
/** These bound the memory. Keys that begin with the same bytes share a number. */
const KEYS_MAX = 4096;
const NAME_BYTES_MAX = 512;

export class AddRates {
  private readonly rates = new RecentMap<string, { readonly count: number; readonly atMs: number }>(KEYS_MAX);

  constructor(private readonly clock: Pick<Clock, "turnMs">) {}

  /** Counts an add to an encoded key, and returns the key's number. Hot path. */
  note(key: Uint8Array): number {
    const [name, atMs] = [latin1(key.subarray(0, NAME_BYTES_MAX)), this.clock.turnMs()];
    const last = this.rates.get(name);
    const count = last === undefined ? 1 : 1 + last.count * 2 ** ((last.atMs - atMs) / HALF_LIFE_MS);
    this.rates.set(name, { count, atMs });
    return count;
  }
}
