/**
 * What this store knows of one other store: whether that is alive, and how long it surely takes this
 * one for alive. README.md says why leases may rest on that. Pure: the lease time is an argument.
 */
import { assert } from "../../../base/index.js";
import { type Ailments, isBetterOff } from "./ailments.js";
import type { Beat } from "./beat.js";

/** A store sends so many beats in one timeout. */
export const BEATS_PER_TIMEOUT = 5;
/** The share of a timeout that a leader relies on. The rest is for clocks that run at different speeds. */
const TRUSTED_SHARE = 0.9;
/**
 * A store takes over once it has been better off for so many beats in a row, of the store that beats more slowly.
 * Stores notice a fault of all, and its end, some beats apart (workers/checkup.ts), and no leader should move for that:
 * a new one could do less without PD than the old one.
 */
const RELIEF_BEATS = 2 * BEATS_PER_TIMEOUT;

/** This store's process. */
export interface OwnProcess {
  readonly processId: number;
  /** Its start, monotonic ms. No later lease time is below it. */
  readonly startMs: number;
  readonly timeoutMs: number;
  isStalled(): boolean;
  /** Undefined if it does not examine itself. */
  ailments(): Ailments | undefined;
}

export class Neighbour {
  /** "unknown": no beat has counted yet. */
  private _state: "unknown" | "alive" | "gone" = "unknown";
  private _lapses = 0;
  /** The last beat that has arrived, and this store's ticks since. */
  private heard: Beat | undefined;
  private unheardTicks = 0;
  /** The last beat that has counted as a sign of life, and this store's ticks since. */
  private counted: Beat | undefined;
  private silentTicks = 0;
  /** This store's stamp when the process of `counted` first counted. */
  private metStamp = 0;
  /** Between these two times, the other store supports this one without a break. */
  private supportSinceMs = Number.POSITIVE_INFINITY;
  private supportUntilMs = Number.NEGATIVE_INFINITY;
  private _leaseMaxMs = Number.POSITIVE_INFINITY;
  /** This store's ticks in a row at which the other one was better off. */
  private betterTicks = 0;
  private _canRelieve = false;

  constructor(
    readonly storeId: number,
    private readonly own: OwnProcess,
  ) {}

  get state(): "unknown" | "alive" | "gone" {
    return this._state;
  }

  /** Grows only at moments at which no lease of that store rests on this one. */
  get lapses(): number {
    return this._lapses;
  }

  /** Whether this store's leases need its support. Never taken back, because followers rely on it. */
  get isBinding(): boolean {
    return this.heard !== undefined;
  }

  /** Whether its beats arrive, even if they do not count. */
  get isHeard(): boolean {
    return this.heard !== undefined && !this.outlastsTimeout(this.unheardTicks, this.heard);
  }

  /** What it says of itself; undefined unless it is alive and says so. */
  get ailments(): Ailments | undefined {
    return this._state === "alive" ? this.counted?.ailments : undefined;
  }

  /** Whether the leaders of this store should move there. */
  get canRelieve(): boolean {
    return this._canRelieve;
  }

  /** Called after each `tick`. Returns whether it has just become able to relieve this store. */
  compare(): boolean {
    const { ailments, canRelieve, counted } = this;
    const isBetter = ailments !== undefined && isBetterOff(this.own.ailments() ?? 0, ailments);
    this.betterTicks = isBetter ? this.betterTicks + 1 : 0;
    this._canRelieve = counted !== undefined && this.betterTicks >= RELIEF_BEATS * this.ticksPerBeat(counted);
    return this._canRelieve && !canRelieve;
  }

  /** The longest lease that an answer of a peer there may give. */
  get leaseMaxMs(): number {
    return this._leaseMaxMs;
  }

  /** Notes the lease that a peer there has granted with its answer. */
  onLeaseGranted(leaseMs: number): void {
    this._leaseMaxMs = leaseMs;
  }

  /** Returns until when it backs a lease whose heartbeats left at `startMs`. */
  backsUntilMs(startMs: number): number {
    if (!this.isBinding) return Number.POSITIVE_INFINITY;
    // During a break its peers may have voted, so only heartbeats from after it count.
    return this.supportSinceMs <= startMs ? this.supportUntilMs : Number.NEGATIVE_INFINITY;
  }

