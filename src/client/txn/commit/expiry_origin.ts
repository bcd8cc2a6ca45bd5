/**
 * Tracks the *origin* of a commit: the timestamp from which its `ttlSeconds` count. A lock stores its expiry as an
 * absolute timestamp, so a commit that was delayed must renew its locks, that is, write them again with a later origin.
 * Pure.
 *
 * Invariant: all values of a transaction count from one origin, so values with equal TTLs expire together.
 */
import { SAFE_WINDOW_MS } from "../../options/txn.js";
import type { CommitMutation } from "./plan.js";

/** An origin younger than this is not worth replacing by a round trip to PD. */
const FRESH_MS = 100;
/** The fraction of its TTL that a value may lose to a slow commit; never more than SAFE_WINDOW_MS. */
const LOST_SHARE_MAX = 1 / 4;
/** The prewrite rate of a slow store. This time is tolerated too, because a renewal would take just as long again. */
const KEYS_PER_MS = 4;
const BYTES_PER_MS = 4096;
/** On a slow network every renewal is late too, and the commit must still end. */
const RENEWALS_MAX = 3;

/** Returns the TTL of a mutation in seconds, or Infinity if its expiry does not depend on the time of the commit. */
function lifeOf({ expiry }: CommitMutation): number {
  return expiry !== undefined && "afterSeconds" in expiry ? expiry.afterSeconds : Infinity;
}

export class ExpiryOrigin {
  /** The mutations whose TTLs count from the origin. */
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

  /** Whether a prewrite that is sent now should take a new origin. */
  get isStale(): boolean {
    return this.#isOlder(FRESH_MS);
  }

  /** Whether the locks must be written again before the primary is committed. */
  get needsRenewal(): boolean {
    return this.#renewals < RENEWALS_MAX && (this.#hasMoved || this.#isOlder(this.slackMs));
  }

  /** Sets the origin before the first prewrite. `takenMs` counts from the start of the transaction. */
  set(ts: bigint, takenMs = this.#elapsedMs()): void {
    this.#ts = ts;
    this.#takenMs = takenMs;
  }

  /** Sets the origin for a retried prewrite, which may find its own locks with the earlier origin. */
  move(ts: bigint): void {
    this.set(ts);
    this.#hasMoved = true;
  }

  /** Sets the origin for a renewal of all locks. */
  renew(ts: bigint): void {
    this.set(ts);
    this.#hasMoved = false;
    this.#renewals++;
  }

  #isOlder(ms: number): boolean {
    return this.mutations.length > 0 && this.#elapsedMs() - this.#takenMs > ms;
  }
}
