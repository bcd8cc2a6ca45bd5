/**
 * Who may be in the way of a wait, at each moment. It follows from the calls alone: a call may hold whatever a
 * correct system could have given it. So a wait that has no cause here has none in any correct system.
 */
import type { Call, Keys, Phase } from "./history.js";

export interface Party {
  readonly call: Call;
  readonly phase: Phase;
}

/** A part of a wait in which no phase of any call begins or ends. */
export interface Stretch {
  readonly fromUs: number;
  readonly toUs: number;
  /** Those that it may wait for, directly or through each other. */
  readonly blockers: readonly Party[];
}

export function meet(some: readonly string[] = [], others: readonly string[] = []): boolean {
  return some.some((key) => others.includes(key));
}

/** A waiter counts as a holder: it may have some of its keys, and is ahead in the queues of the others. */
export function locksOut(wanted: Keys, other: Phase): boolean {
  const lockedOf = ({ share = [], write = [] }: Keys): string[] => [...write, ...share];
  return [other.holds, other.wants].some((held) => meet(lockedOf(wanted), lockedOf(held)));
}

function blockersOf(waiter: Party, present: readonly Party[]): Party[] {
  const found = new Set<Party>();
  const waiters = new Set([waiter]);
  for (const { call, phase } of waiters) {
    for (const other of present) {
      if (other.call === call || other.call === waiter.call) continue;
      if (locksOut(phase.wants, other.phase)) {
        found.add(other);
        if (other.phase.kind === "wait") waiters.add(other);
      }
      // A reader waits for a commit, but not for what that waits for: the commit must let go first.
      else if (meet(phase.wants.read, other.phase.wants.write)) found.add(other);
    }
  }
  return [...found];
}

/** Divides a wait from `fromUs` on. */
export function stretchesOf(waiter: Party, all: readonly Party[], fromUs: number): Stretch[] {
  const { toUs } = waiter.phase;
  const near = all.filter(({ phase }) => phase.fromUs < toUs && phase.toUs > fromUs);
  const inside = near.flatMap(({ phase }) => [phase.fromUs, phase.toUs]).filter((us) => us > fromUs && us < toUs);
  const starts = [...new Set([fromUs, ...inside])].sort((a, b) => a - b);
  return starts.map((us, i) => {
    const present = near.filter(({ phase }) => phase.fromUs <= us && us < phase.toUs);
    return { fromUs: us, toUs: starts[i + 1] ?? toUs, blockers: blockersOf(waiter, present) };
  });
}
