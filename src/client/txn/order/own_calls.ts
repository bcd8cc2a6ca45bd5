/**
 * Recognizes the writes that a transaction's function makes through a client. If the function awaits such a write while
 * that waits for one of the transaction's locks, neither can end. The program has not asked for the locks of a retry,
 * so a retry gives them up when it finds such a cycle:
 *
 *     the write wants a locked key itself                      onOwnWrite; errors name this mistake
 *     it follows a write of its client that wants such a key   onQueued
 *     it waits in a store, for a holder that waits in turn     awaitersOf, and the stores' deadlock detector
 *
 * Some cycles cannot be seen, so a retry also gives way to a call that has waited for very long (`patienceMs`).
 *
 * The state belongs to the process, because the function may write through another client of the same cluster.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { type ErrorCode, keyInRange } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError, replaceRemedy } from "../../errors.js";
import type { KeyMode } from "../../key_mode.js";
import type { ClientTime } from "../../ports.js";
import type { Backoffer } from "../../region/backoff.js";
import { LockTimeoutError, WriteConflictError } from "../errors.js";
import type { KeySpan, QueuedCall } from "./latches.js";

const REMEDY =
  "A call on db inside its own transaction is not part of that " +
  "transaction: make the call on txn, or after the commit.";
/** Beyond so many, transactions are not followed, and their errors keep the general remedy. */
const HOLDERS_MAX = 1024;
/** Half of the default lockWaitMs, so that a pessimistic transaction in the cycle is still waiting. */
const PATIENCE_MS = 5000;
/** How often a transaction gives way because half of a call's time is over. */
const RESCUES_MAX = 3;
const ENDS_OF_WAITS: readonly ErrorCode[] = [
  "KV:Storage:KeyIsLocked",
  "RUTILE:Client:LockTimeout",
  "RUTILE:Client:Timeout",
];

/** A run of a function whose calls are traced. */
export interface TracedRun {
  /** See OpenTransaction. */
  readonly txn: {
    readonly lockTs: bigint;
    readonly canGiveWay: boolean;
    giveWay(key?: Uint8Array): Promise<void>;
  };
  /** By map key: the keys that it has locked in advance, or would have. */
  readonly keys: ReadonlyMap<string, Uint8Array>;
  /** Nothing shows whether a function awaits a call. It is taken to, if both are still running after this time. */
  readonly awaitedAfterMs: number;
  /** How many earlier runs of the transaction have given their locks up. */
  readonly timesGivenWay: number;
  /** Is told that the function has written one of these keys through a client. */
  onWrittenItself(): void;
}

interface Trace {
  readonly run: TracedRun;
  /** That of the function which has called this transaction. */
  readonly outer: Trace | undefined;
  isOver: boolean;
}

const traces = new AsyncLocalStorage<Trace>();
/** For a single write, the functions whose own writes are queued behind it. */
const followers = new WeakMap<QueuedCall, Set<Trace>>();
let tracesRunning = 0;
/** Writes and runs are numbered as they begin. */
let lastBegun = 0;
/** The greatest number of a write that has ended. */
let newestEnded = 0;

/** Returns the number of a write or a transaction that begins. Hot path. */
export function onBegin(): number {
  return ++lastBegun;
}

/** Notes that the write with this number has ended. Hot path. */
export function onEnd(begun: number): void {
  newestEnded = Math.max(newestEnded, begun);
}

/**
 * Whether a write has begun after `begun`, and ended by now. Unless that is so at the end of a function, the function
 * has awaited no write. AsyncLocalStorage slows all promises of a process on Node 20 and 22, so only then is the next
 * run traced.
 */
export function hasEnclosedWrite(begun: number): boolean {
  return newestEnded > begun;
}

export async function traced<T>(run: TracedRun, work: () => Promise<T>): Promise<T> {
  const trace = { run, outer: traces.getStore(), isOver: false };
  tracesRunning++;
  try {
    return await traces.run(trace, work);
  } finally {
    trace.isOver = true;
    if (--tracesRunning === 0) traces.disable();
  }
}

/** Returns the traced runs whose functions have made the present call, except that of the transaction `lockTs`. */
function callers(lockTs?: bigint): Trace[] {
  const found: Trace[] = [];
  for (let trace = traces.getStore(); trace !== undefined; trace = trace.outer)
    if (!trace.isOver && trace.run.txn.lockTs !== lockTs) found.push(trace);
  return found;
}

function keyInCommon({ keys }: TracedRun, span: KeySpan): Uint8Array | undefined {
  return "start" in span
    ? [...keys.values()].find((held) => keyInRange(held, span.start, span.end))
    : span.find((written) => keys.has(mapKey(written)));
}

