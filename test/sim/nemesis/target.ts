/** The parts of the cluster on which faults act. */
import type { RegionInfo as PdRegion } from "../../../src/pd/core/index.js";
import type { SimPd } from "../cluster/pd.js";
import type { SimDisk } from "../machine/disk.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";

/** A store as a target of faults. */
export interface FaultStore {
  readonly storeId: number;
  readonly host: SimHost;
  readonly disk: SimDisk;
  /** Loses power; a prefix of the unsynced writes survives. */
  crash(): void;
  /** Starts the process again. */
  restart(): void;
}

export interface FaultTarget {
  readonly stores: readonly FaultStore[];
  readonly network: SimNetwork;
  /** The PD that leads, or that has led last. */
  readonly pd: SimPd;
  readonly pds: readonly SimPd[];
  readonly etcd: { readonly host: SimHost } | undefined;
  /** The hosts whose clocks matter. */
  readonly clockHosts: readonly SimHost[];
  /** All hosts: stores, PD, clients. */
  readonly hosts: readonly SimHost[];
  /** The keys at which regions may be split, in order, as regions use them. */
  readonly splitKeys: readonly Uint8Array[];
  /** Whether pauses may be suspensions. */
  readonly suspends: boolean;
  /** Largest deviation of a wall clock. */
  readonly skewMaxMs: number;
  /** raftstore.store-liveness-timeout. */
  readonly livenessTimeoutMs: number;
  /** Share of snapshot streams that are cut, per mille. */
  snapshotCutsPerMille: number;
  /** Has PD order the leader of `source`, after a while, to merge it into its neighbour. */
  merge(source: PdRegion, target: PdRegion, afterUs: number): void;
  /** Returns the ids of stores that consider themselves leaders of a region. */
  leaderStores(): readonly number[];
}
