/** The subscriptions of a store, by region and by request. The parts of the driver share these. */

import type { KeyRange } from "../../../base/index.js";
import type { FeedDelegate, FeedScan, Resolution, Subscription } from "../../cdc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { LeaderSet } from "../resolved_ts/leader_set.js";

/** A region with subscriptions. It lasts for one term of its leader and one version of its epoch. */
export interface WatchedRegion {
  readonly peer: ReadDelegate;
  readonly term: bigint;
  readonly version: number;
  /** When the last restore before its first subscription began. */
  readonly restoreTs: bigint | undefined;
  readonly feeds: Set<Feed>;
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
  /** The kinds of keys that they have asked for. */
  readonly kinds: Set<"txn" | "raw">;
  /** Those whose scans hold up a timestamp for all. */
  readonly awaited: Set<Feed>;
  /** Of all of them together. */
  readonly resolution: Resolution;
  /** Invariant: it is dropped when a subscription is added or ends. */
  joint: Joint | undefined;
  /** Whether they are resolved one by one until the next interval, because their leaders are in doubt. */
  isApart: boolean;
}

/** The subscriptions of a watch, while they share their resolved timestamps. */
export interface Joint {
  readonly resolution: Resolution;
  readonly request: { readonly isRaw: boolean };
  readonly mindsGaps: boolean;
  /** Covers the encoded keys of all. */
  readonly keys: KeyRange;
  readonly leaders: LeaderSet;
  /** Set while other stores are asked about the leaders. It is old once an interval has ended. */
  question: { isOld: boolean } | undefined;
}

/** A subscription, with the places where it is listed. */
export interface Feed {
  readonly subscription: Subscription;
  readonly region: WatchedRegion;
  readonly group: FeedGroup;
  /** Removes it from its stream. */
  readonly unlist: () => void;
}

/** A scan with the snapshot that it reads. */
export interface OpenScan {
  readonly snapshot: RegionSnapshot;
  readonly scan: FeedScan;
  /** Cancels the step that is under way, if there is one. */
  cancel: (() => void) | undefined;
}

export function closeScan({ cancel, snapshot }: OpenScan): void {
  cancel?.();
  snapshot.close();
}
