/**
 * Makes sure that this store leads all of many regions, at a cost that does not grow with their number.
 * It looks at each leader once, and later only checks that nothing has changed:
 *
 * - Here: the store's view stamp is the same, so no peer has lost its term or begun to hand keys over.
 * - Leaders that had a lease: the shortest of those leases still holds.
 * - Leaders that hibernated: enough stores of their followers still have the view stamps that they had before
 *   they confirmed them. So they would give the same answers again.
 */
import { leaseTimeMs } from "../../../base/index.js";
import type { Region } from "../../../format/region/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import { type CheckLeaderPort, type LeaderInfo, LeaderInfos, NO_PROMISE } from "./leaders.js";
import { isBacked, otherVoters, untilEnough } from "./quorums.js";
import type { TsResolver } from "./resolver.js";

/** The store of some followers. It has one question at a time, so none pile up while it is silent. */
class FollowerStore {
  /** Its stamp before it confirmed all leaders. */
  private stamp: bigint | undefined;
  private last: Promise<unknown> = Promise.resolve();
  private next: Promise<boolean> | undefined;

  constructor(
    readonly storeId: number,
    private readonly leaders: readonly LeaderInfo[],
    private readonly port: CheckLeaderPort,
  ) {}

  /** Resolves with whether it has followed all of the leaders at a moment after this call. */
  follows(): Promise<boolean> {
    this.next ??= this.last.then(() => {
      this.next = undefined;
      return this.ask();
    });
    this.last = this.next;
    return this.next;
  }

  private async ask(): Promise<boolean> {
    const { leaders, port, storeId } = this;
    const stamp = await port.viewStampOf(storeId);
    if (stamp !== undefined && stamp === this.stamp) return true;
    const following = new Set(await port.ask(storeId, leaders));
    const followsAll = leaders.every(({ regionId }) => following.has(regionId));
    this.stamp = followsAll ? stamp : undefined;
    return followsAll;
  }
}

interface Proof {
  readonly ownStamp: bigint;
  readonly leasedUntilMs: number;
  /** The leaders that followers must confirm, each with the region that it had in its sleep. */
  readonly sleepers: readonly { readonly peer: ReadDelegate; readonly region: Region }[];
  /** One of them for each combination of stores that their voters have. */
  readonly quorums: readonly Pick<ReadDelegate, "region" | "self">[];
  readonly followerStores: readonly FollowerStore[];
}

export class LeaderSet {
  private proof: Proof | undefined;

  constructor(
    private readonly peers: readonly ReadDelegate[],
    private readonly resolver: TsResolver,
  ) {}

  /**
   * Returns whether all of them certainly lead at the time of this call; a promise if it has to ask. The
   * caller must notice by itself if one loses its term or its keys meanwhile.
   */
  allLead(): boolean | Promise<boolean> {
    const { clock, viewStamp } = this.resolver.deps;
    const { proof } = this;
    if (proof?.ownStamp !== viewStamp() || leaseTimeMs(clock) >= proof.leasedUntilMs) return this.prove();
    if (proof.followerStores.length === 0) return true;
    // Leases save the round trip.
    if (proof.sleepers.every(({ peer }) => !peer.isHibernating && peer.canReadLocally())) return this.prove();
    return this.confirm(proof);
  }

  private prove(): boolean | Promise<boolean> {
    const { port, viewStamp } = this.resolver.deps;
    this.proof = undefined;
    let leasedUntilMs = Number.POSITIVE_INFINITY;
    const sleepers: Proof["sleepers"][number][] = [];
    const quorums = new Map<string, Proof["quorums"][number]>();
    const questions = new LeaderInfos();
    for (const peer of this.peers) {
      if (peer.isLeader && peer.isHibernating) {
        sleepers.push({ peer, region: peer.region });
        questions.add(peer, NO_PROMISE);
        quorums.set(otherVoters(peer).join(), { region: peer.region, self: peer.self });
      } else if (peer.canReadLocally()) leasedUntilMs = Math.min(leasedUntilMs, peer.leaseUntilMs);
      else return false;
    }
    const followerStores = [...questions.byStore].map(([id, leaders]) => new FollowerStore(id, leaders, port));
    const ownStamp = viewStamp();
    this.proof = {
      ownStamp,
      leasedUntilMs,
      sleepers,
      followerStores,
      quorums: [...quorums.values()],
    };
    return followerStores.length === 0 || this.confirm(this.proof);
  }

  private async confirm({ ownStamp, quorums, sleepers, followerStores }: Proof): Promise<boolean> {
    const following = new Set<number>();
    const isEnough = (): boolean => quorums.every((leader) => isBacked(leader, (id) => following.has(id)));
    const questions = followerStores.map(async (followerStore) => {
      if (await followerStore.follows()) following.add(followerStore.storeId);
    });
    await untilEnough(questions, isEnough);
    // The majorities must be those of the members that the regions had while they slept.
    const isSame =
      ownStamp === this.resolver.deps.viewStamp() || sleepers.every(({ peer, region }) => peer.region === region);
    if (isSame && isEnough()) return true;
    this.proof = undefined;
    return false;
  }
}
