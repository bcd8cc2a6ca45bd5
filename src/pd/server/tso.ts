/**
 * Drives the timestamp allocator: physical time, the tick, saving windows. The rules are in ../tso.
 */
import { type Clock, type Logger, rethrowAssertion } from "../../base/index.js";
import { startTimer, type Timer } from "../../base/timers/index.js";
import {
  type Kv,
  type KvChange,
  loadAheadUntil,
  loadTimestamp,
  loadTimestampUsed,
  saveAheadUntil,
  saveTimestamp,
  timestampUsedChanges,
} from "../storage/index.js";
import {
  catchUpMs,
  PhysicalClock,
  TsoAllocator,
  type TsoAllocatorMetrics,
  type TsoAllocatorOptions,
  type TsoAnswer,
  type TsoEffects,
  timestampToU64,
} from "../tso/index.js";

export interface TsoServiceOptions extends TsoAllocatorOptions {
  readonly updateIntervalMs: number;
  /** See PdOptions. */
  readonly isReadOnly?: boolean | undefined;
  /** While it returns true, each timestamp has the millisecond of its request. See PdOptions.tsoIsExact. */
  readonly isExact: () => boolean;
  /** See PdOptions. */
  readonly onSlowSave?: (() => void) | undefined;
}

/** How far timestamps may be ahead of the clock before it is logged, besides what a start skips. */
const AHEAD_TOLERATED_MS = 1000;
/** A longer save is reported to `onSlowSave` if requests wait for it. */
const SAVE_USUAL_MS = 250;
/** A longer save is logged if requests wait for it. It is the default of raftstore.disk-stall-timeout. */
const SAVE_TOLERATED_MS = 3000;

/** Timers and the wall clock round differently, and a term begins one millisecond after the last one. */
const CLOCK_MARGIN_MS = 3;
/** A longer lead comes from a wrong clock or from admin/reset-ts, and may last for years. */
const CLOCK_WAIT_MAX_MS = 6000;

/**
 * Waits until the wall clock has passed all timestamps that earlier terms may have given, so that the next term is not
 * ahead of it. A term that was not stopped may have used its whole window: beginning within that window would repeat
 * timestamps if the clock has been set back. It does not wait for too large a lead, nor after `givenUp`.
 */
export async function awaitClock(kv: Kv, clusterId: bigint, clock: Clock, givenUp?: Promise<unknown>): Promise<void> {
  const aheadMs = loadTimestampUsed(kv, clusterId) - clock.nowMs();
  if (clock.isOfTest || aheadMs < 0 || aheadMs > CLOCK_WAIT_MAX_MS) return;
  await new Promise<void>((resolve) => {
    const timer = startTimer(resolve, aheadMs + CLOCK_MARGIN_MS);
    void givenUp?.then(() => {
      timer.stop();
      resolve();
    });
  });
}

type Reply = (answer: TsoAnswer) => void;

export class TsoService {
  private readonly allocator: TsoAllocator<Reply>;
  private readonly kv: Kv;
  private readonly clusterId: bigint;
  private readonly clock: Clock;
  private readonly physical: PhysicalClock;
  private readonly logger: Logger;
  private readonly aheadUsualMs: number;
  /** Earlier terms have given only timestamps below this millisecond. */
  private readonly usedMs: number;
  private isAhead = false;
  private readonly updateIntervalMs: number;
  private readonly onFatal: (error: Error) => void;
  /** Undefined unless requests wait. */
  private timer: Timer | undefined;
  private isRunning = false;
  private readonly isExact: () => boolean;
  private readonly onSlowSave: (() => void) | undefined;
  private onWindowUsed = (): void => {};
  /** End of the newest window from which a timestamp has been given. */
  private usedWindowEndMs = 0;
  /** End of the newest window whose save has begun. */
  private reservedEndMs = 0;
  private saving: Promise<void> = Promise.resolve();
  /** When the last save began, by the monotonic clock. */
  private saveBeganMs = 0;
  private isSaveLogged = false;
  /** Ends the calls of `next` that wait; undefined after the stop. */
  private waiting: Set<(none: undefined) => void> | undefined = new Set();

