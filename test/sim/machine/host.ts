/**
 * The machine of a process: its clocks (which may be skewed and drift), its timers and its turns. A
 * pause freezes all of them; a crash discards all planned events.
 *
 * A pause may begin inside a turn, before any read of the clock. The clock then shows the time
 * after the pause, and messages that the turn sends from then on are sent after the pause; earlier
 * ones have already been sent. So a process can be stopped between the check of a lease and the
 * read under it.
 *
 * A suspension is a pause in which the monotonic clock and the timers stand still.
 */
import { type Clock, type Prng, SuspensionMeter, type Timers } from "../../../src/base/index.js";
import type { SimEvent, SimLoop } from "./loop.js";

/** Deviations of clock rates are in parts per million. */
const PPM = 1_000_000;
/** Wall-clock milliseconds at the start of a run. */
const EPOCH_MS = 1_700_000_000_000;

export class SimHost implements Clock, Timers {
  readonly name: string;
  private readonly loop: SimLoop;
  private readonly prng: Prng;
  /** Events of an earlier incarnation are dropped. */
  private _incarnation = 0;
  private up = false;
  /** End of the pause, 0 when there is none. */
  private pausedUntilUs = 0;
  private readonly backlog: (() => void)[] = [];
  /** Time by which a pause inside the current turn has moved this host ahead of the loop. */
  private lagUs = 0;
  private pauseAt: { reads: number; readonly lengthUs: number } | undefined;
  private wallSkewMs = 0;
  private ratePpm = 0;
  /** Monotonic time at the last change of the rate, and the time awake at that change. */
  private baseUs = 0;
  private baseAtUs = 0;
  private lastMonotonicMs = 0;
  /** The length of all suspensions, and the end of the last. */
  private asleepUs = 0;
  private wakesUs = 0;
  /** From the first suspension on. Until then leases ignore the wall clock, so seeds without one keep their events. */
  private meter: SuspensionMeter | undefined;

  constructor(name: string, loop: SimLoop, prng: Prng) {
    this.name = name;
    this.loop = loop;
    this.prng = prng;
  }

  /** Grows with each crash. */
  get incarnation(): number {
    return this._incarnation;
  }

  get isUp(): boolean {
    return this.up;
  }

  get isPaused(): boolean {
    return this.pausedUntilUs > this.loop.nowUs;
  }

  /** The host's current time, at which its actions take effect. */
  get localUs(): number {
    return this.loop.nowUs + this.lagUs;
  }

  nowMs(): number {
    this.onClockRead();
    return this.wallAt();
  }

  monotonicMs(): number {
    this.onClockRead();
    return this.monotonicAt();
  }

  suspendedMs(): number {
    return this.meter?.read() ?? 0;
  }

  turnMs(): number {
    return this.monotonicMs();
  }

  /**
   * Runs `look` without counting its reads of the clock, which could start a pause; for checkers.
   */
  peek<T>(look: () => T): T {
    const { pauseAt } = this;
    this.pauseAt = undefined;
    const result = look();
    this.pauseAt = pauseAt;
    return result;
  }

  /** Sets the deviation of the wall clock. */
  setWallSkewMs(skewMs: number): void {
    this.wallSkewMs = skewMs;
  }

  /** Sets the deviation of the monotonic clock's rate: 1,000 means 0.1 % too fast. */
  setRatePpm(ratePpm: number): void {
    this.baseUs = this.monotonicUs();
    this.baseAtUs = this.awakeUs;
    this.ratePpm = ratePpm;
  }

  start(): void {
    this.up = true;
    this.pausedUntilUs = 0;
  }

  /** Turns the power off: discards all planned events. */
  crash(): void {
    this.up = false;
    this._incarnation++;
    this.asleepUs = this.localUs - this.awakeUs;
    this.wakesUs = 0;
    this.backlog.length = 0;
    this.pausedUntilUs = 0;
    this.lagUs = 0;
    this.pauseAt = undefined;
  }

