/**
 * The rules on how long a wait lasts and how it ends: 1 to 4. Without faults only functions and dead clients take
 * time. So at each moment of a wait, one of them is among its blockers, or a blocker has just moved on.
 */
import { type Party, type Stretch, stretchesOf } from "./causes.js";
import {
  ENDS_BY_CALLER,
  type History,
  isCalm,
  keysOf,
  type Phase,
  ROUNDING_US,
  SLACK_US,
  seconds,
  type Violation,
} from "./history.js";

type Finding = Omit<Violation, "call"> | undefined;

const CONFLICTS = ["WriteConflict", "Deadlock"];

function names(parties: readonly Party[]): string {
  return parties.map(({ call, phase }) => `${call.name} (${phase.label})`).join(", ") || "nobody";
}

function hasProgress({ blockers, toUs }: Stretch): boolean {
  return blockers.some(({ phase }) => phase.toUs === toUs);
}

/** Returns the first run of stretches that is longer than `mostUs`, has no progress, and none that is `isExcused`. */
function standstill(
  stretches: readonly Stretch[],
  mostUs: number,
  isExcused: (stretch: Stretch) => boolean,
): Stretch | undefined {
  let fromUs: number | undefined;
  for (const [i, stretch] of stretches.entries()) {
    if (isExcused(stretch)) continue;
    fromUs ??= stretch.fromUs;
    const next = stretches[i + 1];
    if (next !== undefined && !hasProgress(stretch) && !isExcused(next)) continue;
    if (stretch.toUs - fromUs > mostUs) return { ...stretch, fromUs };
    fromUs = undefined;
  }
  return undefined;
}

/** Whether it is a call on the client that a retry awaits, which may keep its locks until `toUs`. */
function isUnderLease({ call, phase }: Party, toUs: number): boolean {
  return call.runs.some(({ inner }) => inner === phase) && toUs <= (phase.lease?.latestUs ?? -Infinity) + SLACK_US;
}

function mayEndLease({ lease }: Phase, us: number): boolean {
  return lease !== undefined && us >= lease.earliestUs && us <= lease.latestUs + SLACK_US;
}

function checkCause(waiter: Party, stretches: readonly Stretch[], all: readonly Party[]): Finding {
  const hasCause = ({ blockers, toUs }: Stretch): boolean =>
    blockers.some(({ phase }) => phase.kind !== "wait") || [waiter, ...blockers].some((it) => isUnderLease(it, toUs));
  const idle = standstill(stretches, SLACK_US, hasCause);
  if (idle === undefined) return undefined;
  const { blockers, fromUs, toUs } = idle;
  const waits = `waits ${seconds(toUs - fromUs)} s from ${seconds(fromUs)} without a cause`;
  const text = `${waits}; it may wait for ${names(blockers)}`;
  // Only the number of the rule and the hint depend on this guess.
  const culprits = all.filter(
    ({ phase }) =>
      phase.kind === "function" && phase.fromUs < toUs - SLACK_US && phase.toUs <= toUs && phase.toUs > toUs - SLACK_US,
  );
  if (culprits.length === 0) return { rule: 3, text };
  const { read = [], write = [] } = waiter.phase.wants;
  const rule = read.length > 0 && write.length === 0 ? 1 : 2;
  return { rule, text: `${text}, and goes on after the function of ${names(culprits)}` };
}

function checkDeadline({ fromUs, limits, toUs }: Phase, stretches: readonly Stretch[]): Finding {
  if (limits === undefined) return undefined;
  const { abortUs = Infinity, mostMs, parts } = limits;
  const lateUs = toUs - Math.max(abortUs, stretches[0]?.fromUs ?? fromUs);
  if (lateUs > SLACK_US) return { rule: 4, text: `goes on ${seconds(lateUs)} s after its signal` };
  const waitedUs = toUs - (stretches[0]?.fromUs ?? toUs);
  // A further part begins only when the one before has ended, for which a blocker has to move on.
  const isLate =
    waitedUs > 1000 * mostMs * parts + SLACK_US ||
    standstill(stretches, 1000 * mostMs + SLACK_US, ({ blockers }) =>
      blockers.some(({ phase }) => phase.kind === "dead"),
    );
  if (!isLate) return undefined;
  return { rule: 4, text: `waits ${seconds(waitedUs)} s with a limit of ${mostMs} ms` };
}

