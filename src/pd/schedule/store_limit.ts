/**
 * How fast stores may gain and lose peers: a token bucket for each store and direction. PURE.
 * Source: pd pkg/core/storelimit/{limit,store_limit}.go.
 */
import { MINUTE_MS } from "../../base/index.js";
import type { ScheduleConfig } from "./config.js";
import { type Influence, REGION_COST } from "./influence.js";

export type LimitKind = "add-peer" | "remove-peer";

/** A rate from here on means no limit. Source: pd storelimit.Unlimited. */
const UNLIMITED_PER_MINUTE = 100_000_000;

interface Bucket {
  tokens: number;
  atMs: number;
}

export class StoreLimits {
  private readonly buckets = new Map<string, Bucket>();
  /** Rates of single stores, set by people or lifted, in peers per minute. */
  private readonly rates = new Map<string, number>();
  /** By store that is being removed: the rate that it had before, undefined = the common one. */
  private readonly lifted = new Map<number, number | undefined>();
  private readonly config: () => ScheduleConfig;

  constructor(config: () => ScheduleConfig) {
    this.config = config;
  }

  /** Returns the rate of a store, in peers per minute. */
  rate(storeId: number, kind: LimitKind): number {
    const config = this.config();
    const everywhere = kind === "add-peer" ? config.storeLimitAddPerMinute : config.storeLimitRemovePerMinute;
    return this.rates.get(`${storeId}/${kind}`) ?? everywhere;
  }

  /** Sets the rate of one store, in peers per minute. */
  setRate(storeId: number, kind: LimitKind, perMinute: number): void {
    this.rates.set(`${storeId}/${kind}`, perMinute);
  }

  /**
   * Lets a store that is being removed give up its peers as fast as the others take them. People may
   * set a rate again. Source: pd server/cluster/cluster.go RemoveStore.
   */
  lift(storeId: number): void {
    if (this.lifted.has(storeId)) return;
    this.lifted.set(storeId, this.rates.get(`${storeId}/remove-peer`));
    this.setRate(storeId, "remove-peer", UNLIMITED_PER_MINUTE);
  }

  isLifted(storeId: number): boolean {
    return this.lifted.has(storeId);
  }

  /** Gives a store that is not removed after all its old rate back. Source: pd UpStore. */
  restore(storeId: number): void {
    if (!this.lifted.has(storeId)) return;
    const before = this.lifted.get(storeId);
    this.lifted.delete(storeId);
    if (before === undefined) this.rates.delete(`${storeId}/remove-peer`);
    else this.setRate(storeId, "remove-peer", before);
  }

  /** Forgets a store. */
  forget(storeId: number): void {
    this.lifted.delete(storeId);
    for (const kind of ["add-peer", "remove-peer"]) {
      this.rates.delete(`${storeId}/${kind}`);
      this.buckets.delete(`${storeId}/${kind}`);
    }
  }

  /** Returns whether a store can take what a region of any size costs, now. */
  available(storeId: number, kind: LimitKind, nowMs: number): boolean {
    return this.fits(storeId, kind, REGION_COST, nowMs);
  }

  /** Returns the store and direction that cannot take `influence` now, or undefined. */
  exceeded(influence: Influence, nowMs: number): string | undefined {
    for (const storeId of influence.storeIds()) {
      const { addCost, removeCost } = influence.of(storeId);
      if (!this.fits(storeId, "add-peer", addCost, nowMs)) return `add-peer of store ${storeId}`;
      if (!this.fits(storeId, "remove-peer", removeCost, nowMs)) {
        return `remove-peer of store ${storeId}`;
      }
    }
    return undefined;
  }

  /** Charges for `influence`. */
  take(influence: Influence, nowMs: number): void {
    for (const storeId of influence.storeIds()) {
      const { addCost, removeCost } = influence.of(storeId);
      if (addCost > 0) this.bucket(storeId, "add-peer", nowMs).tokens -= addCost;
      if (removeCost > 0) this.bucket(storeId, "remove-peer", nowMs).tokens -= removeCost;
    }
  }

  private fits(storeId: number, kind: LimitKind, cost: number, nowMs: number): boolean {
    if (cost === 0 || this.rate(storeId, kind) >= UNLIMITED_PER_MINUTE) return true;
    return this.bucket(storeId, kind, nowMs).tokens >= Math.min(cost, this.capacity(storeId, kind));
  }

  /** Tokens of a store that has rested: enough for one region, or for a second if that is more. */
  private capacity(storeId: number, kind: LimitKind): number {
    const perSecond = this.rate(storeId, kind) / 60;
    return Math.max(1, perSecond) * REGION_COST;
  }

  private bucket(storeId: number, kind: LimitKind, nowMs: number): Bucket {
    const key = `${storeId}/${kind}`;
    const capacity = this.capacity(storeId, kind);
    let bucket = this.buckets.get(key);
    if (bucket === undefined) {
      bucket = { tokens: capacity, atMs: nowMs };
      this.buckets.set(key, bucket);
    }
    const perMs = (this.rate(storeId, kind) * REGION_COST) / MINUTE_MS;
    bucket.tokens = Math.min(capacity, bucket.tokens + Math.max(0, nowMs - bucket.atMs) * perMs);
    bucket.atMs = nowMs;
    return bucket;
  }
}
