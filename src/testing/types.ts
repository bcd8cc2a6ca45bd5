/** The stores and regions of a Cluster, and filters that say what a fault affects. */
import type { LocatedRegion, WithIds } from "../pd_client/index.js";
import type { Party } from "./network.js";

/** A store as a test sees it. */
export interface ClusterStore {
  /** From 0, in the order in which stores were added. */
  readonly index: number;
  /** The id that PD has assigned; 0n until the store is ready for the first time. */
  readonly id: bigint;
  /** The address to which clients and other stores connect: that of a proxy. */
  readonly address: string;
  /** host:port of the status server itself; null without one. */
  readonly statusAddress: string | null;
  /** The engine's binding; null until the store is ready for the first time. */
  readonly engine: string | null;
  /** Process id; null in mode "inProcess". */
  readonly pid: number | null;
  readonly state: "running" | "paused" | "ended" | "removed";
}

/**
 * A region with its leader; undefined while there is none. Programs compare and pass on its ids as
 * bigints.
 */
export type ClusterRegion = WithIds<LocatedRegion, bigint>;

/** Which client requests a fault affects. */
export interface RequestFilter {
  /** Index of a store; missing: all. */
  readonly store?: number | undefined;
  /** Name of a method, such as "RawGet", as a unary call or in BatchCommands; missing: all. */
  readonly method?: string | undefined;
  /** Number of requests; missing: all until clearRequestFaults(). */
  readonly count?: number | undefined;
}

/** Two parties; a missing one stands for PD, all stores and the clients. */
export interface LinkFilter {
  /** One end of the link; with `oneWay`, the sender. */
  readonly from?: Party | undefined;
  /** The other end; with `oneWay`, the receiver. */
  readonly to?: Party | undefined;
  /** Whether only the direction from `from` to `to` is affected; default: both directions. */
  readonly oneWay?: boolean | undefined;
}

export interface KeyOptions {
  /** Whether the key is raw, or transactional as those of open() are. Default: by the cluster. */
  readonly kind?: "raw" | "txn" | undefined;
}

export interface SplitOptions extends KeyOptions {
  /** Longest wait. */
  readonly limitMs?: number | undefined;
}
