/** What a run with readers of the change feed draws. It has a random stream of its own for that. */
import { KIB, MIB, Prng } from "../../../src/base/index.js";
import type { SimOptions } from "../options.js";

const SEED_SPREAD = 0xd6e8_feb8_6659_fd93n;

/** Returns the stream for the options (0n) or for the readers (1n) of a seed. */
export function feedStream(seed: bigint, index: bigint): Prng {
  return new Prng(BigInt.asUintN(64, (2n * seed + index + 1n) * SEED_SPREAD));
}

export function withFeed(options: SimOptions): SimOptions {
  // A feed that has sent a change cannot take it back when all of its replicas are lost.
  if (options.disaster === "lossy") return options;
  const prng = feedStream(options.seed, 0n);
  const feed = {
    minTsIntervalMs: prng.pick([100, 300, 1000]),
    memoryQuotaBytes: prng.pick([8 * KIB, 16 * KIB, 512 * MIB]),
    waitingMaxBytes: 128 * MIB,
    subscriptionsMaxBytes: 256 * MIB,
    scanConcurrency: prng.pick([1, 2, 6]),
    scansMax: prng.pick([4, 10_000]),
    scanBytesPerSecond: prng.pick([MIB, 128 * MIB]),
    fetchBytesPerSecond: prng.pick([MIB, 512 * MIB]),
    valuesAtOnce: prng.pick([1, 8, 64]),
  };
  return { ...options, feed };
}
