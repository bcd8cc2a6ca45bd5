/**
 * Who may be in the way of a wait, at each moment. It follows from the calls alone: a call may hold whatever a
 * correct system could have given it. So a wait that has no cause here has none in any correct system.
 */
import { type Call, type Keys, LANE_US, type Phase } from "./history.js";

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

const lockedOf = ({ share = [], write = [] }: Keys): string[] => [...write, ...share];

/** A waiter counts as a holder: it may have some of its keys, and is ahead in the queues of the others. */
export function locksOut(wanted: Keys, other: Phase): boolean {
  return [other.holds, other.wants].some((held) => meet(lockedOf(wanted), lockedOf(held)));
}

/** Returns when a phase no longer waits for, or holds, the keys of other calls in its lane. */
export function laneEndUs({ fromUs, kind, lane, toUs }: Phase): number {
  if (lane === undefined) return -Infinity;
  return kind === "dead" ? toUs : Math.min(toUs, fromUs + LANE_US);
}

/** Returns a phase as it is while its lane asks for the keys of all its waiters and of its recent groups. */
export function withLaneKeys(phase: Phase, all: readonly Phase[]): Phase {
  if (phase.lane === undefined) return phase;
  const endUs = laneEndUs(phase);
  const mates = all.filter((it) => it.lane === phase.lane && it.fromUs <= endUs && it.toUs >= phase.fromUs - LANE_US);
  const write = [...new Set(mates.flatMap(({ holds, wants }) => [...lockedOf(holds), ...lockedOf(wants)]))];
  return { ...phase, wants: { ...phase.wants, write } };
}

/** `asked` gives each phase with the keys that count at this moment. */
function blockersOf(waiter: Party, present: readonly Party[], asked: (phase: Phase) => Phase): Party[] {
  const found = new Set<Party>();
  const waiters = new Set([waiter]);
  for (const { call, phase } of waiters) {
    for (const other of present) {
      if (other.call === call || other.call === waiter.call) continue;
      if (locksOut(asked(phase).wants, asked(other.phase))) {
        found.add(other);
        if (other.phase.kind === "wait") waiters.add(other);
      }
      // A reader waits for a commit, but not for what that waits for: the commit must let go first.
      else if (meet(phase.wants.read, asked(other.phase).wants.write)) found.add(other);
    }
  }
  return [...found];
}

/** Divides a wait from `fromUs` on. */
export function stretchesOf(waiter: Party, all: readonly Party[], fromUs: number): Stretch[] {
  const { toUs } = waiter.phase;
  const near = all.filter(({ phase }) => phase.fromUs < toUs && phase.toUs > fromUs);
  const phases = all.map(({ phase }) => phase);
  const inLane = new Map<Phase, Phase>();
  const inside = near
    .flatMap(({ phase }) => [phase.fromUs, phase.toUs, laneEndUs(phase)])
    .filter((us) => us > fromUs && us < toUs);
  const starts = [...new Set([fromUs, ...inside])].sort((a, b) => a - b);
  return starts.map((us, i) => {
    const present = near.filter(({ phase }) => phase.fromUs <= us && us < phase.toUs);
    const asked = (phase: Phase): Phase =>
      us < laneEndUs(phase) ? inLane.getOrInsertComputed(phase, () => withLaneKeys(phase, phases)) : phase;
    return { fromUs: us, toUs: starts[i + 1] ?? toUs, blockers: blockersOf(waiter, present, asked) };
  });
}
