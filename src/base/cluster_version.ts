/**
 * The cluster version: one number that says what a store understands. A store registers with it as part of its
 * `git_hash`. Every PD, also TiKV's, keeps that field and replaces it at each registration, so it is true whichever
 * member is upgraded first or goes back.
 */
import { VERSION } from "./version.js";

/** PERSISTED: do not renumber. Each version includes the lower ones. */
export const CLUSTER_VERSION = {
  /** A store of TiKV, or one that is too old. */
  none: 0,
  /** Rutile 0.7.0, the oldest release that may be a member. */
  first: 1,
  /** Raw writes are ordered with swaps, also without `for_cas`. */
  swapOrder: 2,
} as const;

const OWN_CLUSTER_VERSION = CLUSTER_VERSION.swapOrder;

/**
 * PERSISTED: members of 0.7.0 look for these names in a store's build id and in PD's answer to Agree. Without them,
 * they refuse the store or turn features off.
 */
export const FEATURES_OF_0_7 = [
  ...["any-pd", "backup-notices", "flashback", "hibernate", "link", "link-txn", "lock-read", "merge", "raw-feed"],
  ...["shared-lock", "store-liveness", "txn-expiry", "write-ids"],
] as const;

/** PERSISTED: the two names that also carry state; see FeedTerms. */
export const RAW_FEED = "raw-feed";
export const BACKUP_NOTICES = "backup-notices";

/** What a store of this program registers as its `git_hash`. */
export const BUILD_ID = `rutile-${VERSION}+${FEATURES_OF_0_7.join(".")}.cluster-${OWN_CLUSTER_VERSION}`;

export function clusterVersionIn(buildId: string): number {
  const named = /^rutile-.*\.cluster-(\d+)/.exec(buildId)?.[1];
  if (named !== undefined) return Number(named);
  return buildId.startsWith("rutile-0.7.0+") ? CLUSTER_VERSION.first : CLUSTER_VERSION.none;
}

/** Returns why a store may not be a member, or undefined if it may. */
export function whyTooOld(store: { id: number; address: string; gitHash: string }): string | undefined {
  const { address, gitHash, id } = store;
  // Version 0.1.0 left the field empty, and TiKV puts the hash of a commit there.
  const isRutile = gitHash === "" || gitHash.startsWith("rutile-");
  if (!isRutile || clusterVersionIn(gitHash) >= CLUSTER_VERSION.first) return undefined;
  return (
    `store ${id} at ${address} has a version of Rutile before 0.7.0, which is too old for this ` +
    "cluster; start it on the same data directory with the version that the other members run"
  );
}

const KEY_MODES = ["V1", "V1TTL", "V2"] as const;
type KeyModeName = (typeof KEY_MODES)[number];

/** Returns the build id with a store's key mode (kvrpcpb.APIVersion). */
export function buildIdIn(apiVersion: number): string {
  return `${BUILD_ID}.keys-${KEY_MODES[apiVersion]}`;
}

/** Returns the key mode in a store's build id; undefined if it names none, as TiKV's does not. */
export function keyModeIn(buildId: string): KeyModeName | undefined {
  return KEY_MODES.find((mode) => buildId.split(".").includes(`keys-${mode}`));
}
