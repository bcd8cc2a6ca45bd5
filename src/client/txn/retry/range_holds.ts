/** Asks the stores to keep writers out of what a retry reads (store/storage/lock/range_holds.ts). */
import {
  compareBytes,
  equalBytes,
  hullOf,
  type KeyRange,
  keyInRange,
  MIB,
  rethrowAssertion,
} from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import { DIRECT, HOLD_LATER, packRangeHold, RANGE_HOLD_MS_MAX } from "../../../rpc/link/index.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "../lock/resolver.js";
import { lockPages } from "../lock/scan.js";
import type { LockView } from "../lock/view.js";

const HELD_RANGES_MAX = 1024;
const HELD_BYTES_MAX = MIB;
/** Locks are few, so a search for them may cover the gaps between ranges. */
const SEARCHED_RANGES_MAX = 4;
const PASSING_MAX = 1024;
/** A few turns of the writers. The attempt has its locks meanwhile, so after that it runs without a hold. */
const TURN_WAIT_MS = 400;
/** A longer pause would keep the attempt, and those who wait for it, waiting after the writers have ended. */
const POLL_MS_MAX = 25;

/** An ordinary commit ends within this time, and a writer that waits for the attempt's locks hardly notices it. */
const SHORT_DRAIN_MS = 40;
/** After each miss, the shortest drain is `factor` times as long. */
const GROWTH = { factor: 4, stepsMax: 4 };
/** At most so many drains of an attempt are short. */
const SHORT_ROUNDS_MAX = 4;
/** The waits for writers leave half of the timeout for the locks. That of a longer timeout is not needed. */
const RESERVE_MS_MAX = 30_000;

export interface HeldRanges {
  /** As `heldRanges` returns them. */
  readonly ranges: readonly KeyRange[];
  /** How long the attempt is expected to take. */
  readonly workMs: number;
  /** The longest hold after the drain. */
  readonly leaseMs: number;
  /** The longest hold with the drain. It exceeds `workMs`. */
  readonly mostMs: number;
  /** A writer whose locks there are older may be idle, or awaiting this transaction. Nothing waits for it. */
  readonly idleMs: number;
  /** How many attempts such writers have failed. Each shows that the waits were too short. */
  readonly misses: number;
}

export interface HoldRound extends HeldRanges {
  /** The longest wait under the hold for the writers that already have locks there. */
  readonly drainMs: number;
  /** The longest wait for them in all, also after the hold. */
  readonly yieldMs: number;
  /** The time of the operation that its waits must leave for the rest. */
  readonly reserveMs: number;
}

/**
 * Waits in rounds for a moment at which no writer has a lock in the ranges. Such a writer may be waiting for the
 * attempt's locks or hold, and no deadlock detector knows of a drain. So a drain is short, and the attempt yields to
 * the writers that outlast it: it releases everything, waits for their end, and begins again. Only if new ones keep
 * coming does a drain last as long as they do. All rounds take at most twice `idleMs`; then a lost attempt is cheaper.
 */
export class DrainRounds {
  readonly #held: HeldRanges;
  readonly #context: TxnClientContext;
  readonly #op: Backoffer;
  readonly #timeoutMs: number;
  #count = 0;
  #longestMs = 0;
  #leftMs: number;

  constructor(held: HeldRanges, context: TxnClientContext, op: Backoffer) {
    this.#held = held;
    this.#context = context;
    this.#op = op;
    this.#timeoutMs = op.leftMs();
    this.#leftMs = 2 * held.idleMs;
  }

  get #reserveMs(): number {
    return Math.min(this.#timeoutMs / 2, RESERVE_MS_MAX);
  }

