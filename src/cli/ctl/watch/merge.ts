/**
 * The changes of several ranges in commit order, for `rutile ctl watch` with several prefixes. Each range has its own
 * watch: one watch from the first range to the last would read all keys between them, and need the right to do so.
 */
import { assert } from "../../../base/index.js";
import { setImmediate, startTimer } from "../../../base/timers/index.js";
import type { Change, Watch } from "../../../client/index.js";

/** A watch does not announce that its checkpoint has advanced. */
const CHECKPOINT_POLL_MS = 20;

export interface CheckedChange {
  readonly change: Change;
  /** That of all watches together, once the change is delivered. */
  readonly checkpoint: bigint | undefined;
}

type Source = Pick<Watch, "checkpoint" | "next">;

interface Lane {
  readonly watch: Source;
  /** Taken from the watch, and not yet delivered. */
  head: Change | undefined;
  /** All changes of the watch up to this timestamp are delivered, or are `head`. */
  checkpoint: bigint | undefined;
}

/** Returns the timestamp up to which all changes of the lanes are delivered. The pairs of `initial` have `beganTs`. */
function checkpointOf(lanes: readonly Lane[], beganTs: bigint): bigint | undefined {
  let least: bigint | undefined;
  for (const { checkpoint, head } of lanes) {
    const own = head === undefined ? checkpoint : head.timestamp - 1n;
    if (own === undefined || own < beganTs) return undefined;
    if (least === undefined || own < least) least = own;
  }
  return least;
}

/** Returns the first lane with the oldest change, unless another lane may still get an older one. */
function dueLane(lanes: readonly Lane[]): Lane | undefined {
  let [due, dueTs]: [Lane | undefined, bigint] = [undefined, 0n];
  for (const lane of lanes) {
    const ts = lane.head?.timestamp;
    if (ts !== undefined && (due === undefined || ts < dueTs)) [due, dueTs] = [lane, ts];
  }
  return lanes.every(({ checkpoint = -1n, head }) => head !== undefined || checkpoint >= dueTs) ? due : undefined;
}

/** `watches` are in key order, and report the changes after `beganTs`. Ends, or throws, when one of them does. */
export async function* mergedChanges(watches: readonly Source[], beganTs: bigint): AsyncGenerator<CheckedChange> {
  const lanes = watches.map((watch): Lane => ({ watch, head: undefined, checkpoint: undefined }));
  let end: { readonly error: unknown } | "done" | undefined;
  let wake = (): void => {};
  const ask = (lane: Lane): void =>
    void lane.watch
      .next()
      .then(
        ({ done, value }) => {
          if (done) end ??= "done";
          else lane.head = value;
        },
        // Assertions: the loop below throws the error.
        (error: unknown) => (end ??= { error }),
      )
      .then(() => wake());
  lanes.forEach(ask);
  while (end === undefined) {
    const lane = dueLane(lanes);
    if (lane !== undefined) {
      const change = lane.head;
      assert(change !== undefined, "a lane that is due has a change");
      lane.head = undefined;
      lane.checkpoint = lane.watch.checkpoint;
      yield { change, checkpoint: checkpointOf(lanes, beganTs) };
      ask(lane);
      continue;
    }
    const isHeldUp = lanes.some(({ head }) => head !== undefined);
    await new Promise<void>((resolve) => {
      const timer = isHeldUp ? startTimer(resolve, CHECKPOINT_POLL_MS) : undefined;
      wake = () => {
        timer?.stop();
        resolve();
      };
    });
    if (dueLane(lanes) !== undefined) continue;
    // The checkpoint of a watch passes a change as soon as next() has taken it, which is a few microtasks before the
    // change becomes a head. So a checkpoint counts only one turn after it was read.
    const checkpoints = lanes.map(({ watch }) => watch.checkpoint);
    await new Promise<void>((resolve) => setImmediate(resolve));
    for (const [at, each] of lanes.entries()) each.checkpoint = checkpoints[at];
  }
  if (end !== "done") throw end.error;
}
