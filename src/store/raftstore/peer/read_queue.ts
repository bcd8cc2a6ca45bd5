/**
 * Reads that wait for the log: first until a quorum confirms the leader and so a read index, then
 * until this replica has applied up to that index. Reads of one poll wait as one group. Pure.
 * Source: tikv raftstore/store/read_queue.rs.
 */
import { assert, concatBytes, EMPTY_BYTES, getU64Be, putU64Be } from "../../../base/index.js";
import type { ReadCommand } from "../types/commands.js";

/** Most reads of a peer that wait; further ones are answered ServerIsBusy. */
export const READS_WAITING_MAX = 4096;
const CONTEXT_BYTES = 16;

/**
 * Returns the context of the reply: the leader's verdict replaces the check. A context without a
 * check is returned unchanged.
 */
export function judgedContext(context: Uint8Array, judge: (check: Uint8Array) => Uint8Array): Uint8Array {
  if (context.length <= CONTEXT_BYTES) return context;
  const verdict = judge(context.subarray(CONTEXT_BYTES));
  return concatBytes(context.subarray(0, CONTEXT_BYTES), verdict);
}

/** Reads that wait for the same read index. */
export interface ReadGroup {
  readonly context: Uint8Array;
  readonly reads: readonly ReadCommand[];
  /** Tick of the newest request for the index. */
  askedTick: number;
  /** The read index; undefined until it is confirmed. */
  index: number | undefined;
  /** The leader's verdict on the check; empty without a check. */
  verdict: Uint8Array;
}

export class ReadQueue {
  /** Reads that arrived in this poll. At its end they are answered or added, unless a split holds them. */
  readonly arrived: ReadCommand[] = [];
  /**
   * Distinguishes this incarnation of the peer from earlier ones, whose answers may still arrive.
   */
  private readonly incarnation: bigint;
  private number = 0n;
  private groups = new Map<bigint, ReadGroup>();
  private waiting = 0;

  constructor(incarnation: bigint) {
    this.incarnation = incarnation;
  }

  /** Number of reads that wait. */
  get length(): number {
    return this.waiting;
  }

  /** Returns a context for which no read waits or ever will. */
  unusedContext(): Uint8Array {
    return this.context(0n);
  }

  /** Queues reads under a new context, for which the caller must now request an index. */
  add(reads: readonly ReadCommand[], tick: number, check: Uint8Array = EMPTY_BYTES): ReadGroup {
    this.number++;
    const id = this.context(this.number);
    const context = check.length === 0 ? id : concatBytes(id, check);
    const group: ReadGroup = {
      context,
      reads,
      askedTick: tick,
      index: undefined,
      verdict: EMPTY_BYTES,
    };
    this.groups.set(this.number, group);
    this.waiting += reads.length;
    return group;
  }

  /** Removes a group whose request was refused. */
  cancel(group: ReadGroup): void {
    this.take(getU64Be(group.context, 8), group, []);
  }

  /** Notes the read index of a context; ignores unknown contexts and repeated answers. */
  onConfirmed(context: Uint8Array, index: number): void {
    if (context.length < CONTEXT_BYTES || getU64Be(context, 0) !== this.incarnation) return;
    const group = this.groups.get(getU64Be(context, 8));
    if (group === undefined || group.index !== undefined) return;
    group.index = index;
    group.verdict = context.slice(CONTEXT_BYTES);
  }

  /** Removes and returns the groups whose read index is applied, in order of arrival. */
  takeReady(applied: number): readonly ReadGroup[] {
    const ready: ReadGroup[] = [];
    for (const [number, group] of this.groups) {
      if (group.index !== undefined && group.index <= applied) this.take(number, group, ready);
    }
    return ready;
  }

  /** Removes and returns the groups without a read index; called when the leader has changed. */
  takeUnconfirmed(): readonly ReadGroup[] {
    const taken: ReadGroup[] = [];
    for (const [number, group] of this.groups) {
      if (group.index === undefined) this.take(number, group, taken);
    }
    return taken;
  }

  /** Returns the unconfirmed groups whose last request is `ticks` or more ticks old. */
  overdue(tick: number, ticks: number): readonly ReadGroup[] {
    const due: ReadGroup[] = [];
    for (const group of this.groups.values()) {
      if (group.index === undefined && tick - group.askedTick >= ticks) due.push(group);
    }
    return due;
  }

  drain(): readonly ReadGroup[] {
    const groups = [...this.groups.values()];
    this.groups = new Map();
    this.waiting = 0;
    return groups;
  }

  private take(number: bigint, group: ReadGroup, into: ReadGroup[]): void {
    const wasWaiting = this.groups.delete(number);
    assert(wasWaiting, "a read is answered once");
    this.waiting -= group.reads.length;
    into.push(group);
  }

  private context(number: bigint): Uint8Array {
    const context = new Uint8Array(CONTEXT_BYTES);
    putU64Be(context, 0, this.incarnation);
    putU64Be(context, 8, number);
    return context;
  }
}
