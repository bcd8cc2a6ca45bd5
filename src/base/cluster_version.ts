/**
 * The cluster version: one number that says what a store understands. A store registers with it as part of its
 * `git_hash`. Every PD, also TiKV's, keeps that field and replaces it at each registration, so it is true whichever
 * member is upgraded first or goes back.
 */
import { VERSION } from "./version.js";

/** The oldest release that may be a member, and its cluster version. */
export const OLDEST_RELEASE = "0.8.0";
const OLDEST_CLUSTER_VERSION = 2;

/** PERSISTED: do not renumber. Each version includes the lower ones. */
const OWN_CLUSTER_VERSION = 3;
/** From this version on, the PD beside a store counts the stores of `--stores` as one host. */
export const HOSTS_CLUSTER_VERSION = 3;

/** PERSISTED: the names in PD's answer to Agree that carry state; see FeedTerms. */
export const RAW_FEED = "raw-feed";
export const BACKUP_NOTICES = "backup-notices";

/** What a store of this program registers as its `git_hash`. */
export const BUILD_ID = `rutile-${VERSION}.cluster-${OWN_CLUSTER_VERSION}`;

/** Returns 0 for a store of TiKV, and for one of Rutile before 0.8.0. */
export function clusterVersionIn(buildId: string): number {
  return Number(/^rutile-.*\.cluster-(\d+)/.exec(buildId)?.[1] ?? 0);
}

/** Takes a version such as "0.10.2". */
export function isBeforeOldestRelease(version: string): boolean {
  const [given, oldest] = [version, OLDEST_RELEASE].map((it) => it.split(".").map((part) => Number.parseInt(part, 10)));
  return (given?.map((part, i) => part - (oldest?.[i] ?? 0)).find((difference) => difference !== 0) ?? 0) < 0;
}

/** Returns why a store may not be a member, or undefined if it may. */
export function whyTooOld(store: { id: number; address: string; gitHash: string }): string | undefined {
  const { address, gitHash, id } = store;
  // Version 0.1.0 left the field empty, and TiKV puts the hash of a commit there.
  const isRutile = gitHash === "" || gitHash.startsWith("rutile-");
  if (!isRutile || clusterVersionIn(gitHash) >= OLDEST_CLUSTER_VERSION) return undefined;
  return (
    `store ${id} at ${address} has a version of Rutile before ${OLDEST_RELEASE}, which is too old; stop all members ` +
    `of that version, and start them on the same data directories with ${OLDEST_RELEASE} or later`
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
