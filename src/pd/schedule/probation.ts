/**
 * Stores that have just failed, restarted or handed their leaders over. Each failure of a store that leads
 * costs clients a pause, so it must stay well for a while before it gets leaders again, and longer each
 * time. PD cannot see a short freeze in heartbeats; it sees the elections that follow. PURE.
 */
import type { BasicCluster, Id } from "../core/index.js";

const FIRST_MS = 10_000;
const GROWTH = 4;
const LONGEST_MS = 300_000;
/** After so long without a failure, the next one counts as the first. */
const FORGIVEN_MS = 600_000;
/** A store has failed if it loses this share of its leaders within LOSS_MS. Single elections are normal. */
const LOSS_SHARE = 0.1;
const LOSS_MS = 5000;

export class Probation {
  /** Both have at most one entry for each store. */
  private readonly failures = new Map<Id, { atMs: number; lengthMs: number }>();
  private readonly losses = new Map<Id, { sinceMs: number; count: number }>();

  constructor(private readonly cluster: { readonly basic: BasicCluster; nowMs(): number }) {}

  /** Whether a store is on probation. Only a heartbeat ends that, so it lasts while the store is away. */
  has(storeId: Id): boolean {
    const failure = this.failures.get(storeId);
    if (failure === undefined) return false;
    return (this.cluster.basic.getStore(storeId)?.seenMs ?? 0) < failure.atMs + failure.lengthMs;
  }

  /** Begins a store's probation. One that runs starts over and does not grow: a failure has many signs. */
  begin(storeId: Id): void {
    const atMs = this.cluster.nowMs();
    const last = this.failures.get(storeId);
    const isFirst = last === undefined || atMs - last.atMs > FORGIVEN_MS;
    const lengthMs = isFirst ? FIRST_MS : last.lengthMs * (this.has(storeId) ? 1 : GROWTH);
    this.failures.set(storeId, { atMs, lengthMs: Math.min(LONGEST_MS, lengthMs) });
  }

  /** Counts a leader that a store has lost without PD's order. */
  noteLoss(storeId: Id): void {
    const nowMs = this.cluster.nowMs();
    const last = this.losses.get(storeId);
    const loss = last && nowMs - last.sinceMs <= LOSS_MS ? last : { sinceMs: nowMs, count: 0 };
    this.losses.set(storeId, loss);
    loss.count++;
    const { leaderCount } = this.cluster.basic.storeLoad(storeId);
    if (loss.count >= LOSS_SHARE * (leaderCount + loss.count)) this.begin(storeId);
  }
}
