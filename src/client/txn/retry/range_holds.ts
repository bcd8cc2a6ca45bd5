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
import { DIRECT, HOLD_LATER, packRangeHold, RANGE_HOLD_MS_MAX } from "../../../rpc/link/index.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { lockPages } from "../lock/scan.js";

const HELD_RANGES_MAX = 1024;
const HELD_BYTES_MAX = MIB;
/** Locks are few, so a search for them may cover the gaps between ranges. */
const SEARCHED_RANGES_MAX = 4;
const PASSING_MAX = 1024;
/** A few turns of the writers. The attempt has its locks meanwhile, so after that it runs without a hold. */
const TURN_WAIT_MS = 400;
/** A longer pause would keep the attempt, and those who wait for it, waiting after the writers have ended. */
const POLL_MS_MAX = 25;

export interface HeldRanges {
  /** As `heldRanges` returns them. */
  readonly ranges: readonly KeyRange[];
  /** The longest wait for the writers that already have locks there. A commit after the snapshot is a conflict. */
  readonly drainMs: number;
  /** Includes `drainMs`. */
  readonly holdMs: number;
  /** The longest wait for writers that outlast the drain. The attempt has neither locks nor a hold meanwhile. */
  readonly yieldMs: number;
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
  readonly #startTs: bigint;
  readonly #held: HeldRanges;
  readonly #context: TxnClientContext;
  readonly #passing = new Set<bigint>();
  /** The start_ts of the writers that had locks in the ranges at the last look. */
  #within: readonly bigint[] = [];
  #routes: readonly DirectRoute[] = [];
  #untilMs = 0;
  /** The last request. Each waits for the one before, so that none overtakes the end. */
  #sent: Promise<unknown> = Promise.resolve();
  #cancelRenewal: (() => void) | undefined;

  constructor(startTs: bigint, held: HeldRanges, context: TxnClientContext) {
    this.#startTs = startTs;
    this.#held = held;
    this.#context = context;
  }

  /** Holds the ranges on the stores that lead them, and waits for the writers within. Call `end` also if it throws. */
  async begin(op: Backoffer): Promise<void> {
    const { drainMs, holdMs, ranges } = this.#held;
    this.#routes = await leadersOf(ranges, this.#context, op);
    let isHeld = false;
    await this.#repeat(TURN_WAIT_MS, op, async () => {
      this.#untilMs = this.#nowMs() + holdMs;
      const outcomes = await op.join(this.#send(ranges));
      const mustWait = outcomes.includes("later");
      // The other stores must not wait with it: two holders could each keep the other out of one store.
      if (mustWait && outcomes.includes("held")) await op.join(this.#send([]));
      isHeld = !mustWait && outcomes.includes("held");
      return !mustWait;
    });
    if (!isHeld) return;
    this.#renewLater();
    const maxTs = await this.#context.timestamp(op);
    await this.#repeat(drainMs, op, () => op.join(this.#passWriters(maxTs)));
  }

  /** Whether older writers have outlasted the drain. Of two holders with locks in each other's ranges, one goes on. */
  get mustYield(): boolean {
    return this.#held.yieldMs > 0 && this.#within.some((startTs) => startTs < this.#startTs);
  }

  /** Waits for the end of the older writers. */
  async yield(op: Backoffer): Promise<void> {
    await this.#repeat(this.#held.yieldMs, op, async () => {
      const writers = await op.join(this.#writersWithin(this.#startTs));
      this.#within = this.#within.filter((startTs) => writers.includes(startTs));
      return !this.mustYield;
    });
  }

  async end(): Promise<void> {
    this.#cancelRenewal?.();
    this.#untilMs = 0;
    await this.#send([]);
  }

  /** Repeats `step` until it returns true, for at most `mostMs`. It leaves half of the time of `op` for the rest. */
  async #repeat(mostMs: number, op: Backoffer, step: () => Promise<boolean>): Promise<void> {
    const untilMs = this.#nowMs() + Math.min(mostMs, op.leftMs() / 2);
    for (let tries = 0; !(await step()) && this.#nowMs() < untilMs; tries++) {
      const pauseMs = backoffMs(BACKOFFS.txnLockFast, tries, this.#context.parts.time.random());
      await this.#context.sleep(Math.min(pauseMs, POLL_MS_MAX, untilMs - this.#nowMs()), op);
    }
  }

  /** Lets the transactions pass that have locks in the ranges. Returns whether there are none. */
  async #passWriters(maxTs: bigint): Promise<boolean> {
    const writers = await this.#writersWithin(maxTs);
    this.#within = writers;
    const { size } = this.#passing;
    for (const startTs of writers) if (this.#passing.size < PASSING_MAX) this.#passing.add(startTs);
    if (this.#passing.size > size && this.#untilMs > 0) await this.#send(this.#held.ranges);
    return writers.length === 0;
  }

  /** The holder of a shared lock is no writer. If it were to pass, it could fail the attempt at any time. */
  async #writersWithin(maxTs: bigint): Promise<bigint[]> {
    const { ranges } = this.#held;
    const writers = new Set<bigint>();
    try {
      for (const searched of fewRanges([...ranges], SEARCHED_RANGES_MAX)) {
        for await (const { locks } of lockPages(this.#context, searched, maxTs)) {
          for (const { key, startTs } of locks.filter(({ isShared }) => !isShared))
            if (startTs !== this.#startTs && !writers.has(startTs) && isInRanges(key, ranges)) writers.add(startTs);
        }
      }
    } catch (error) {
      rethrowAssertion(error);
    }
    return [...writers];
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
      const holdMs = Math.max(0, this.#untilMs - this.#nowMs());
      const hold = { context: route.context, startTs: this.#startTs, passing: [...this.#passing], holdMs, ranges };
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
