/**
 * Lets transactions that have lost a conflict take turns. A transaction reserves keys, and takes its snapshot when it
 * holds them. While it runs, the prewrites and lock requests of younger transactions on these keys wait.
 *
 * A reservation is no lock: it is not replicated, and the rules of transactions decide as they would without it. So it
 * can end at any time, and every wait has a bound.
 */

import {
  assert,
  type Clock,
  latin1,
  MIB,
  RESERVATION_MS,
  RecentMap,
  type Timers,
} from "../../../base/index.js";
import { keyToRaw, tsPhysical } from "../../../format/codec/index.js";
import { KeyQueues, type PrewriteRequest, type Ticket, type TxnRequest } from "../../txn/index.js";
import type { ContendedKeys } from "./contended_keys.js";
import { OpenTurn, OpenTurns } from "./open_turns.js";

/** A command that has waited so long goes on. */
const HOLD_BACK_MAX_MS = 10_000;
/** Further reservations are refused, and their clients retry without one. */
const KEY_BYTES_MAX = 32 * MIB;
const KEY_OVERHEAD_BYTES = 200;
const EXEMPT_MAX = 1024;

export interface ReservationRequest {
  /** The start_ts of the transaction's first run. */
  readonly id: bigint;
  /** Encoded. */
  readonly keys: readonly Uint8Array[];
  /** False if the transaction has yet to wait at another store. Then it holds no command back until `renew`. */
  readonly isLast: boolean;
  /** The same for all calls of a client. It fires when that has gone. */
  readonly gone: AbortSignal;
}

/** After "waiting" the client asks again. Its age keeps its place, and the place of a frozen client ends by itself. */
export type ReservationOutcome = "granted" | "waiting" | "refused";

interface Reservation extends Ticket {
  readonly bytes: number;
  readonly gone: AbortSignal;
  readonly answer: (outcome: ReservationOutcome) => void;
  readonly heldBack: Set<HeldCommand>;
  isGranted: boolean;
  isRunning: boolean;
  /** The start_ts of the run that holds it. */
  runTs: bigint;
  cancelTimer: (() => void) | undefined;
}

interface HeldCommand {
  readonly startTs: bigint;
  readonly age: bigint;
  readonly keys: readonly Uint8Array[];
  readonly resume: () => void;
  readonly cancelTimer: () => void;
  behind: Reservation;
}

interface Command {
  readonly request: TxnRequest;
  readonly keys: readonly Uint8Array[];
  readonly deadlineMs: number;
  readonly startedMs: number;
}

export class Reservations {
  private readonly queues = new KeyQueues<Reservation | OpenTurn>();
  private readonly openTurns: OpenTurns<Reservation>;
  /** By `id`, and by `runTs`. */
  private readonly byTs = new Map<bigint, Reservation>();
  /** Admission bounds them. */
  private readonly held = new Set<HeldCommand>();
  private readonly exempted = new RecentMap<bigint, true>(EXEMPT_MAX);
  private readonly clients = new WeakSet<AbortSignal>();
  private bytes = 0;
  /** PD's time minus the monotonic clock, by the timestamp of the last run. */
  private offsetMs = 0;
  private isClosed = false;

  constructor(
    private readonly timers: Timers,
    private readonly clock: Pick<Clock, "turnMs">,
    private readonly contention: Pick<ContendedKeys, "note">,
  ) {
    this.openTurns = new OpenTurns(this.queues, timers, clock, (next) => this.grant(next));
  }

  get isEmpty(): boolean {
    return this.byTs.size === 0;
  }

  /** Replaces the transaction's earlier reservation. Resolves within RESERVATION_MS. */
  reserve({ gone, id, isLast, keys }: ReservationRequest): Promise<ReservationOutcome> {
    const bytes = keys.reduce((sum, { length }) => sum + length + KEY_OVERHEAD_BYTES, 0);
    if (this.isClosed || gone.aborted || this.bytes + bytes > KEY_BYTES_MAX)
      return Promise.resolve("refused");
    this.watch(gone);
    const names = keys.map(latin1);
    const wanted = keys.find((_, i) => this.queues.has(names[i] as string));
    return new Promise((answer) => {
      const own: Reservation = {
        id,
        names: [...new Set(names)],
        bytes,
        gone,
        answer,
        heldBack: new Set(),
        isGranted: false,
        isRunning: isLast,
        runTs: id,
        cancelTimer: undefined,
      };
      const earlier = this.byTs.get(id);
      this.bytes += bytes;
      this.byTs.set(id, own);
      if (this.queues.enter(own)) this.grant(own);
      if (earlier !== undefined) this.end(earlier);
      this.openTurns.onServed(keys, id);
      if (own.isGranted) return;
      this.extend(own);
      if (wanted !== undefined) this.contention.note(keyToRaw(wanted), "waits");
    });
  }

  /** Keeps a granted reservation of the encoded `key` for RESERVATION_MS more. With `runTs`, it holds others back. */
  renew(id: bigint, key: Uint8Array, runTs: bigint | undefined): void {
    const own = this.holderOf(key);
    if (own?.id !== id) return;
    this.extend(own);
    if (runTs === undefined) return;
    own.isRunning = true;
    if (own.runTs !== id || this.byTs.has(runTs)) return;
    own.runTs = runTs;
    this.offsetMs = Number(tsPhysical(runTs)) - this.clock.turnMs();
    this.byTs.set(runTs, own);
    // On another connection, a command of the run may have come first.
    this.resumeAllOf(runTs);
  }