  constructor(
    options: TsoServiceOptions,
    deps: {
      readonly kv: Kv;
      readonly clusterId: bigint;
      readonly clock: Clock;
      readonly logger: Logger;
      readonly onFatal: (error: Error) => void;
    },
  ) {
    this.kv = deps.kv;
    this.clusterId = deps.clusterId;
    this.clock = deps.clock;
    this.onFatal = deps.onFatal;
    this.updateIntervalMs = options.updateIntervalMs;
    this.isExact = deps.clock.isOfTest ? () => true : options.isExact;
    this.onSlowSave = options.onSlowSave;
    this.logger = deps.logger;
    // A start may skip the window that the previous process had saved but not used.
    this.aheadUsualMs = options.saveIntervalMs + AHEAD_TOLERATED_MS;
    const savedMs = loadTimestamp(deps.kv, deps.clusterId);
    this.allocator = new TsoAllocator(savedMs, options);
    const usedMs = loadTimestampUsed(deps.kv, deps.clusterId);
    // The next term will not know the timestamps of a read-only one, and must still commit above them, or a
    // snapshot that a reader takes along would change. That term begins after `usedMs` and not before the wall
    // clock. So this one uses `usedMs` itself, which no term does, and stays there until the wall clock passes.
    this.usedMs = options.isReadOnly ? usedMs - 1 : usedMs;
    const paceAhead = options.isReadOnly || deps.clock.isOfTest ? 0 : undefined;
    this.physical = new PhysicalClock(usedMs, deps.clock.monotonicMs(), paceAhead);
    const nowMs = deps.clock.nowMs();
    if (this.usedMs > nowMs && loadAheadUntil(deps.kv, deps.clusterId) > nowMs) {
      this.isAhead = true;
      const fields = { ahead_ms: Math.round(this.usedMs - nowMs) };
      this.logger.info("timestamps are ahead of the clock since they were reset", fields);
    }
  }

  get metrics(): TsoAllocatorMetrics {
    return this.allocator.metrics;
  }

  /** End of the window that is on disk. */
  get windowEndMs(): number {
    return this.allocator.windowEndMs;
  }

  /** The time that timestamps follow. It may be ahead of the wall clock. */
  get nowMs(): number {
    return Math.floor(this.now());
  }

  /** Sets what runs when a window gives its first timestamp. */
  watch(listener: () => void): void {
    this.onWindowUsed = listener;
  }

  /** Gives only timestamps after `ms` from now on, whatever the wall clock shows. */
  skipPast(ms: number): void {
    this.physical.raise(ms + 1);
    this.allocator.skipTo(ms + 1);
    // The leap is logged with its cause; the clock need not have been set back.
    this.isAhead ||= ms - this.clock.nowMs() > this.aheadUsualMs;
  }

  /**
   * As `skipPast`, at somebody's request. It notes on disk how long timestamps will be ahead, so that
   * a later term does not blame the clock. The skip is durable once `next` has given a timestamp.
   */
  async reset(ms: number): Promise<void> {
    const nowMs = this.clock.nowMs();
    const untilMs = nowMs + catchUpMs(Math.max(0, ms - nowMs));
    await saveAheadUntil(this.kv, this.clusterId, untilMs).catch((error: Error) => {
      this.onFatal(error);
      throw error;
    });
    this.skipPast(ms);
  }