  /** Returns the beat to send to it. */
  beat(nowMs: number): Beat {
    const { counted, heard, own } = this;
    assert(counted === undefined || this.isBinding, "a store that gets support has been heard");
    return {
      processId: own.processId,
      stamp: this.stampOf(nowMs),
      timeoutMs: own.timeoutMs,
      isStalled: own.isStalled(),
      ailments: own.ailments(),
      heardProcess: heard?.processId ?? 0,
      heardStamp: heard?.stamp ?? 0,
      supportedStamp: counted?.processId === heard?.processId ? (counted?.stamp ?? 0) : 0,
    };
  }

  /** Whether a beat is the first of its process, or the first after a silence. */
  isNews(beat: Beat): boolean {
    return !this.isHeard || beat.processId !== this.heard?.processId;
  }

  /** Takes a beat. Returns whether the store has become alive, or has restarted. */
  onBeat(beat: Beat, nowMs: number): boolean {
    this.heard = beat;
    this.unheardTicks = 0;
    if (beat.heardProcess !== this.own.processId) return false;
    if (Math.max(beat.heardStamp, beat.supportedStamp) > this.stampOf(nowMs)) return false;
    if (beat.supportedStamp > 0) this.onSupport(beat.supportedStamp, nowMs);
    if (!this.counts(beat)) return false;
    const isNewProcess = beat.processId !== this.counted?.processId;
    if (isNewProcess) {
      // The leases of its earlier process have ended with it.
      if (this.counted !== undefined) this._lapses++;
      this.metStamp = this.stampOf(nowMs);
    }
    const hasChanged = isNewProcess || this._state !== "alive";
    this.counted = beat;
    this.silentTicks = 0;
    this._state = "alive";
    return hasChanged;
  }

  /**
   * Called at each of this store's beats. Returns whether the other store has just gone. Silence is counted
   * in ticks, so a pause of this process is not held against others.
   */
  tick(): boolean {
    this.unheardTicks++;
    this.silentTicks++;
    if (this.counted === undefined || !this.outlastsTimeout(this.silentTicks, this.counted)) return false;
    assert(this.silentTicks > BEATS_PER_TIMEOUT, "support lasts for a whole timeout of silence");
    this._lapses++;
    if (this._state !== "alive") return false;
    this._state = "gone";
    return true;
  }

  private counts(beat: Beat): boolean {
    // A store whose disk hangs is of no use to one whose disk works. If both hang, an election gains nothing.
    if (beat.isStalled !== this.own.isStalled()) return false;
    // Another process is the newer one only if it has heard what this store said after meeting the first.
    if (beat.processId !== this.counted?.processId) return beat.heardStamp > this.metStamp;
    // A store that hears nothing cannot lead.
    return beat.heardStamp > this.counted.heardStamp;
  }

  private onSupport(stamp: number, nowMs: number): void {
    const untilMs = this.own.startMs + (stamp - 1) + TRUSTED_SHARE * this.own.timeoutMs;
    assert(untilMs < nowMs + this.own.timeoutMs, "support counts from a beat that has been sent");
    if (nowMs >= this.supportUntilMs) this.supportSinceMs = nowMs;
    this.supportUntilMs = Math.max(this.supportUntilMs, untilMs);
  }

  /** The longer of the two stores' timeouts holds. The first tick may have come right after the beat. */
  private outlastsTimeout(ticks: number, beat: Beat): boolean {
    return ticks - 1 >= this.ticksPerBeat(beat) * BEATS_PER_TIMEOUT;
  }

  /** Returns this store's ticks in one beat of the slower of the two stores. */
  private ticksPerBeat(beat: Beat): number {
    return Math.max(1, beat.timeoutMs / this.own.timeoutMs);
  }

  private stampOf(nowMs: number): number {
    assert(nowMs >= this.own.startMs, "a stamp is at least 1, because 0 stands for none");
    return Math.floor(nowMs - this.own.startMs) + 1;
  }
}
