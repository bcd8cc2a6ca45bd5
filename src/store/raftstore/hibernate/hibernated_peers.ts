/** The hibernating peers of a store, and their alarms. Not here: when a region hibernates (agree.ts). */

import { assert } from "../../../base/index.js";
import type { HibernatedTable } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { Notify } from "../types/messages.js";

export class HibernatedPeers implements HibernatedTable {
  private ticks = 0;
  /** Every hibernating peer, by the tick at which it wakes. */
  private readonly alarms = new Map<number, Set<Peer>>();

  constructor(private readonly notify: Notify) {}

  /** Stops the ticks of a peer for `ticks` at most. */
  add(peer: Peer, ticks: number): void {
    assert(!peer.isHibernating && ticks > 0, "a peer that is awake goes to sleep for a while");
    const alarmTick = this.ticks + ticks;
    peer.hibernation.alarmTick = alarmTick;
    this.alarms.set(alarmTick, (this.alarms.get(alarmTick) ?? new Set<Peer>()).add(peer));
  }

  /** Lets a peer tick again. */
  remove(peer: Peer): void {
    const { alarmTick } = peer.hibernation;
    assert(alarmTick !== undefined, "only a peer that sleeps wakes");
    peer.hibernation.alarmTick = undefined;
    this.alarms.get(alarmTick)?.delete(peer);
  }

  /** Wakes the peers whose time is up. */
  tick(): void {
    this.ticks++;
    for (const { regionId } of this.alarms.get(this.ticks) ?? []) {
      this.notify(regionId, { kind: "alarm" });
    }
    this.alarms.delete(this.ticks);
  }
}
