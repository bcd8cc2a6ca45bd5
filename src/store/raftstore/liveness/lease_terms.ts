/**
 * What peers tell each other about leases, and what a follower remembers of it. Pure.
 *
 * PERSISTED: other stores read these fields. Raft does not use them in such messages.
 *
 *   Append, Heartbeat   rejectHint   the leader's term: "my lease needs your store's support"
 *   RequestPreVote      rejectHint   the last term in which the sender has said so: "that lease is over"
 *   HeartbeatResponse   index        the longest lease that this answer gives, ms
 */
import { assert } from "../../../base/index.js";
import { type Message, MessageType } from "../../raft/index.js";
import type { GrantedLease } from "./granted_lease.js";
import type { Neighbour } from "./neighbour.js";
import type { StoreLiveness } from "./store_liveness.js";

interface Stores {
  readonly liveness: Pick<StoreLiveness, "neighbour">;
  readonly grantedLease: Pick<GrantedLease, "ms">;
}

function isOfLeader({ type }: Message): boolean {
  return type === MessageType.Append || type === MessageType.Heartbeat;
}

export class LeaseTerms {
  /** The last term in which this peer has led with a lease that needed support. */
  private ledTerm = 0;
  /** The store of the leader that this peer has heard last, if that leader's lease needs support. */
  private leaderStore: Neighbour | undefined;
  private leaderTerm = 0;
  /** That store's lapses when the leader was last heard. */
  private lapses = 0;

  /** Fills in a message that leaves for a store. */
  onSend(message: Message, storeId: number, stores: Stores): void {
    if (isOfLeader(message)) {
      if (!stores.liveness.neighbour(storeId).isBinding) return;
      this.ledTerm = message.term;
      message.rejectHint = message.term;
    } else if (message.type === MessageType.RequestPreVote) message.rejectHint = this.ledTerm;
    else if (message.type === MessageType.HeartbeatResponse) message.index = stores.grantedLease.ms;
  }

  /** Takes note of a message of the current term that Raft has got from a store. */
  onStepped(message: Message, storeId: number, { liveness }: Stores): void {
    if (isOfLeader(message)) {
      const needsSupport = message.rejectHint === message.term;
      this.leaderStore = needsSupport ? liveness.neighbour(storeId) : undefined;
      this.leaderTerm = message.term;
      this.lapses = this.leaderStore?.lapses ?? 0;
    } else if (message.type === MessageType.HeartbeatResponse)
      liveness.neighbour(storeId).onLeaseGranted(message.index);
  }

  /** Whether this peer would notice the loss of its leader's store, and free its vote. */
  get watchesLeader(): boolean {
    return this.leaderStore?.state === "alive";
  }

  /** Whether the support for the last leader has had a break since this peer heard it. */
  get hasLapsed(): boolean {
    if (this.leaderStore === undefined) return false;
    assert(this.leaderStore.lapses >= this.lapses, "a lapse is never taken back");
    return this.leaderStore.lapses > this.lapses;
  }

  /** Whether a pre-vote comes from the last leader, and says that its lease is over. */
  isResignation({ rejectHint }: Message): boolean {
    return this.leaderStore !== undefined && rejectHint === this.leaderTerm;
  }

  forgetLeader(): void {
    this.leaderStore = undefined;
  }
}