  /** Ends the reservation with this `id` or `runTs`; with `key`, only if it has that. */
  release(ts: bigint, key?: Uint8Array): void {
    const own = this.byTs.get(ts);
    if (own !== undefined && (key === undefined || own.names.includes(latin1(key)))) this.end(own);
  }

  /** Returns whether a command has to wait for an older transaction. Then it calls `resume` later. */
  holdsBack({ deadlineMs, keys, request, startedMs }: Command, resume: () => void): boolean {
    if (request.kind !== "prewrite" && request.kind !== "acquirePessimisticLock") return false;
    const { startTs } = request;
    const isLock = request.kind === "acquirePessimisticLock";
    // A pessimistic prewrite has its locks already.
    if (
      (isLock ? request.waitTimeoutMs < 0 : request.forUpdateTs !== 0n) ||
      this.exempted.get(startTs)
    )
      return false;
    const age = this.byTs.get(startTs)?.id ?? (isLock ? undefined : request.readTs) ?? startTs;
    const behind = this.olderHolder(keys, age);
    if (behind === undefined) return false;
    const waitMs = Math.min(
      HOLD_BACK_MAX_MS,
      (deadlineMs - startedMs) / 2,
      (isLock && request.waitTimeoutMs) || Infinity,
    );
    const cancelTimer = this.timers.after(Math.ceil(waitMs), () => this.resume(command));
    const command: HeldCommand = { startTs, age, keys, resume, cancelTimer, behind };
    this.held.add(command);
    behind.heldBack.add(command);
    return true;
  }

  /** Calls `answer` when a command may learn of its write conflict; see open_turns.ts. */
  onConflict({ keys, request, startedMs }: Command, answer: () => void): void {
    if (!this.isEmpty && this.isUnreserved(request)) {
      const beganMs = Number(tsPhysical(request.readTs ?? request.startTs)) - this.offsetMs;
      this.openTurns.onLoss({ request, keys, beganMs, arrivedMs: startedMs }, answer);
    } else answer();
  }

  onWritten({ keys, request }: Command): void {
    if (!this.openTurns.isEmpty && this.isUnreserved(request)) this.openTurns.onServed(keys);
  }

  /** Holds a transaction back no more. Somebody waits for its lock, and that may be the holder of a reservation. */
  exempt(startTs: bigint): void {
    if (this.isEmpty) return;
    this.exempted.set(startTs, true);
    this.resumeAllOf(startTs);
  }

  close(): void {
    this.isClosed = true;
    this.endAll(() => true);
    this.openTurns.close();
  }

  private holderOf(key: Uint8Array): Reservation | undefined {
    const holder = this.queues.holderOf(latin1(key));
    return holder instanceof OpenTurn ? undefined : holder;
  }

  private isUnreserved(request: TxnRequest): request is PrewriteRequest {
    return request.kind === "prewrite" && !this.byTs.has(request.startTs);
  }

  private olderHolder(keys: readonly Uint8Array[], age: bigint): Reservation | undefined {
    for (const key of keys) {
      const holder = this.holderOf(key);
      if (holder?.isGranted && holder.isRunning && holder.id < age) return holder;
    }
    return undefined;
  }

  private grant(own: Reservation | OpenTurn): void {
    if (own instanceof OpenTurn) {
      this.openTurns.onGranted(own);
      return;
    }
    own.isGranted = true;
    this.extend(own);
    own.answer("granted");
  }

  private extend(own: Reservation): void {
    own.cancelTimer?.();
    own.cancelTimer = this.timers.after(RESERVATION_MS, () => this.end(own));
  }

  private end(own: Reservation): void {
    own.cancelTimer?.();
    own.answer("waiting");
    this.bytes -= own.bytes;
    for (const ts of [own.id, own.runTs]) if (this.byTs.get(ts) === own) this.byTs.delete(ts);
    const next = this.queues.leave(own);
    // These commands run before the next holders take their snapshots, so they make nobody lose.
    for (const command of own.heldBack) {
      const behind = this.olderHolder(command.keys, command.age);
      if (behind === undefined) this.resume(command);
      else {
        command.behind = behind;
        behind.heldBack.add(command);
      }
    }
    for (const each of next) this.grant(each);
  }

  private resume(command: HeldCommand): void {
    assert(this.held.delete(command), "a command is resumed once");
    command.behind.heldBack.delete(command);
    command.cancelTimer();
    command.resume();
  }

  private resumeAllOf(startTs: bigint): void {
    for (const command of this.held) if (command.startTs === startTs) this.resume(command);
  }

  private watch(gone: AbortSignal): void {
    if (this.clients.has(gone)) return;
    this.clients.add(gone);
    gone.addEventListener("abort", () => this.endAll((own) => own.gone === gone));
  }

  private endAll(isDue: (own: Reservation) => boolean): void {
    for (const own of this.byTs.values()) if (isDue(own)) this.end(own);
  }
}
