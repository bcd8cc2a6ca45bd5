/**
 * The keys of serializable transactions. They lie in two ranges, each around a key at which the nemesis splits.
 * New keys approach that key from both sides, so a short scan meets old keys, absent keys and two Regions.
 */
import type { Prng } from "../../../src/base/index.js";
import { LISTS } from "../txn/keys.js";

export const ALL_KEYS = { start: "list", end: "list~" } as const;

/** Each side of a range has so many keys in use, and replaces its oldest after so many commits. */
const LIVE_KEYS = 4;
const COMMITS_PER_KEY = 10;
const [FIRST, LAST] = [10_000, 99_999];

/** Returns, in order, the keys of one of the ranges that are in use after so many commits. */
export function liveKeys(prng: Prng, commits: number): string[] {
  const [below, above] = LISTS.slice(prng.pick([0, 2]));
  const oldest = Math.floor(commits / COMMITS_PER_KEY);
  return Array.from({ length: LIVE_KEYS }, (_, i) => oldest + i)
    .flatMap((n) => [`${below}/${FIRST + n}`, `${above}/${LAST - n}`])
    .sort();
}
