/**
 * Why a store that lives may be unable to do a leader's work, and the rule that follows: a leader steps aside for a
 * replica whose store is better off. Pure. Not here: finding them (workers/checkup.ts), the transfer
 * (fsm/step_aside.ts).
 */

/** PERSISTED: other stores read these bits in beats. */
export const AILMENT = {
  /**
   * No synced write completes. Such a store cannot even follow, nor finish the calls that it has taken, so the
   * others do not wait for its transfers: they give it up, and elect (neighbour.ts).
   */
  diskStalled: 1,
  /** Writes are refused, for lack of room on the disk or in memory. */
  diskFull: 2,
  /** PD gives this store no timestamps, so its watches, stale reads and raw writes of API V2 stop. */
  noTimestamps: 4,
} as const;

/** A set of AILMENT bits. A later version may send further ones. */
export type Ailments = number;

const TEXTS: Readonly<Record<keyof typeof AILMENT, string>> = {
  diskStalled: "its disk is stalled",
  diskFull: "it has no room for writes",
  noTimestamps: "it gets no timestamps from PD",
};

/** Whether a leader that moves from one store to the other would meet an ailment that it does not have now. */
export function addsAilment(source: Ailments, target: Ailments): boolean {
  return (target & ~source) !== 0;
}

/** Whether such a move cures something and adds nothing. So no leader moves among equals, or in a circle. */
export function isBetterOff(source: Ailments, target: Ailments): boolean {
  return source !== target && !addsAilment(source, target);
}

/** Returns the ailments in words, for the log. */
export function describeAilments(ailments: Ailments): string {
  const names = Object.keys(AILMENT) as (keyof typeof AILMENT)[];
  return names
    .filter((name) => (ailments & AILMENT[name]) !== 0)
    .map((name) => TEXTS[name])
    .join(", and ");
}
