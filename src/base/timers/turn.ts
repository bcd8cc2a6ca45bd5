/**
 * The work that follows the poll phase of the event loop, in one callback: first all that has arrived is decoded,
 * then the poll rounds run. So a write is decoded, proposed and submitted in the turn in which it came. Hot path.
 *
 * A task runs at most once in a turn, so that sockets get their share. That needs the same function each time.
 */
import { setImmediate } from "./real.js";

type Task = () => void;

const arrivals: Task[] = [];
const rounds: Task[] = [];
let isScheduled = false;

/** Runs a task after the next poll phase, before the rounds. */
export function afterPoll(task: Task): void {
  arrivals.push(task);
  schedule();
}

/** Runs a task at the end of this turn, or of the next one if it has run in this one. */
export function atTurnEnd(task: Task): void {
  rounds.push(task);
  schedule();
}

function schedule(): void {
  if (!isScheduled) setImmediate(turn);
  isScheduled = true;
}

function turn(): void {
  const done: Task[] = [];
  const later: Task[] = [];
  try {
    for (let left = arrivals.length; left > 0; left--) arrivals.shift()?.();
    for (let round = rounds.shift(); round !== undefined; round = rounds.shift()) {
      if (done.includes(round)) later.push(round);
      else {
        done.push(round);
        round();
      }
    }
  } finally {
    // An error is reported before anything else runs, and the other stores of this thread keep their tasks.
    isScheduled = false;
    if (rounds.push(...later) + arrivals.length > 0) schedule();
  }
}
