/**
 * The operator of `--resize`: removes stores with `shrink` until one is left, adds two, and begins again.
 * `replication.avoid-two-voters` is on, so no region may go from one voter to two.
 */
import { inJointState, voters } from "../../../src/pd/core/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimOptions } from "../options.js";

const STORES = 3;
/** The cluster stays at each size for so long at least. */
const STAY_US = 4_000_000;

/** Switches off all else that changes the number of stores or voters, or lets PD forget a removal. */
export function forResizing(options: SimOptions): SimOptions {
  const off = {
    addStore: 0,
    removeStore: 0,
    replicaCount: 0,
    moveReplica: 0,
    pdFromCopy: 0,
    pdRecover: 0,
  };
  return { ...options, replicas: STORES, stores: STORES, faults: { ...options.faults, ...off } };
}

export class Resizer {
  private isGrowing = false;
  private nextUs = 0;
  /** The regions that had one voter at the last look. */
  private readonly lone = new Set<number>();

  constructor(private readonly cluster: SimCluster) {}

  /** Checks the regions and takes the next step, if it is due. After the heal the cluster only grows. */
  look(isHealed: boolean): void {
    const { cluster } = this;
    const { stores } = cluster;
    const { loop, streams, trace } = cluster.deps;
    this.checkVoters();
    if (stores.some(({ isLeaving }) => isLeaving)) this.nextUs = loop.nowUs + STAY_US;
    if (loop.nowUs < this.nextUs) return;
    this.isGrowing ||= isHealed || stores.length === 1;
    if (this.isGrowing && stores.length < STORES) {
      trace.line(loop.nowUs, "nem", `add machine ${cluster.addStore().host.name}`);
      this.nextUs = loop.nowUs + STAY_US;
      return;
    }
    // A region that lost its third voter between two looks would seem to have gone from one to two.
    const isGrown = this.lone.size === 0 && stores.every((store) => cluster.idOf(store) !== 0);
    if (isHealed || !isGrown) return;
    this.isGrowing = false;
    const store = streams.nemesis.pick(stores);
    store.isLeaving = true;
    trace.line(loop.nowUs, "nem", `shrink by store ${cluster.idOf(store)}`);
  }

  private checkVoters(): void {
    const { regions } = this.cluster.pd;
    if (regions.length === 0) return;
    const wereLone = new Set(this.lone);
    this.lone.clear();
    for (const { meta } of regions) {
      const count = voters(meta).length;
      const isJoint = inJointState(meta.peers);
      if (count === 1 || (isJoint && wereLone.has(meta.id))) this.lone.add(meta.id);
      if (count === 2 && !isJoint && wereLone.has(meta.id)) {
        const failure = new CheckFailed("two voters", `region ${meta.id} had one voter before`);
        this.cluster.deps.loop.fail(failure);
      }
    }
  }
}
