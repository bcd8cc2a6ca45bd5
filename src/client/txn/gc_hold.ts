/**
 * Keeps GC from deleting what this client's transactions and snapshots (its "readers") still read. While a reader is
 * older than HOLD_AFTER_MS, PD holds a barrier for the client at the oldest reader. The barrier is renewed as long as
 * there are readers, removed with the last of them or by close(), and expires when the process dies.
 *
 * The barrier is a service safe point, not one of PD's GC barriers: every PD version supports it, and the response to
 * the same call says whether GC has already passed.
 */

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import type { Logger } from "../../base/index.js";
import { logAssertion } from "../../base/index.js";
import { TS_MAX, tsPhysical } from "../../format/codec/index.js";
import type { ClientTime, PdPort } from "../ports.js";
import { GcTooEarlyError } from "./errors.js";

/**
 * Younger readers need no barrier: GC stays further behind. Also the interval between checks, ms.
 */
export const HOLD_AFTER_MS = 2000;
/** How long a barrier lives without being renewed. */
const TTL_SECONDS = 60;
const RENEW_MS = 20_000;
/** Longest time that close() waits for PD, ms; after that the barrier expires by itself. */
const CLOSE_WAIT_MS = 1000;

interface Reader {
  readonly ts: bigint;
  /**
   * The object through which the reader reads. Once the reader is old, this reference is dropped
   * and a FinalizationRegistry watches the object instead.
   */
  owner: object | undefined;
  /** The reader needs the barrier from `fromMs` on and may keep it until `untilMs`. */
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface GcHoldDeps {
  readonly pd: PdPort;
  readonly time: ClientTime;
  readonly log: Logger;
}

export class GcHold {
  readonly id = `rutile-client-${hostname()}-${process.pid}-${randomBytes(4).toString("hex")}`;
  readonly #deps: GcHoldDeps;
  readonly #maxMs: number;
  readonly #readers = new Set<Reader>();
  /** Removes readers whose owner was garbage-collected without ending them. */
  readonly #forgotten = new FinalizationRegistry<Reader>((reader) => this.#remove(reader));
  #held: { readonly ts: bigint; readonly renewAtMs: number } | undefined;
  /** GC may have deleted versions below this timestamp, as far as the client knows. */
  #passed = 0n;
  /** The newest timestamp from PD, physical ms, and the local time at which it arrived. */
  #newest: { readonly physicalMs: bigint; readonly atMs: number } | undefined;
  #firstTs: bigint | undefined;
  #cancel: (() => void) | undefined;
  /** Whether the next check is more than HOLD_AFTER_MS away. A reader that begins or ends then brings it forward. */
  #isCheckDistant = false;
  /** Resolves when all queued barrier updates have ended. They run one at a time. */
  #lastUpdate: Promise<void> = Promise.resolve();
  /** Whether the last queued update has not started yet, so that new readers can share it. */
  #isUpdateQueued = false;
  #isClosed = false;

  /** `maxMs`: longest time that a reader may hold GC back. */
  constructor(maxMs: number, deps: GcHoldDeps) {
    this.#maxMs = maxMs;
    this.#deps = deps;
  }