/** Call it when a write of `span` begins, with the `lockTs` of its transaction if it has one. Hot path. */
export function onOwnWrite(span: KeySpan, lockTs?: bigint): Promise<unknown> | undefined {
  if (tracesRunning === 0) return undefined;
  const released = callers(lockTs).flatMap(({ run }) => {
    const key = keyInCommon(run, span);
    if (key === undefined) return [];
    run.onWrittenItself();
    return run.txn.giveWay(key);
  });
  return released.length === 0 ? undefined : Promise.all(released);
}

/**
 * Call it when the present call has to wait for the latches of `write`. It cannot overtake the writes ahead of it,
 * because a client's writes to a key take effect in the order of their calls.
 */
export function onQueued(write: QueuedCall, time: ClientTime): void {
  if (tracesRunning > 0)
    for (const trace of callers()) time.after(trace.run.awaitedAfterMs, () => follow(trace, write), true);
}

/**
 * Returns how long a call with `limitMs` in all may wait before `run` assumes a cycle. No detector sees one on a store
 * that ignores `awaited_by`, or through a function that is not traced. The call may merely be slow, or meant to time
 * out. So every second run waits twice as long, and only the first runs give way to save the call from its limit: in
 * the end one outlasts the call.
 */
export function patienceMs({ timesGivenWay }: TracedRun, limitMs: number): number {
  const beforeLimitMs = timesGivenWay < RESCUES_MAX ? limitMs / 2 : Infinity;
  return Math.min(PATIENCE_MS * 2 ** (timesGivenWay >> 1), beforeLimitMs);
}

/** Waits, within `op`, in a queue of the client that no detector sees. */
export function joinUnseen(ready: Promise<unknown>, op: Backoffer, time: ClientTime): Promise<unknown> {
  if (tracesRunning === 0) return op.join(ready);
  const cancels = callers().map((trace) =>
    time.after(patienceMs(trace.run, op.leftMs()), () => void (trace.isOver || trace.run.txn.giveWay()), true),
  );
  return op.join(ready).finally(() => {
    for (const cancel of cancels) cancel();
  });
}

/** Visits each write at most once for a trace, however many calls its function makes. */
function follow(trace: Trace, last: QueuedCall): void {
  if (trace.isOver) return;
  const writes = [last];
  for (const write of writes) {
    const known = followers.get(write) ?? new Set();
    if (write.ahead === undefined || known.has(trace)) continue;
    followers.set(write, known.add(trace));
    const key = keyInCommon(trace.run, write.span);
    if (key !== undefined) void trace.run.txn.giveWay(key);
    for (const earlier of write.ahead) writes.push(earlier);
  }
}

/** Returns the retries that hold locks while their functions wait for the transaction `lockTs`, or for `write`. */
export function awaitersOf(lockTs: bigint, write: QueuedCall | undefined): TracedRun[] {
  if (tracesRunning === 0) return [];
  const all = new Set([...callers(lockTs), ...((write && followers.get(write)) ?? [])]);
  return [...all].filter(({ isOver, run }) => !isOver && run.txn.canGiveWay).map(({ run }) => run);
}

/** The locks of a transaction. */
interface Holder {
  has(key: Uint8Array): boolean;
  shares(key: Uint8Array): boolean;
}

/** The open transactions of a client that hold locks. */
export class OwnHolders {
  readonly #holders = new Set<Holder>();

  add(holder: Holder): void {
    // The oldest goes, because a transaction that was abandoned never removes itself.
    if (this.#holders.size >= HOLDERS_MAX) this.remove(this.#holders.values().next().value);
    this.#holders.add(holder);
  }

  remove(holder: Holder | undefined): void {
    if (holder !== undefined) this.#holders.delete(holder);
  }

  /** Names the mistake if a single write of `keys` has waited in vain for a transaction of this client. */
  explainWait(error: unknown, keys: readonly Uint8Array[], mode: KeyMode): void {
    if (!(error instanceof ClientError && ENDS_OF_WAITS.includes(error.code))) return;
    for (const holder of this.#holders) {
      const key = keys.find((wanted) => holder.has(wanted) || holder.shares(wanted));
      if (key === undefined) continue;
      const held = `An open transaction of this same client has locked ${quoteKey(mode.fromWire(key))}`;
      replaceRemedy(error, `${held}, and cannot end if it awaits this call. ${REMEDY}`);
      return;
    }
  }
}

/** Names the mistake if the transaction `lockTs` has failed by a call of its own function. */
export function explainFailure(error: unknown, lockTs: bigint, hasWrittenItself: boolean): void {
  const isOwn =
    (error instanceof LockTimeoutError && error.heldBy === lockTs) ||
    (error instanceof WriteConflictError && (error.conflictTs === lockTs || hasWrittenItself));
  if (!isOwn) return;
  replaceRemedy(error, `The transaction's function writes this key through the client. ${REMEDY}`);
}
