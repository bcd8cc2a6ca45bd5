/** Majorities of members that each have one vote. For a Region, whose voters may be joint, see `hasMajority`. */

/** Returns how many of `count` voters are a majority. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

export function isMajority<T>(voters: readonly T[], counts: (voter: T) => boolean): boolean {
  return voters.filter(counts).length >= majorityOf(voters.length);
}
