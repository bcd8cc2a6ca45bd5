/**
 * Increments raw counters, which are stored as decimal strings. Concurrent increments of one key share a
 * compare-and-swap, called a round, so a hot key costs one request per round trip.
 */
import { assert, EMPTY_BYTES, equalBytes, RecentMap } from "../../base/index.js";
import type { Addition } from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import { ClientError } from "../errors.js";
import { type Increment, Increments } from "../pairs/increments.js";
import { addUp, counterAt, type Sums } from "../pairs/sums.js";
import { BACKOFFS, type Backoffer, backoffMs, beforeEnd } from "../region/backoff.js";
import { traced } from "../spans.js";
import type { IncrementOptions } from "../types.js";
import { KeptExpiry, keepingAttempts } from "./kept_expiry.js";
import { type RawRequests, rawTtl } from "./requests.js";

interface Counter {
  readonly key: Uint8Array;
  /** The increments that wait for their sums, including those whose swap is in flight. */
  readonly waiting: Increments;
  /** The value that the key most likely has; undefined: none. */
  value: Uint8Array | undefined;
}

/** How many counters have their last value cached, so that the next increment needs only one request. */
const REMEMBERED_MAX = 1024;

export class Counters {
  readonly #requests: RawRequests;
  /** By map key: the counters with a round in flight, and the last known values of the others. */
  readonly #active = new Map<string, Counter>();
  readonly #remembered = new RecentMap<string, Uint8Array | undefined>(REMEMBERED_MAX);
  readonly #expiry: KeptExpiry;

  constructor(requests: RawRequests) {
    this.#requests = requests;
    this.#expiry = new KeptExpiry(requests);
  }

  /** Adds to the number of a key, 0 if it has none; returns the sum. */
  add(key: Uint8Array, addition: Addition, options: IncrementOptions): Promise<bigint> {
    const { parts } = this.#requests;
    const op = this.#requests.op(options);
    return traced(parts.spans, "Increment", () => {
      const sum = new Promise<bigint>((resolve, reject) => {
        this.#enqueue(key, { addition, op, resolve, reject });
      });
      const hasOwnEnd = options.signal || options.timeoutMs !== undefined;
      return hasOwnEnd ? beforeEnd(op, parts.time, sum) : sum;
    });
  }

  #enqueue(key: Uint8Array, waiter: Increment): void {
    const name = mapKey(key);
    const active = this.#active.get(name);
    const counter = active ?? {
      key,
      waiting: new Increments(this.#requests.parts.time),
      value: this.#remembered.get(name),
    };
    const { pendingMax } = this.#requests.options;
    if (counter.waiting.size >= pendingMax) {
      const text = `${pendingMax} increments of one key are already waiting (pendingMax)`;
      throw new ClientError("RUTILE:Client:TooManyPending", text);
    }
    counter.waiting.add(waiter);
    if (active !== undefined) return;
    this.#active.set(name, counter);
    void this.#runRounds(name, counter);
  }

  /** Runs rounds until nobody waits. */
  async #runRounds(name: string, counter: Counter): Promise<void> {
    // Increments of the same turn join the first round.
    await Promise.resolve();
    const { closing, parts } = this.#requests;
    const { waiting } = counter;
    let failedSwaps = 0;
    for (let round = waiting.living(); round.length > 0; round = waiting.living()) {
      try {
        const sums = await this.#swap(counter, round);
        if (sums !== undefined) {
          failedSwaps = 0;
          waiting.remove(round);
          sums.answer();
        } else if (failedSwaps++ > 0) {
          // The first failed swap only reads the value; later ones mean contention, so back off.
          const pauseMs = backoffMs(BACKOFFS.txnLockFast, Math.min(failedSwaps - 1, 5), parts.time.random());
          await parts.time.sleep(pauseMs, [closing]);
        }
      } catch (error) {
        failedSwaps = 0;
        counter.value = undefined;
        waiting.fail(error, round);
      }
    }
    assert(waiting.size === 0, "increments wait only while a round of their key runs");
    this.#active.delete(name);
    this.#remembered.set(name, counter.value);
  }

  /** Reads the key into `counter`, and returns whether it has the value that was remembered. */
  async #isCurrent(counter: Counter, op: Backoffer): Promise<boolean> {
    const { options, parts } = this.#requests;
    const { key, value: remembered } = counter;
    const { notFound, value } = await parts.sender.sendTo(key, "RawGet", { key, cf: options.cf }, op);
    counter.value = notFound ? undefined : new Uint8Array(value);
    return remembered && counter.value ? equalBytes(remembered, counter.value) : remembered === counter.value;
  }

  /** Tries one swap. Returns undefined if the key has another value, which `counter` then holds. */
  async #swap(counter: Counter, round: readonly Increment[]): Promise<Sums | undefined> {
    const { options, parts } = this.#requests;
    const { key } = counter;
    const lastMs = round.reduce((ms, { op }) => Math.max(ms, op.deadlineMs), 0);
    // A call with a short timeout fails on its own. The swap must not, because the next swap has to wait for its
    // outcome.
    const timeoutMs = Math.max(options.timeoutMs, lastMs - parts.time.nowMs());
    const op = this.#requests.op({ timeoutMs });
    counter.waiting.onWrite(op);
    const userKey = parts.mode.fromWire(key);
    const sums = addUp(userKey, counterAt(userKey, counter.value), round);
    if (sums.counter === undefined) return (await this.#isCurrent(counter, op)) ? sums : undefined;
    const value = sums.counter.encode();
    const isKept = sums.counter.ttl === undefined && counter.value !== undefined;
    const ttl = isKept ? await this.#expiry.secondsLeft(key, op) : rawTtl(sums.counter.ttl);
    if (ttl === undefined) {
      // The key has expired or was deleted.
      counter.value = undefined;
      return undefined;
    }
    const body = {
      key,
      value,
      previousNotExist: counter.value === undefined,
      previousValue: counter.value ?? EMPTY_BYTES,
      cf: options.cf,
      ttl,
    };
    const attempts = isKept ? keepingAttempts() : undefined;
    const response = await parts.sender.sendTo(key, "RawCompareAndSwap", body, op, attempts);
    if (response.succeed) {
      counter.value = value;
      return sums;
    }
    counter.value = response.previousNotExist ? undefined : new Uint8Array(response.previousValue);
    return undefined;
  }
}