  /** Returns a new timestamp; undefined if none can be given now, or the service stops. */
  next(): Promise<bigint | undefined> {
    const { waiting } = this;
    if (waiting === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      waiting.add(resolve);
      this.request(1, (answer) => {
        waiting.delete(resolve);
        resolve(answer.kind === "ok" ? timestampToU64(answer.timestamp) : undefined);
      });
    });
  }

  /** Returns the largest timestamp of this term; undefined while requests wait or after a stop. Saves no window. */
  newestIssued(): bigint | undefined {
    if (this.waiting === undefined || this.allocator.hasWaiting) return undefined;
    return timestampToU64(this.allocator.newest);
  }

  /** Takes `count` new timestamps, and returns the largest; undefined if they would have to wait. Hot path. */
  atOnce(count: number): bigint | undefined {
    if (this.waiting === undefined || this.allocator.hasWaiting) return undefined;
    let ts: bigint | undefined;
    this.request(count, (answer) => {
      if (answer.kind === "ok") ts = timestampToU64(answer.timestamp);
    });
    return ts;
  }

  /** Resolves when the first window is saved and timestamps can be given. */
  async start(): Promise<void> {
    this.perform(this.allocator.start(this.now(), this.clock.nowMs(), this.usedMs));
    await this.saving;
    this.isRunning = true;
    this.scheduleTick();
    this.watchClock(this.now() - this.clock.nowMs());
  }

  /**
   * Requests `count` timestamps; `reply` may be called before this returns. Replies keep order. Hot path.
   *
   * They are at most one step older than the request, which waits for a save if the window ends before that. Keys
   * expire by timestamps, so time must not stand still during a save: the process may have been paused for hours,
   * before the save or in the middle of it.
   */
  request(count: number, reply: Reply): void {
    const wallMs = this.clock.nowMs();
    const nowMs = this.now(wallMs);
    this.watchClock(nowMs - wallMs);
    const leastMs = this.isExact() ? nowMs : nowMs - this.updateIntervalMs;
    this.perform(this.allocator.request(reply, count, nowMs, leastMs));
    if (this.timer === undefined) this.scheduleTick();
  }

  /** Stops the tick and waits for a save in flight. Requests that wait are not answered. */
  async stop(): Promise<void> {
    this.timer?.stop();
    this.isRunning = false;
    for (const end of this.waiting ?? []) end(undefined);
    this.waiting = undefined;
    await this.saving;
  }

  /**
   * Gives no more timestamps. Returns the changes that let the next term continue from here, and not from the end of
   * the window. If they are not saved, the next term begins as after a crash.
   */
  close(): KvChange[] {
    const usedMs = this.allocator.close(this.now());
    return usedMs < this.reservedEndMs ? timestampUsedChanges(this.clusterId, usedMs, this.reservedEndMs) : [];
  }

  /** Call it after `stop`: closes, and saves the changes. */
  async giveBack(): Promise<void> {
    const changes = this.close();
    if (changes.length > 0) await this.kv.save(changes).catch(rethrowAssertion);
  }

  /**
   * Requests move the time and renew the window, so ticks run only while some wait. An idle PD therefore lets its
   * window end and writes nothing, and the next request waits for one save.
   */
  private scheduleTick(): void {
    const isNeeded = this.isRunning && this.allocator.hasWaiting;
    this.timer = isNeeded ? startTimer(this.tick, this.updateIntervalMs) : undefined;
  }

  private readonly tick = (): void => {
    const effects = this.allocator.tick(this.now());
    this.scheduleTick();
    this.perform(effects);
    if (this.allocator.isSaving && this.allocator.hasWaiting) this.watchSave();
  };

  /** Reports a save that hangs. Without timestamps, no write reaches a store, so no watchdog would notice it. */
  private watchSave(): void {
    const waitedMs = this.clock.monotonicMs() - this.saveBeganMs;
    if (waitedMs >= SAVE_USUAL_MS) this.onSlowSave?.();
    if (waitedMs < SAVE_TOLERATED_MS || this.isSaveLogged) return;
    this.isSaveLogged = true;
    const fields = { waited_ms: Math.round(waitedMs) };
    this.logger.warn("timestamps are waiting for a slow write of PD; check its disk or etcd", fields);
  }

  private now(wallMs = this.clock.nowMs()): number {
    return this.physical.now(wallMs, this.clock.monotonicMs());
  }

  /** Logs once that the wall clock is behind, and once that it has caught up. */
  private watchClock(aheadMs: number): void {
    if (!this.isAhead && aheadMs > this.aheadUsualMs) {
      this.isAhead = true;
      const fields = { ahead_ms: Math.round(aheadMs) };
      this.logger.warn("the clock was set back; timestamps follow the monotonic clock", fields);
    } else if (this.isAhead && aheadMs <= 0) {
      this.isAhead = false;
      this.logger.info("the clock has caught up with the timestamps", {});
    }
  }

  private perform(effects: TsoEffects<Reply>): void {
    for (const { token: reply, answer } of effects.answers) reply(answer);
    if (effects.answers.length > 0 && this.usedWindowEndMs < this.windowEndMs) {
      this.usedWindowEndMs = this.windowEndMs;
      this.onWindowUsed();
    }
    if (effects.save === undefined) return;
    const untilMs = effects.save;
    this.reservedEndMs = untilMs;
    this.saveBeganMs = this.clock.monotonicMs();
    this.isSaveLogged = false;
    this.saving = saveTimestamp(this.kv, this.clusterId, untilMs).then(
      () => this.perform(this.allocator.saved(untilMs, this.now(), this.clock.monotonicMs() - this.saveBeganMs)),
      (error: Error) => {
        this.allocator.saveFailed();
        this.onFatal(error);
      },
    );
  }
}
