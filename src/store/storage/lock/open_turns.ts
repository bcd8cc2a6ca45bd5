/**
 * Clients that reserve nothing, such as TiKV's, would lose to an unbroken queue of reservations for ever. So when one
 * has lost, the queue gets an *open turn*: nobody holds its keys, and the loser's next attempt can commit. The loser
 * learns of its conflict when that turn begins, because each attempt before it would only lengthen its backoff.
 */
import { type Clock, latin1, RecentMap, type Timers } from "../../../base/index.js";
import type { KeyQueues, PrewriteRequest, Ticket } from "../../txn/index.js";

const TURN_MS = 100;
/** For a loser that has retried and missed its turn. The lock of a dead client stays as long. */
const TURN_MAX_MS = 3000;
/** A loser may not retry at all. After a turn that has timed out, its keys get none for so many times its length. */
const PAUSE_TURNS = 4;
const ANSWER_DELAY_MAX_MS = 500;
/** Unless it commits in one phase, the loser may have locks elsewhere, for which the queue waits. */
const LOCKER_DELAY_MAX_MS = 25;
const KEYS_MAX = 64;
const LOSERS_MAX = 1024;
const MISSED_MAX = 1024;

/** An attempt that has lost. Its times are those of the monotonic clock. */
export interface Loss {
  readonly request: PrewriteRequest;
  readonly keys: readonly Uint8Array[];
  /** When it took its snapshot, and when its prewrite arrived. */
  readonly beganMs: number;
  readonly arrivedMs: number;
}

export class OpenTurn {
  id = 0n;
  lengthMs = TURN_MS;
  state: "paused" | "queued" | "open" = "paused";
  /** One start_ts for each retry that is still expected. */
  readonly losers = new Set<bigint>();
  readonly answers = new Set<() => void>();
  cancelTimer: (() => void) | undefined;

  constructor(
    readonly names: readonly string[],
    readonly createdMs: number,
  ) {}
}

export class OpenTurns<Other extends Ticket> {
  private readonly byName = new Map<string, OpenTurn>();
  /** By name: the life of the last turn that has timed out. An attempt that began in it is probably its loser's. */
  private readonly missed = new RecentMap<string, { fromMs: number; toMs: number }>(MISSED_MAX);

  constructor(
    private readonly queues: KeyQueues<Other | OpenTurn>,
    private readonly timers: Timers,
    private readonly clock: Pick<Clock, "turnMs">,
    private readonly grant: (ticket: Other | OpenTurn) => void,
  ) {}

  get isEmpty(): boolean {
    return this.byName.size === 0;
  }

  /** Calls `answer` once: when a retry has its best chance, and within ANSWER_DELAY_MAX_MS. */
  onLoss(loss: Loss, answer: () => void): void {
    const { startTs, tryOnePc } = loss.request;
    const names = [...new Set(loss.keys.map(latin1).filter((name) => this.queues.has(name)))].slice(
      0,
      KEYS_MAX,
    );
    const existing = this.turnOf(loss.keys);
    const turn = existing ?? (names.length > 0 ? this.add(names) : undefined);
    if (turn !== undefined && turn.state !== "open") {
      turn.lengthMs = Math.max(turn.lengthMs, this.neededMs(turn, loss));
      if (existing === undefined) this.enqueue(turn);
    }
    // Who loses in an open turn is counted already, unless the turn is new.
    if (turn !== undefined && turn.losers.size < (turn.state === "open" ? 1 : LOSERS_MAX))
      turn.losers.add(startTs);
    if (turn === undefined || turn.state === "open") {
      answer();
      return;
    }
    const once = (): void => {
      cancel();
      turn.answers.delete(once);
      answer();
    };
    const cancel = this.timers.after(tryOnePc ? ANSWER_DELAY_MAX_MS : LOCKER_DELAY_MAX_MS, once);
    turn.answers.add(once);
  }

  /** A loser needs the turn no more: the one with `startTs` has reserved its keys, or else any has written them. */
  onServed(keys: readonly Uint8Array[], startTs?: bigint): void {
    const turn = this.turnOf(keys);
    if (turn === undefined || (startTs === undefined && turn.state !== "open")) return;
    const [first = 0n] = turn.losers;
    if (turn.losers.delete(startTs ?? first) && turn.losers.size === 0) this.end(turn);
  }

  onGranted(turn: OpenTurn): void {
    turn.state = "open";
    turn.cancelTimer = this.timers.after(turn.lengthMs, () => {
      const life = { fromMs: turn.createdMs, toMs: this.clock.turnMs() };
      for (const name of turn.names) this.missed.set(name, life);
      this.end(turn);
      const next = this.add(turn.names);
      next.cancelTimer = this.timers.after(PAUSE_TURNS * turn.lengthMs, () =>
        next.losers.size > 0 ? this.enqueue(next) : this.end(next),
      );
    });
    for (const answer of turn.answers) answer();
  }

  close(): void {
    for (const turn of this.byName.values()) this.end(turn);
  }

  /** A turn of twice the time of an attempt contains a whole one, whenever the loser begins. */
  private neededMs({ names }: OpenTurn, { arrivedMs, beganMs }: Loss): number {
    const attemptMs = Math.ceil(arrivedMs - beganMs);
    const hasRetried = names.some((name) => {
      const life = this.missed.get(name);
      return (
        life !== undefined && life.fromMs - TURN_MS <= beganMs && beganMs <= life.toMs + TURN_MS
      );
    });
    return hasRetried && attemptMs < TURN_MAX_MS
      ? Math.min(TURN_MS + 2 * attemptMs, TURN_MAX_MS)
      : 0;
  }

  private turnOf(keys: readonly Uint8Array[]): OpenTurn | undefined {
    if (this.isEmpty) return undefined;
    return keys.map((key) => this.byName.get(latin1(key))).find(Boolean);
  }

  private add(names: readonly string[]): OpenTurn {
    const turn = new OpenTurn(names, this.clock.turnMs());
    for (const name of names) this.byName.set(name, turn);
    return turn;
  }

  /** It follows the oldest waiters, so that they cannot starve either. */
  private enqueue(turn: OpenTurn): void {
    for (const name of turn.names) {
      const age = this.queues.oldestWaiterOf(name)?.id ?? 0n;
      if (age > turn.id) turn.id = age;
    }
    turn.state = "queued";
    if (this.queues.enter(turn)) this.onGranted(turn);
  }

  private end(turn: OpenTurn): void {
    turn.cancelTimer?.();
    for (const name of turn.names) this.byName.delete(name);
    if (turn.state !== "paused") for (const next of this.queues.leave(turn)) this.grant(next);
    for (const answer of turn.answers) answer();
  }
}
