/**
 * The timestamp from which the `ttlSeconds` of a commit count, and when it is too old. A lock holds its
 * expiry as a timestamp, so a commit that has waited must write its locks again. Pure.
 *
 * Invariant: all values of a transaction count from one origin, so equal lifetimes end together.
 */
import { SAFE_WINDOW_MS } from "../../options/txn.js";
import type { CommitMutation } from "./plan.js";

/** A new timestamp would gain too little on a younger one to be worth a trip to PD. */
const FRESH_MS = 100;
/** The share of its life that a value may lose to the commit; never more than SAFE_WINDOW_MS. */
const LOST_SHARE_MAX = 1 / 4;
/** A slow store prewrites so much. A renewal takes that time again, and so cannot win it back. */
const KEYS_PER_MS = 4;
const BYTES_PER_MS = 4096;
/** Over a slow link each renewal is late too, and the commit must end all the same. */
const RENEWALS_MAX = 3;

/** Returns the seconds that a value lives after its commit; Infinity if its end does not depend on that. */
function lifeOf({ expiry }: CommitMutation): number {
  return expiry !== undefined && "afterSeconds" in expiry ? expiry.afterSeconds : Infinity;
}

export class ExpiryOrigin {
  /** The mutations that count from the origin. */
  readonly mutations: readonly CommitMutation[];
  /** How long after the origin the transaction may commit, whole ms. */
  readonly slackMs: number;
  readonly #elapsedMs: () => number;
  #ts = 0n;
  #takenMs = 0;
  #hasMoved = false;
  #renewals = 0;

  constructor(all: readonly CommitMutation[], sizeBytes: number, elapsedMs: () => number) {
    this.mutations = all.filter((mutation) => lifeOf(mutation) < Infinity);
    const lostMs = this.mutations.reduce(
      (ms, mutation) => Math.min(ms, lifeOf(mutation) * 1000 * LOST_SHARE_MAX),
      SAFE_WINDOW_MS,
    );
    this.slackMs = Math.floor(lostMs + all.length / KEYS_PER_MS + sizeBytes / BYTES_PER_MS);
    this.#elapsedMs = elapsedMs;
  }

  get ts(): bigint {
    return this.#ts;
  }

  /** Whether a prewrite that leaves now should take a new timestamp. */
  get isStale(): boolean {
    return this.#isOlder(FRESH_MS);
  }

  /** Whether the locks must be written again before the primary is committed. */
  get needsRenewal(): boolean {
    return this.#renewals < RENEWALS_MAX && (this.#hasMoved || this.#isOlder(this.slackMs));
  }

  /** Sets the origin before any prewrite. `takenMs` counts from the beginning of the transaction. */
  set(ts: bigint, takenMs = this.#elapsedMs()): void {
    this.#ts = ts;
    this.#takenMs = takenMs;
  }

  /** Sets it for a repeated prewrite, which may find locks with the earlier origin. */
  move(ts: bigint): void {
    this.set(ts);
    this.#hasMoved = true;
  }

  /** Sets it for a renewal of all locks. */
  renew(ts: bigint): void {
    this.set(ts);
    this.#hasMoved = false;
    this.#renewals++;
  }

  #isOlder(ms: number): boolean {
    return this.mutations.length > 0 && this.#elapsedMs() - this.#takenMs > ms;
  }
}