  next(): HoldRound {
    const { idleMs, misses, mostMs, workMs } = this.#held;
    const hasTime = this.#leftMs > idleMs && this.#op.leftMs() >= (3 / 4) * this.#timeoutMs;
    const longMs = hasTime && this.#count < SHORT_ROUNDS_MAX ? 0 : Math.min(2 * this.#longestMs, this.#leftMs);
    const leastMs = SHORT_DRAIN_MS * GROWTH.factor ** Math.min(misses, GROWTH.stepsMax);
    const drainMs = Math.min(Math.max(leastMs, longMs), (mostMs - workMs) / 2);
    return { ...this.#held, drainMs, yieldMs: Math.min(idleMs, this.#leftMs), reserveMs: this.#reserveMs };
  }

  mustYield(hold: AttemptHold): boolean {
    return hold.hasWriters && this.#leftMs > hold.drainedMs && this.#op.leftMs() > this.#reserveMs;
  }

  async yield(hold: AttemptHold, resolver: LockResolver): Promise<void> {
    const { time } = this.#context.parts;
    const beganMs = time.nowMs() - hold.drainedMs;
    await hold.awaitWriters(resolver, this.#op);
    const ms = Math.max(time.nowMs() - beganMs, SHORT_DRAIN_MS);
    this.#count++;
    this.#longestMs = Math.max(this.#longestMs, ms);
    this.#leftMs -= ms;
  }
}

/** Returns sorted, disjoint ranges that cover `all`, and no more unless they are too many for one request. */
export function heldRanges(all: readonly KeyRange[]): KeyRange[] {
  const disjoint: KeyRange[] = [];
  let longest = 1;
  for (const range of all.toSorted((a, b) => compareBytes(a.start, b.start))) {
    const last = disjoint.at(-1);
    if (last && keyInRange(range.start, last.start, last.end)) disjoint[disjoint.length - 1] = hullOf(last, range);
    else disjoint.push(range);
    longest = Math.max(longest, range.start.length, range.end.length);
  }
  return fewRanges(disjoint, Math.min(HELD_RANGES_MAX, Math.ceil(HELD_BYTES_MAX / (2 * longest))));
}

/**
 * Returns at most `most` ranges that cover the sorted ones. It closes the gaps between the neighbours with the longest
 * common prefix, so that it rarely covers a table that lies between two others.
 */
function fewRanges(sorted: KeyRange[], most: number): KeyRange[] {
  if (sorted.length <= most) return sorted;
  const gaps = sorted.slice(1).map(({ start }, i) => {
    const before = (sorted[i] as KeyRange).start;
    return { at: i + 1, common: start.findIndex((byte, j) => byte !== before[j]) };
  });
  const widest = gaps.sort((a, b) => a.common - b.common).slice(0, most - 1);
  const cuts = [0, ...widest.map(({ at }) => at).sort((a, b) => a - b)];
  return cuts.map((from, i) => sorted.slice(from, cuts[i + 1]).reduce(hullOf));
}

/** The hold of one attempt. Failures are ignored: a store that holds nothing only lets a conflict happen. */
export class AttemptHold {
  /** How long it has waited for the writers within. */
  drainedMs = 0;
  /** Whether a store has accepted it. */
  isHeld = false;
  readonly #startTs: bigint;
  readonly #held: HoldRound;
  readonly #context: TxnClientContext;
  readonly #passing = new Set<bigint>();
  /** The start_ts of the writers that had locks in the ranges at the last look, and were not idle. */
  #within: readonly bigint[] = [];
  #routes: readonly DirectRoute[] = [];
  #untilMs = 0;
  #expectedEndMs = 0;
  /** PD's time less the client's. */
  #pdAheadMs = 0;
  /** The last request. Each waits for the one before, so that none overtakes the end. */
  #sent: Promise<unknown> = Promise.resolve();
  #cancelRenewal: (() => void) | undefined;

  constructor(startTs: bigint, held: HoldRound, context: TxnClientContext) {
    this.#startTs = startTs;
    this.#held = held;
    this.#context = context;
  }

  /** Holds the ranges on the stores that lead them, and waits for the writers within. Call `end` also if it throws. */
  async begin(op: Backoffer): Promise<void> {
    const { drainMs, leaseMs, mostMs, ranges, workMs } = this.#held;
    this.#routes = await leadersOf(ranges, this.#context, op);
    await this.#repeat(TURN_WAIT_MS, op, async () => {
      this.#untilMs = this.#nowMs() + Math.min(drainMs + leaseMs, mostMs);
      this.#expectedEndMs = this.#nowMs() + workMs;
      const outcomes = await op.join(this.#send(ranges));
      const mustWait = outcomes.includes("later");
      // The other stores must not wait with it: two holders could each keep the other out of one store.
      if (mustWait && outcomes.includes("held")) await op.join(this.#send([]));
      this.isHeld = !mustWait && outcomes.includes("held");
      return !mustWait;
    });
    if (!this.isHeld) return;
    this.#renewLater();
    const maxTs = await this.#context.timestamp(op);
    const beganMs = this.#nowMs();
    this.#pdAheadMs = Number(tsPhysical(maxTs)) - beganMs;
    // Of two holders with locks in each other's ranges, the younger gives up first.
    const isOver = (): boolean =>
      this.#nowMs() - beganMs > drainMs - SHORT_DRAIN_MS / 2 && this.#within.some((ts) => ts < this.#startTs);
    await this.#repeat(drainMs, op, async () => (await op.join(this.#passWriters(maxTs))) || isOver());
    this.drainedMs = this.#nowMs() - beganMs;
  }

  /** Whether writers have outlasted the last wait for them. */
  get hasWriters(): boolean {
    return this.#within.length > 0;
  }

  /** Waits for the end of the writers that have outlasted the drain, and removes the locks of dead ones. */
  async awaitWriters(resolver: LockResolver, op: Backoffer): Promise<void> {
    const maxTs = this.#within.reduce((a, b) => (a > b ? a : b));
    await this.#repeat(this.#held.yieldMs - this.drainedMs, op, async () => {
      const awaited = new Set(this.#within);
      const locks = (await op.join(this.#locksWithin(maxTs))).filter(
        (it) => awaited.has(it.startTs) && this.#isActive(it),
      );
      this.#within = [...(await resolver.liveAmong(locks, op)).keys()];
      return !this.hasWriters;
    });
  }

  async end(): Promise<void> {
    this.#cancelRenewal?.();
    this.#untilMs = 0;
    await this.#send([]);
  }

  /** Repeats `step` until it returns true, for at most `mostMs`. */
  async #repeat(mostMs: number, op: Backoffer, step: () => Promise<boolean>): Promise<void> {
    const untilMs = this.#nowMs() + Math.min(mostMs, op.leftMs() - this.#held.reserveMs);
    for (let tries = 0; !(await step()) && this.#nowMs() < untilMs; tries++) {
      const pauseMs = backoffMs(BACKOFFS.txnLockFast, tries, this.#context.parts.time.random());
      await this.#context.sleep(Math.min(pauseMs, POLL_MS_MAX, untilMs - this.#nowMs()), op);
    }
  }

  /** Lets the transactions pass that have locks in the ranges. Returns whether all of them are idle. */
  async #passWriters(maxTs: bigint): Promise<boolean> {
    const locks = await this.#locksWithin(maxTs);
    this.#within = locks.filter((it) => this.#isActive(it)).map(({ startTs }) => startTs);
    const { size } = this.#passing;
    for (const { startTs } of locks) if (this.#passing.size < PASSING_MAX) this.#passing.add(startTs);
    this.#expectedEndMs = this.#nowMs() + this.#held.workMs;
    if (this.#passing.size > size && this.#untilMs > 0) await this.#send(this.#held.ranges);
    return !this.hasWriters;
  }

  #isActive({ forUpdateTs, isPessimistic }: LockView): boolean {
    return !isPessimistic || this.#pdAheadMs + this.#nowMs() - Number(tsPhysical(forUpdateTs)) < this.#held.idleMs;
  }

  /** Returns the newest lock of each writer. A shared lock is a reader's, which must not pass if it writes later. */
  async #locksWithin(maxTs: bigint): Promise<LockView[]> {
    const { ranges } = this.#held;
    const found = new Map<bigint, LockView>();
    try {
      for (const searched of fewRanges([...ranges], SEARCHED_RANGES_MAX)) {
        for await (const { locks } of lockPages(this.#context, searched, maxTs)) {
          for (const lock of locks.filter(({ isShared, startTs }) => !isShared && startTs !== this.#startTs))
            if (lock.forUpdateTs > (found.get(lock.startTs)?.forUpdateTs ?? -1n) && isInRanges(lock.key, ranges))
              found.set(lock.startTs, lock);
        }
      }
    } catch (error) {
      rethrowAssertion(error);
    }
    return [...found.values()];
  }

  #renewLater(): void {
    if (this.#untilMs - this.#nowMs() <= RANGE_HOLD_MS_MAX) return;
    const renew = (): void => {
      this.#renewLater();
      void this.#context.background.run("renew a hold", async () => void (await this.#send(this.#held.ranges)));
    };
    this.#cancelRenewal = this.#context.parts.time.after(RANGE_HOLD_MS_MAX / 4, renew, true);
  }

  #send(ranges: readonly KeyRange[]): Promise<("held" | "later" | "unsent")[]> {
    const context = this.#context;
    const sendTo = async (route: DirectRoute) => {
      const leftMs = (endMs: number): number => Math.max(0, endMs - this.#nowMs());
      const times = { holdMs: leftMs(this.#untilMs), expectedMs: leftMs(this.#expectedEndMs) };
      const hold = { context: route.context, startTs: this.#startTs, passing: [...this.#passing], ranges, ...times };
      const [key, op] = [route.region.startKey, context.backgroundOp()];
      const reply = await context.parts.sender.sendDirectNow(route, DIRECT.hold, packRangeHold(hold), key, op);
      if (reply.ok) return equalBytes(reply.value, HOLD_LATER) ? "later" : "held";
      return reply.error.sent ? "held" : "unsent";
    };
    const sent = this.#sent.then(() => Promise.all(this.#routes.map(sendTo)));
    this.#sent = sent;
    return sent;
  }

  #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }
}

export function isInRanges(key: Uint8Array, ranges: readonly KeyRange[]): boolean {
  return ranges.some(({ end, start }) => keyInRange(key, start, end));
}

async function leadersOf(
  ranges: readonly KeyRange[],
  { parts }: TxnClientContext,
  op: Backoffer,
): Promise<DirectRoute[]> {
  const routes = new Map<number, DirectRoute>();
  for (const { end, start } of ranges) {
    for (let key = start; ;) {
      const region = await parts.locator.locate(key, op);
      const route = parts.sender.directRoute(region);
      if (route !== undefined) routes.set(route.storeId, route);
      key = region.endKey;
      if (key.length === 0 || (end.length > 0 && compareBytes(key, end) >= 0)) break;
    }
  }
  return [...routes.values()];
}