/** Returns whether something has happened to the blockers just before the end, which can explain it. */
function endsAtEvent(waiting: Phase, stretches: readonly Stretch[]): boolean {
  const { fromUs, toUs } = waiting;
  const sinceUs = toUs - SLACK_US;
  // A call that fails frees its keys just before it ends.
  const isRecent = (us: number): boolean => us >= sinceUs && us <= toUs + ROUNDING_US;
  return (
    isRecent(fromUs) ||
    // The end of its lease fails the lock call of a pessimistic retry.
    (waiting.error === "WriteConflict" && mayEndLease(waiting, toUs)) ||
    stretches.some(
      (stretch) =>
        stretch.toUs >= sinceUs &&
        stretch.blockers.some(
          ({ phase }) =>
            phase.kind === "dead" ||
            mayEndLease(phase, toUs) ||
            phase.mayLapse ||
            // A signal frees the keys of a function that goes on.
            [phase.fromUs, phase.toUs, phase.limits?.abortUs ?? Infinity].some(isRecent),
        ),
    )
  );
}

function checkEnd({ call, phase }: Party, stretches: readonly Stretch[]): Finding {
  const { error, fromUs, limits, toUs } = phase;
  const after = `after ${seconds(toUs - fromUs)} s`;
  const behind = `behind ${names(stretches.at(-1)?.blockers ?? [])}`;
  if (error !== undefined && ENDS_BY_CALLER.includes(error)) {
    const dueUs = Math.min(fromUs + 1000 * (limits?.leastMs ?? Infinity), limits?.abortUs ?? Infinity);
    if (toUs + ROUNDING_US < dueUs)
      return { rule: 3, text: `throws ${error} ${after}, before its deadline, ${behind}` };
    // A deadline may also fall into a commit that is under way.
    if (error !== "CommitUndetermined" || endsAtEvent(phase, stretches)) return undefined;
    return { rule: 4, text: `throws ${error} ${after}, although it has only waited ${behind}` };
  }
  // Inside a function, a conflict leads to the next run.
  const mayConflict = call.mayConflict || call.runs.length > 0;
  if (error !== undefined && !(mayConflict && CONFLICTS.includes(error)))
    return { rule: 3, text: `throws ${error} ${after} ${behind}` };
  if (endsAtEvent(phase, stretches)) return undefined;
  const ends = error === undefined ? "goes on" : `throws ${error}`;
  return { rule: 3, text: `${ends} ${after} by a timer: nothing has changed ${behind}` };
}

export function checkWaits(history: History): Violation[] {
  const all = history.calls.flatMap((call) => call.phases.map((phase) => ({ call, phase })));
  return all.flatMap((waiter) => {
    const { call, phase } = waiter;
    if (phase.kind !== "wait" || phase.toUs < history.calmFromUs) return [];
    const stretches = stretchesOf(waiter, all, Math.max(phase.fromUs, history.calmFromUs));
    const isCutShort = call.phases[call.phases.indexOf(phase) + 1]?.kind === "dead";
    const finding =
      checkCause(waiter, stretches, all) ??
      checkDeadline(phase, stretches) ??
      (isCalm(call, history) && !isCutShort ? checkEnd(waiter, stretches) : undefined);
    if (finding === undefined) return [];
    const keys = [...new Set(keysOf(phase.wants))].join(" ");
    return [{ ...finding, call, text: `"${phase.label}" for [${keys}] ${finding.text}` }];
  });
}
