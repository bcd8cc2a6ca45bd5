/**
 * Tells peers that the liveness of another store has changed. Thousands of elections at once would all end
 * late, so peers are told in portions: those in use first, and at once any for which a client asks.
 */
import type { Timers } from "../../../base/index.js";
import type { Peer } from "../peer/peer.js";
import type { Notify } from "../types/messages.js";

const PORTION = 32;
const PAUSE_MS = 100;

export class NeighbourNotices {
  /** By region, in the order of sending: the stores that its peer has yet to hear of. */
  private readonly waiting = new Map<number, Set<number>>();
  private cancel: (() => void) | undefined;

  constructor(
    private readonly timers: Timers,
    private readonly notify: Notify,
  ) {}

  /** Plans a notice for each of the peers that has a member on the store. */
  add(storeId: number, peers: Iterable<Peer>): void {
    const concerned = [...peers].filter(({ region }) => region.peers.some((member) => member.storeId === storeId));
    const idleness = (peer: Peer): number =>
      peer.isHibernating ? Number.MAX_SAFE_INTEGER : peer.hibernation.idleTicks;
    concerned.sort((a, b) => idleness(a) - idleness(b));
    const earlier = new Map(this.waiting);
    this.waiting.clear();
    for (const { regionId } of concerned)
      this.waiting.set(regionId, (earlier.get(regionId) ?? new Set<number>()).add(storeId));
    for (const [regionId, storeIds] of earlier) this.waiting.set(regionId, storeIds);
    this.sendPortion();
  }

  has(regionId: number): boolean {
    return this.waiting.has(regionId);
  }

  /** Sends the notices of a region ahead of the others. */
  send(regionId: number): void {
    const storeIds = this.waiting.get(regionId);
    if (storeIds === undefined) return;
    this.waiting.delete(regionId);
    for (const storeId of storeIds) this.notify(regionId, { kind: "neighbour", storeId });
  }

  stop(): void {
    this.cancel?.();
  }

  private sendPortion(): void {
    this.cancel?.();
    let left = PORTION;
    for (const regionId of this.waiting.keys()) {
      this.send(regionId);
      if (--left === 0) break;
    }
    if (this.waiting.size > 0) this.cancel = this.timers.after(PAUSE_MS, () => this.sendPortion());
  }
}
