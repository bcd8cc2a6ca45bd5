/**
 * Tracks the *origin* of a commit: the timestamp from which its `ttlSeconds` count. A lock stores its expiry as an
 * absolute timestamp, so a commit that was delayed must renew its locks, that is, write them again with a later origin.
 * Pure.
 *
 * A wait for a leader, a lock or a busy store ends before the origin. A wait within the attempt that commits (flow
 * control, the disk, the replicas, the response) uses up the TTL, and so does the repetition of a serializable commit's
 * last request.
 *
 * Invariant: all values of a transaction count from one origin, so values with equal TTLs expire together.
 */
import type { CommitMutation } from "./plan.js";

/** An origin younger than this is not worth replacing by a round trip to PD. */
const FRESH_MS = 100;
/** The fraction of its TTL that a value may lose to a slow commit; never more than LOST_MS_MAX. */
const LOST_SHARE_MAX = 1 / 4;
const LOST_MS_MAX = 2000;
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
  /** How long after the origin the transaction may commit. */
  readonly #slackMs: number;
  readonly #elapsedMs: () => number;
  #checkMs = 0;
  #ts = 0n;
  /** Counts from the start of the transaction. */
  #takenMs = 0;
  #renewals = 0;

  constructor(all: readonly CommitMutation[], sizeBytes: number, elapsedMs: () => number) {
    this.mutations = all.filter((mutation) => lifeOf(mutation) < Infinity);
    const lostMs = this.mutations.reduce(
      (ms, mutation) => Math.min(ms, lifeOf(mutation) * 1000 * LOST_SHARE_MAX),
      LOST_MS_MAX,
    );
    this.#slackMs = lostMs + all.length / KEYS_PER_MS + sizeBytes / BYTES_PER_MS;
    this.#elapsedMs = elapsedMs;
  }

  get ts(): bigint {
    return this.#ts;
  }

  /** Whether the locks must be written again before the primary is committed. */
  get needsRenewal(): boolean {
    return this.#renewals < RENEWALS_MAX && this.#isOlder(this.#slackMs + this.#checkMs);
  }

  /** Sets the origin before the first prewrite: to the commit's `nowTs` if that is fresh, else to a new one. */
  async begin(nowTs: bigint | undefined, timestamp: () => Promise<bigint>): Promise<void> {
    if (this.mutations.length === 0) return;
    if (nowTs !== undefined && !this.#isOlder(FRESH_MS)) this.#ts = nowTs;
    else this.#set(await timestamp());
  }

  /** Tolerates the time for a check of so many read keys, which a renewal would repeat too. */
  allowForCheck(keys: number): void {
    this.#checkMs = keys / KEYS_PER_MS;
  }

  /** Demands a renewal, because some locks may get another origin. */
  outdate(): void {
    this.#takenMs = -Infinity;
  }

  /** Sets the origin for a renewal of all locks. */
  renew(ts: bigint): void {
    this.#set(ts);
    this.#renewals++;
  }

  #set(ts: bigint): void {
    this.#ts = ts;
    this.#takenMs = this.#elapsedMs();
  }

  #isOlder(ms: number): boolean {
    return this.mutations.length > 0 && this.#elapsedMs() - this.#takenMs > ms;
  }
}
