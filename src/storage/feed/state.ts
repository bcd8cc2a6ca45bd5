/** The subscriptions of a store, by region and by request. The parts of the driver share these. */
import type { FeedDelegate, Subscription } from "../../cdc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";

/** A region with subscriptions. It lasts for one term of its leader and one version of its epoch. */
export interface WatchedRegion {
  readonly peer: ReadDelegate;
  readonly term: bigint;
  readonly version: number;
  readonly feeds: Set<Feed>;
  /** For how long the rounds have found its leader awake and without a lease; see advance.ts. */
  leaselessMs: number;
  /** How far the first scan has come in making the region ready; see scans.ts. */
  stage: "untapped" | "tapping" | "tapped" | "ready";
  /** Exists from the snapshot on from which the region's locks are loaded. */
  delegate: FeedDelegate | undefined;
}

/** The subscriptions of one stream that have the same request id. */
export interface FeedGroup {
  /** By region id. */
  readonly feeds: Map<number, Feed>;
  /** For a watch: the timestamp up to which all of them are to be resolved at once. */
  wantedTs: bigint;
}

/** A subscription, with the places where it is listed. */
export interface Feed {
  readonly subscription: Subscription;
  readonly region: WatchedRegion;
  readonly group: FeedGroup;
  /** Removes it from its stream. */
  readonly unlist: () => void;
}