  /** Records a timestamp from PD, which serves to compute the ages of readers. */
  onTimestamp(ts: bigint): void {
    this.#firstTs ??= ts;
    const physicalMs = tsPhysical(ts);
    if (this.#newest !== undefined && physicalMs < this.#newest.physicalMs) return;
    this.#newest = { physicalMs, atMs: this.#deps.time.nowMs() };
  }

  /** Returns whether `ts` is less than HOLD_AFTER_MS old, and not older than this client's first timestamp. */
  isRecent(ts: bigint): boolean {
    return ts >= (this.#firstTs ?? TS_MAX) && this.#ageMs(ts) < HOLD_AFTER_MS;
  }

  /**
   * Adds a reader at a fresh `ts`, until the returned function is called or `owner`, through which
   * it reads, is garbage-collected.
   */
  add(owner: object, ts: bigint): () => void {
    return this.#add(owner, ts, HOLD_AFTER_MS);
  }

  /**
   * Like add(), but for a `ts` of any age. Once it resolves, GC cannot pass `ts`. Throws GcTooEarly if it already has.
   */
  async addOld(owner: object, ts: bigint): Promise<() => void> {
    if (this.#ageMs(ts) < HOLD_AFTER_MS) return this.add(owner, ts);
    const release = this.#add(owner, ts, 0);
    // The barrier rises only when its renewal is due, so no call in flight can take it past `ts`.
    if (!this.#covers(ts, this.#deps.time.nowMs())) await this.#queueUpdate();
    this.check(ts);
    return release;
  }

  /** Throws GcTooEarly when GC is known to have passed `ts`. */
  check(ts: bigint): void {
    if (ts < this.#passed && ts !== 0n) throw new GcTooEarlyError(ts, this.#passed);
  }

  /** Removes the barrier. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancel?.();
    if (this.#deps.pd.updateServiceGcSafePoint === undefined) return;
    this.#readers.clear();
    const over = new AbortController();
    await Promise.race([this.#queueUpdate(), this.#deps.time.sleep(CLOSE_WAIT_MS, [over.signal])]);
    over.abort();
  }

  #ageMs(ts: bigint): number {
    if (this.#newest === undefined) return Number.POSITIVE_INFINITY;
    const { atMs, physicalMs } = this.#newest;
    return Number(physicalMs - tsPhysical(ts)) + this.#deps.time.nowMs() - atMs;
  }

  #add(owner: object, ts: bigint, afterMs: number): () => void {
    const { pd, time } = this.#deps;
    // GC never affects reads at these two timestamps.
    if (pd.updateServiceGcSafePoint === undefined || ts === 0n || ts === TS_MAX) return () => {};
    const nowMs = time.nowMs();
    const reader: Reader = { ts, owner, fromMs: nowMs + afterMs, untilMs: nowMs + this.#maxMs };
    this.#readers.add(reader);
    this.#schedule();
    return () => {
      if (reader.owner === undefined) this.#forgotten.unregister(reader);
      this.#remove(reader);
    };
  }

  #remove(reader: Reader): void {
    this.#readers.delete(reader);
    if (this.#isCheckDistant) this.#schedule();
  }

  #schedule(delayMs = HOLD_AFTER_MS): void {
    if ((this.#cancel !== undefined && !this.#isCheckDistant) || this.#isClosed) return;
    const check = (): void => {
      this.#isCheckDistant = false;
      void this.#queueUpdate().then(() => {
        this.#cancel = undefined;
        if (this.#readers.size > 0 || this.#held !== undefined) this.#schedule(this.#nextCheckMs());
      });
    };
    this.#cancel?.();
    this.#isCheckDistant = delayMs > HOLD_AFTER_MS;
    this.#cancel = this.#deps.time.after(delayMs, check, true);
  }

  /** Returns the time until the next check. While the barrier covers all readers, only its renewal is due. */
  #nextCheckMs(): number {
    const held = this.#held;
    if (held === undefined || this.#readers.size === 0) return HOLD_AFTER_MS;
    let dueMs = held.renewAtMs;
    for (const { owner, ts, untilMs } of this.#readers) {
      if (owner !== undefined || ts < held.ts) return HOLD_AFTER_MS;
      dueMs = Math.min(dueMs, untilMs);
    }
    return Math.max(HOLD_AFTER_MS, dueMs - this.#deps.time.nowMs());
  }

  #covers(ts: bigint, nowMs: number): boolean {
    const held = this.#held;
    return held !== undefined && held.ts <= ts && nowMs < held.renewAtMs;
  }

  #queueUpdate(): Promise<void> {
    if (this.#isUpdateQueued) return this.#lastUpdate;
    this.#isUpdateQueued = true;
    this.#lastUpdate = this.#lastUpdate
      .then(() => {
        this.#isUpdateQueued = false;
        return this.#updateBarrier();
      })
      .catch((error: unknown) => logAssertion(this.#deps.log, error));
    return this.#lastUpdate;
  }

  /** Moves, renews or removes the barrier at PD as the current readers need it. */
  async #updateBarrier(): Promise<void> {
    const nowMs = this.#deps.time.nowMs();
    const oldest = this.#oldest(nowMs);
    if (oldest === undefined) {
      if (this.#held === undefined) return;
      this.#held = undefined;
      await this.#deps.pd.updateServiceGcSafePoint?.(this.id, 0, 0n);
      return;
    }
    if (this.#covers(oldest, nowMs)) return;
    const reply = await this.#deps.pd.updateServiceGcSafePoint?.(this.id, TTL_SECONDS, oldest);
    if (reply === undefined) return;
    if (!reply.ok) {
      this.#deps.log.warn("gc is not held back", { ts: oldest, message: reply.error.message });
    } else if (reply.value <= oldest) {
      this.#held = { ts: oldest, renewAtMs: nowMs + RENEW_MS };
    } else {
      this.#passed = reply.value;
      // GC has passed the oldest reader; younger ones may still need the barrier.
      await this.#updateBarrier();
    }
  }

  /**
   * Drops the strong reference to the owner, so that it can be garbage-collected. Only for old readers: registration is
   * the most expensive step here, and most readers end sooner.
   */
  #holdWeakly(reader: Reader): void {
    const { owner } = reader;
    if (owner === undefined) return;
    reader.owner = undefined;
    this.#forgotten.register(owner, reader, reader);
  }

  #oldest(nowMs: number): bigint | undefined {
    let oldest: bigint | undefined;
    for (const reader of this.#readers) {
      const { fromMs, ts, untilMs } = reader;
      if (nowMs >= untilMs || ts < this.#passed) {
        this.#readers.delete(reader);
        continue;
      }
      if (nowMs < fromMs) continue;
      this.#holdWeakly(reader);
      if (oldest === undefined || ts < oldest) oldest = ts;
    }
    return oldest;
  }
}
