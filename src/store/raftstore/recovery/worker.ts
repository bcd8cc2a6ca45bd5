/** A store's part in an unsafe recovery: it reports its replicas to PD and hands out PD's orders. */
import type { Timers } from "../../../base/index.js";
import type { RecoveryPlan, RecoveryReport, ReplicaReport } from "../../../format/region/index.js";
import type { PeerContext, PeerTable } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { RecoveryOrder } from "../types/messages.js";
import type { RecoveryPort } from "../types/pd_port.js";
import { createEmpty } from "./orders.js";
import { tailOf } from "./tail.js";

const POLL_MS = 200;

export interface RecoveryWorkerDeps {
  readonly pd: RecoveryPort;
  readonly timers: Timers;
  readonly ctx: PeerContext;
}

/** Whether a report shows what the peer will stay: it is not between two states. */
function isSettled(peer: Peer): boolean {
  if (!peer.isActive || peer.snapshot.incoming !== undefined || peer.recovery.hasOrders) return false;
  return !peer.recovery.isFrozen || (peer.applied === peer.rawNode.committed && peer.ready.unpersisted.length === 0);
}

function reportOf(peer: Peer, peers: PeerTable): ReplicaReport {
  const { applied, rawNode, recovery, region, storage } = peer;
  const { commitIndex, hasCommitMerge, lastIndex } = tailOf(peer, peers);
  return {
    region,
    isServing: peer.isLeader && storage.appliedTerm === rawNode.term && !peer.isMerging,
    isFrozen: recovery.isFrozen,
    lastTerm: rawNode.termAt(lastIndex) ?? 0,
    lastIndex,
    appliedIndex: applied,
    canCommit: commitIndex > applied,
    hasCommitMerge,
  };
}

export class RecoveryWorker {
  /** The step whose orders were handed out. */
  private step = 0;
  private isPolling = false;

  constructor(private readonly deps: RecoveryWorkerDeps) {}

  /** Takes part in PD's recovery until that is over, or the store stops. */
  join(): void {
    if (this.isPolling) return;
    this.isPolling = true;
    void this.poll();
  }

  private async poll(): Promise<void> {
    const { ctx, pd, timers } = this.deps;
    const { peers } = ctx;
    if (peers.isStopped) return;
    const reply = await pd.report(this.report());
    if (peers.isStopped) return;
    // After a failure, the next heartbeat says whether the recovery goes on.
    const plan = reply.ok ? reply.value : undefined;
    this.isPolling = plan !== undefined;
    if (plan === undefined) return;
    if (plan.step !== this.step) this.carryOut(plan);
    timers.after(POLL_MS, () => void this.poll());
  }

  private report(): RecoveryReport {
    const { meta, peers, storeId } = this.deps.ctx;
    const all = [...peers.all()];
    // A region has its keys before it has a peer: PD must not consider them lost.
    const isWhole = all.every(isSettled) && meta.owners().every((id) => peers.get(id) !== undefined);
    if (!isWhole || this.step === 0) return { storeId, step: 0, replicas: [] };
    return { storeId, step: this.step, replicas: all.map((peer) => reportOf(peer, peers)) };
  }

  private carryOut({ commits, creates, freezes, replacements, step }: RecoveryPlan): void {
    this.step = step;
    for (const id of freezes) this.send(id, { kind: "freeze" });
    for (const id of commits) this.send(id, { kind: "commit" });
    for (const { heirs, regionId } of replacements) this.send(regionId, { kind: "replace", heirs });
    for (const region of creates) createEmpty(this.deps.ctx, region);
  }

  private send(regionId: number, order: RecoveryOrder): void {
    const { peers, router } = this.deps.ctx;
    const peer = peers.get(regionId);
    if (peer === undefined) return;
    peer.recovery.onOrderSent();
    router.notify(regionId, { kind: "recovery", order });
  }
}
