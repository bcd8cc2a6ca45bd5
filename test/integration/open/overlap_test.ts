/**
 * Calls that overlap and are not awaited, against a model: few and many, on one key and on many, with values
 * of 0 bytes to 5 MB, and with a close in their midst.
 *
 * @full
 * @variants PLACE=directory,memory,server,librocksdb,cluster
 */
import { overlapSuite } from "../../support/open/overlap/suite.js";

overlapSuite((prng) => [
  ...[30, 1, 2, 3, 10, 100, 100, 240].map((calls) => ({
    calls,
    keys: prng.pick([1, 3, 10, 50]),
    bytes: prng.pick([0, 300, 20_000]),
  })),
  { calls: 100, keys: 10, bytes: 70_000, closes: true },
  { calls: 16, keys: 2, bytes: 5_000_000 },
  { calls: 16, keys: 2, bytes: 1_000_000, closes: true },
]).run();
