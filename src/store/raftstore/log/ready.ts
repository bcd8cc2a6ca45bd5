/**
 * The order of a Ready's effects, as data. Pure; raft/raw_node.ts states the rules:
 *
 *   send `messages`                         at once, while the writes are under way
 *   write snapshot, entries, hard state     one atomic part of the round's write, in Ready order
 *   send `messagesAfterPersist`             when this Ready and all before it are durable
 *   apply `committed`                       at once: durable here by an earlier Ready
 */
import { assert } from "../../../base/index.js";
import { type Entry, EntryType, type HardState, type Message, type Ready, type Snapshot } from "../../raft/index.js";
import { hasContext, PROPOSAL_CONTEXT } from "./cmd_codec.js";

/** The part of a Ready that must be written. */
export interface ReadyWrite {
  readonly entries: readonly Entry[];
  /** The newest hard state, its commit index included. */
  readonly hardState: HardState;
  readonly snapshot: Snapshot | null;
}

/**
 * The part of a Ready that waits until it is durable. Invariant: a queue of these ascends by
 * number.
 */
export interface UnpersistedReady {
  readonly number: number;
  /** undefined: nothing to write; the Ready is durable once all earlier ones are. */
  readonly write: ReadyWrite | undefined;
  readonly messages: readonly Message[];
}

/**
 * Returns the part of a Ready that must be made durable. If only the commit index of the hard state
 * changed, nothing is written: that change may be lost, and is included in the next write.
 * `hardState` is the newest one, from this Ready or an earlier one.
 */
export function unpersistedOf(ready: Ready, hardState: HardState): UnpersistedReady {
  const { number, entries, snapshot, mustSync, messagesAfterPersist } = ready;
  const write = mustSync ? { entries, hardState, snapshot } : undefined;
  return { number, write, messages: messagesAfterPersist };
}

/**
 * Removes and returns the Readies that are durable once the writes up to Ready `written` are: all
 * up to it, and the next ones that have nothing to write.
 */
export function takePersisted(queue: UnpersistedReady[], written: number): UnpersistedReady[] {
  let count = 0;
  while (count < queue.length) {
    const ready = queue[count] as UnpersistedReady;
    const before = count > 0 ? queue[count - 1] : undefined;
    assert(before === undefined || before.number < ready.number, "Readies keep their order");
    if (ready.number > written && ready.write !== undefined) break;
    count++;
  }
  return queue.splice(0, count);
}

/** How far a peer's Readies have got on their ways to the disk and to the delegate. */
export class ReadyProgress {
  /** Readies that are not durable yet. */
  readonly unpersisted: UnpersistedReady[] = [];
  private _splitIndex = 0;
  private _confChangeIndex = 0;

  constructor(
    private _hardState: HardState,
    private _lastApplyingIndex: number,
  ) {}

  /** The hard state of the newest Ready that had one. */
  get hardState(): HardState {
    return this._hardState;
  }

  /** Index of the last entry handed to the delegate; TiKV's last_applying_idx. */
  get lastApplyingIndex(): number {
    return this._lastApplyingIndex;
  }

  /** Index of the newest change of members that was handed to the delegate. */
  get confChangeIndex(): number {
    return this._confChangeIndex;
  }

  /** Index of the newest committed split; until it is applied, the lease must not be used. */
  get splitIndex(): number {
    return this._splitIndex;
  }

  onReady({ hardState }: Ready): void {
    if (hardState !== null) this._hardState = hardState;
  }

  /** Notes an entry that goes to the delegate. */
  onHandedOut(entry: Entry): void {
    assert(entry.index === this._lastApplyingIndex + 1, "entries are handed out in order");
    this._lastApplyingIndex = entry.index;
    if (entry.type !== EntryType.Normal) this._confChangeIndex = entry.index;
    if (hasContext(entry, PROPOSAL_CONTEXT.Split)) this._splitIndex = entry.index;
  }

  /** The delegate starts again from a snapshot at `index`. */
  onSnapshotApplied(index: number): void {
    this._lastApplyingIndex = index;
  }
}
