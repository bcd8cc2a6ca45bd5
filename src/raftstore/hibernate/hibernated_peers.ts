/**
 * The hibernating peers of a store, and the other stores that they rely on. In place of the heartbeats
 * of all their regions, two stores exchange one pulse a tick. When the pulses of a store stop, the
 * peers that rely on it wake. Not here: when a region hibernates (agree.ts).
 */

import { assert } from "../../base/index.js";
import type { PeerInfo } from "../../region/index.js";
import type { HibernatedTable } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { Notify } from "../types/messages.js";
import type { ReplicationOptions } from "../types/options.js";
import { EXTRA_MESSAGE, emptyMessage } from "../wire/message.js";
import type { Transport } from "../wire/transport.js";

/** Another store. Invariant: `peers` is not empty. */
interface Link {
  heardTick: number;
  /** The peers here that rely on it, each with its partner there. */
  readonly peers: Map<Peer, PeerInfo>;
}

/** Returns after how many ticks without a sign of life a store or a follower counts as silent. */
export function silenceTicks(options: ReplicationOptions): number {
  return Math.max(options.raftHeartbeatTicks + 1, Math.ceil(options.raftElectionTimeoutTicks / 2));
}

/** Returns the peers that this one exchanges heartbeats with. */
export function partnersOf({ isLeader, leader, peerId, region }: Peer): readonly PeerInfo[] {
  return region.peers.filter(({ id }) => (isLeader ? id !== peerId : id === leader?.id));
}

export class HibernatedPeers implements HibernatedTable {
  private ticks = 0;
  private readonly links = new Map<number, Link>();
  /** Every hibernating peer, by the tick at which it wakes. */
  private readonly alarms = new Map<number, Set<Peer>>();

  constructor(
    private readonly options: ReplicationOptions,
    private readonly notify: Notify,
  ) {}

  /** Stops the ticks of a peer for `ticks` at most. */
  add(peer: Peer, ticks: number): void {
    assert(!peer.isHibernating && ticks > 0, "a peer that is awake goes to sleep for a while");
    const untilTick = this.ticks + ticks;
    peer.hibernation.sleep = { fromTick: this.ticks, untilTick };
    this.alarms.set(untilTick, (this.alarms.get(untilTick) ?? new Set<Peer>()).add(peer));
    for (const partner of partnersOf(peer)) {
      const link = this.links.get(partner.storeId) ?? {
        heardTick: this.ticks,
        peers: new Map(),
      };
      link.peers.set(peer, partner);
      this.links.set(partner.storeId, link);
    }
  }

  /** Lets a peer tick again. Returns how many ticks it has slept without a pulse of a partner. */
  remove(peer: Peer): number {
    const { sleep } = peer.hibernation;
    assert(sleep !== undefined, "only a peer that sleeps wakes");
    peer.hibernation.sleep = undefined;
    this.alarms.get(sleep.untilTick)?.delete(peer);
    let heardTick = this.ticks;
    for (const { storeId } of partnersOf(peer)) {
      const link = this.links.get(storeId);
      assert(link?.peers.has(peer) === true, "the partners of a sleeping peer do not change");
      link.peers.delete(peer);
      if (link.peers.size === 0) this.links.delete(storeId);
      heardTick = Math.min(heardTick, link.heardTick);
    }
    return this.ticks - Math.max(heardTick, sleep.fromTick);
  }

  onPulse(storeId: number): void {
    const link = this.links.get(storeId);
    if (link !== undefined) link.heardTick = this.ticks;
  }

  /** Sends the pulses, and wakes the peers whose time is up or whose partner is silent. */
  tick(transport: Transport): void {
    this.ticks++;
    for (const { regionId } of this.alarms.get(this.ticks) ?? []) {
      this.notify(regionId, { kind: "wake", why: "alarm" });
    }
    this.alarms.delete(this.ticks);
    for (const link of this.links.values()) {
      if (this.ticks - link.heardTick < silenceTicks(this.options)) sendPulse(link, transport);
      else this.wakeAll(link);
    }
    if (this.links.size > 0) transport.flush();
  }

  private wakeAll({ peers }: Link): void {
    for (const { regionId } of peers.keys()) {
      this.notify(regionId, { kind: "wake", why: "silence" });
    }
  }
}

/** A message between stores needs a region and two peers: any pair of the link will do. */
function sendPulse({ peers }: Link, transport: Transport): void {
  const [pair] = peers;
  assert(pair !== undefined, "a link has a hibernating peer");
  const [{ region: epoch, regionId, self: fromPeer }, toPeer] = pair;
  const message = emptyMessage({ regionId, fromPeer, toPeer, epoch });
  transport.send({ ...message, extra: EXTRA_MESSAGE.Pulse });
}
