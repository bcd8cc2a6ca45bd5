/**
 * What the operator must see to, so that timestamps only grow when PD loses its data. PD learns from the
 * stores how far it had got (docs/operate/recovery.md, An old copy of PD): so a store must know that, and nobody may
 * take timestamps until PD has heard the stores.
 */
import { tsPhysical } from "../../../src/format/codec/index.js";
import { TIMESTAMP_LEAP_MS } from "../../../src/pd/id/index.js";
import type { RaftCluster } from "../../../src/pd/server/cluster.js";
import { readStoreMemory } from "../../../src/store/raftstore/index.js";
import type { SimCluster } from "../cluster/cluster.js";

export class TimestampGate {
  private newestMs = 0;
  private isClosed = false;

  constructor(private readonly cluster: SimCluster) {}

  /** Closes the gate before PD loses its data. Returns false if no store knows enough for that. */
  close(): boolean {
    const knows = this.cluster.stores.some(({ engine, isLeaving }) => {
      if (engine === undefined || isLeaving) return false;
      return readStoreMemory(engine).marks.timestampMs + TIMESTAMP_LEAP_MS >= this.newestMs;
    });
    this.isClosed ||= knows;
    return knows;
  }

  /** Whether a PD may be asked for timestamps. */
  admits({ marks }: RaftCluster): boolean {
    const { cluster } = this;
    if (!this.isClosed) return true;
    const ids = cluster.stores.map((store) => (store.isLeaving ? 0 : cluster.idOf(store)));
    return ids.every((id) => id === 0 || marks.rollCall.hasHeard(id));
  }

  /** Notes a timestamp that PD has given. Its window is on disk, so the gate can open. */
  pass(ts: bigint): void {
    this.newestMs = Math.max(this.newestMs, Number(tsPhysical(ts)));
    this.isClosed = false;
  }
}
