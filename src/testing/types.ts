/** The stores and regions of a Cluster, and filters that say what a fault affects. */
import type { LocatedRegion } from "../pd_client/index.js";
import type { Party } from "./network.js";

/** A store as a test sees it. */
export interface ClusterStore {
  /** The store's index, counted from 0 in the order in which the stores were added. */
  readonly index: number;
  /** The id that PD has assigned; 0 until the store is ready for the first time. */
  readonly id: number;
  /** The address to which clients and other stores connect. It is the address of a proxy. */
  readonly address: string;
  /** host:port of the status server itself; null if the store has no status server. */
  readonly statusAddress: string | null;
  /** The engine's binding; null until the store is ready for the first time. */
  readonly engine: string | null;
  /** Process id; null in mode "inProcess". */
  readonly pid: number | null;
  readonly state: "running" | "paused" | "ended" | "removed";
}

/** A region with its leader, which is undefined while the region has no leader. */
export interface ClusterRegion extends LocatedRegion {}

/** Which client requests a fault affects. */
export interface RequestFilter {
  /** Index of a store. If omitted, all stores are affected. */
  readonly store?: number | undefined;
  /**
   * Name of a method, such as "RawGet", whether it is sent as a unary call or in BatchCommands. If omitted, all methods
   * are affected.
   */
  readonly method?: string | undefined;
  /** Number of requests to affect. If omitted, all requests are affected until clearRequestFaults() is called. */
  readonly count?: number | undefined;
}

/** Selects the links between two parties. An omitted party stands for PD, all stores and the clients. */
export interface LinkFilter {
  /** One end of the link; with `oneWay`, the sender. */
  readonly from?: Party | undefined;
  /** The other end; with `oneWay`, the receiver. */
  readonly to?: Party | undefined;
  /** Whether only the direction from `from` to `to` is affected; default: both directions. */
  readonly oneWay?: boolean | undefined;
}

export interface KeyOptions {
  /** Whether the key is raw, or transactional like the keys of open(). By default, the kind depends on the cluster. */
  readonly kind?: "raw" | "txn" | undefined;
}

export interface SplitOptions extends KeyOptions {
  /** Maximum time to wait, in ms. */
  readonly limitMs?: number | undefined;
}
