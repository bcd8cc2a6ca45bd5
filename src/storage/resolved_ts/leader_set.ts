/**
 * Makes sure that this store leads all of many regions, at a cost that does not grow with their number.
 * It looks at each leader once, and later only checks that nothing has changed:
 *
 * - Here: the store's view stamp is the same, so no peer has lost its term or begun to hand keys over.
 * - Leaders that had a lease: the shortest of those leases still holds.
 * - Leaders that hibernated: the stores of their followers still have the view stamps that they had before
 *   they confirmed them. So they would give the same answers again.
 */
import type { ReadDelegate } from "../../raftstore/index.js";
import type { TsResolver } from "./resolver.js";

interface Proof {
  readonly ownStamp: bigint;
  readonly leasedUntilMs: number;
  /** The leaders that followers have confirmed, and the stamps of those by store. */
  readonly confirmed: readonly ReadDelegate[];
  readonly stamps: ReadonlyMap<number, bigint | undefined>;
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
    if (proof?.ownStamp !== viewStamp() || clock.monotonicMs() >= proof.leasedUntilMs)
      return this.prove();
    if (proof.stamps.size === 0) return true;
    // Leases save the round trip.
    if (proof.confirmed.every((peer) => !peer.isHibernating && peer.canReadLocally()))
      return this.prove();
    return this.stampsOf(proof.stamps.keys()).then((stamps) => {
      const isSame = [...stamps].every(([id, stamp]) => stamp === proof.stamps.get(id));
      return isSame || this.prove();
    });
  }

  private prove(): boolean | Promise<boolean> {
    this.proof = undefined;
    const ownStamp = this.resolver.deps.viewStamp();
    let leasedUntilMs = Number.POSITIVE_INFINITY;
    const confirmed: ReadDelegate[] = [];
    const stores = new Set<number>();
    for (const peer of this.peers) {
      if (peer.isLeader && peer.isHibernating) {
        confirmed.push(peer);
        for (const { id, storeId } of peer.region.peers)
          if (id !== peer.self.id) stores.add(storeId);
      } else if (peer.canReadLocally()) leasedUntilMs = Math.min(leasedUntilMs, peer.leaseUntilMs);
      else return false;
    }
    const proof = { ownStamp, leasedUntilMs, confirmed, stamps: new Map() };
    if (stores.size > 0) return this.confirm(proof, stores);
    this.proof = proof;
    return true;
  }

  private async confirm(proof: Proof, stores: Iterable<number>): Promise<boolean> {
    const { confirmed } = proof;
    const regions = confirmed.map(({ region }) => region);
    const stamps = await this.stampsOf(stores);
    const followed = await this.resolver.askFollowers(confirmed);
    // The majorities must be those of the members that the regions had while they slept.
    if (!regions.every((region, at) => followed[at]?.region === region)) return false;
    // A store of an older version has no stamp, and is asked about each region each time.
    if (![...stamps.values()].includes(undefined)) this.proof = { ...proof, stamps };
    return true;
  }

  private async stampsOf(stores: Iterable<number>): Promise<Map<number, bigint | undefined>> {
    const { port } = this.resolver.deps;
    return new Map(
      await Promise.all([...stores].map(async (id) => [id, await port.viewStampOf(id)] as const)),
    );
  }
}