  /** Freezes the process from the next turn on. */
  pause(lengthUs: number): void {
    if (!this.up || this.isPaused) return;
    this.pausedUntilUs = this.loop.nowUs + lengthUs;
    this.planResume();
  }

  /** Suspends the machine from the next turn on. */
  suspend(lengthUs: number): void {
    if (!this.up || this.isPaused) return;
    this.meter ??= new SuspensionMeter({
      nowMs: () => this.wallAt(),
      monotonicMs: () => this.monotonicAt(),
    });
    this.asleepUs += lengthUs;
    this.wakesUs = this.loop.nowUs + lengthUs;
    this.pause(lengthUs);
  }

  /**
   * Freezes the process inside a turn: after `reads` more reads of the clock, before the next one.
   */
  pauseAtRead(reads: number, lengthUs: number): void {
    if (this.up) this.pauseAt = { reads, lengthUs };
  }

  /** See Timers; the wait is measured by this host's clock. */
  after(delayMs: number, callback: () => void): () => void {
    const delayUs = Math.ceil((delayMs * 1000 * PPM) / (PPM + this.ratePpm)) + 1;
    // A timer that became due in a pause has left the loop. As in Node, it can be cancelled until it runs.
    let isCancelled = false;
    const dueUs = this.awakeUs + delayUs;
    const { asleepUs } = this;
    const fire = (): void => {
      if (isCancelled) return;
      if (this.asleepUs === asleepUs || this.awakeUs >= dueUs) callback();
      else event = this.afterUs(dueUs - this.awakeUs, fire);
    };
    let event = this.afterUs(delayUs, fire);
    return () => {
      isCancelled = true;
      event.cancel();
    };
  }

  /** Runs `action` in a turn of this host, `delayUs` from now; never after a crash. */
  afterUs(delayUs: number, action: () => void): SimEvent {
    const { incarnation } = this;
    return this.loop.at(this.localUs + delayUs, () => {
      if (this.incarnation === incarnation) this.turn(action);
    });
  }

  /**
   * Runs `action` now, or after the pause. For events from outside: a message, a finished write.
   */
  turn(action: () => void): void {
    if (!this.up) return;
    if (this.isPaused) this.backlog.push(action);
    else this.runTurn(action);
  }

  private runTurn(action: () => void): void {
    this.loop.touched = this;
    this.loop.whenDrained(() => this.endTurn());
    action();
  }

  private endTurn(): void {
    if (this.lagUs === 0) return;
    this.pausedUntilUs = this.loop.nowUs + this.lagUs;
    this.lagUs = 0;
    this.planResume();
  }

  private planResume(): void {
    const { incarnation } = this;
    this.loop.at(this.pausedUntilUs, () => {
      if (this.incarnation !== incarnation || this.isPaused) return;
      const actions = this.backlog.splice(0);
      // Sockets and timers that became ready during the pause are served in any order.
      if (this.prng.ratio(1, 2)) this.prng.shuffle(actions);
      for (const action of actions) this.afterUs(0, action);
    });
  }

  private onClockRead(): void {
    const { pauseAt } = this;
    if (pauseAt === undefined) return;
    if (pauseAt.reads > 0) {
      pauseAt.reads--;
      return;
    }
    this.pauseAt = undefined;
    this.lagUs += pauseAt.lengthUs;
  }

  private get awakeUs(): number {
    return Math.max(this.localUs, this.wakesUs) - this.asleepUs;
  }

  private wallAt(): number {
    return EPOCH_MS + Math.floor(this.localUs / 1000) + this.wallSkewMs;
  }

  private monotonicUs(): number {
    const passedUs = this.awakeUs - this.baseAtUs;
    return this.baseUs + passedUs + Math.trunc((passedUs * this.ratePpm) / PPM);
  }

  private monotonicAt(): number {
    this.lastMonotonicMs = Math.max(this.lastMonotonicMs, this.monotonicUs() / 1000);
    return this.lastMonotonicMs;
  }
}
