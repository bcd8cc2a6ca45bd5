/**
 * Capabilities: the things that a member may write to a log, a snapshot or a message only when all
 * members understand them. Whatever an older member cannot safely ignore gets a line here, and its
 * writer asks `StoreCapabilities` first (raftstore/workers/capabilities.ts). PD keeps the account
 * (pd/server/capabilities.ts); under TiKV's PD, the stores do (pd_client/capabilities.ts).
 */
import { VERSION } from "./version.js";

/**
 * PERSISTED: never rename or remove a name. A capability is lasting if its traces stay in logs or
 * data: after its first use, no store that lacks it may join. Any other one only pauses while such a
 * store is a member.
 */
export const CAPABILITIES = {
  /** A store learns what is in use also from a PD that keeps no account. There, all others depend on this one. */
  "any-pd": { isLasting: false },
  /** A store tells PD of the writes that the change feed does not show. A continuous backup relies on it. */
  "backup-notices": { isLasting: false },
  /** PrepareFlashback and FinishFlashback in a log, and a region that is closed between the two. */
  flashback: { isLasting: true },
  /** The messages by which peers agree to sleep. */
  hibernate: { isLasting: false },
  /** rutilepb.Link on the port of a store. Clients ask each store's record. */
  link: { isLasting: false },
  /** Calls of the link across Regions, and those that lock keys. Clients ask each store's record. */
  "link-txn": { isLasting: false },
  /**
   * Transactions that take their snapshot after their locks: the call for both, shared locks in the link's calls, and
   * prewrites that look for conflicts above for_update_ts. Clients ask each store's record.
   */
  "lock-read": { isLasting: false },
  /** PrepareMerge, CommitMerge and RollbackMerge in a log, and the messages that go with them. */
  merge: { isLasting: true },
  /** Old versions and deletions of raw keys stay down to the GC safe point, for change feeds. */
  "raw-feed": { isLasting: true },
  /** Lock records with several holders. */
  "shared-lock": { isLasting: true },
  /** The beats by which stores watch each other, and the quick elections that follow from them. */
  "store-liveness": { isLasting: false },
  /** Raw writes are ordered with swaps without `for_cas`, which is slow. Clients ask each store's record. */
  "swap-order": { isLasting: false },
  /** Lock and write records of transactional values that expire. */
  "txn-expiry": { isLasting: true },
  /** Ids of raw writes. Clients ask each store's record: an older one would serve such writes slowly. */
  "write-ids": { isLasting: false },
} as const;

export type Capability = keyof typeof CAPABILITIES;

export const OWN_CAPABILITIES = Object.keys(CAPABILITIES) as readonly Capability[];

/**
 * The version of this program and what it understands, such as "rutile-0.3.0+hibernate.merge". A
 * store registers with it as its `git_hash`. Every PD, also the oldest, keeps that field and replaces
 * it at each registration, so it is true whichever member is upgraded first or goes back.
 */
export const BUILD_ID = `rutile-${VERSION}+${OWN_CAPABILITIES.join(".")}`;

/** Whether the program with this build id has a capability. One that says nothing has none. */
export function understands(buildId: string, capability: string): boolean {
  const names = /^rutile-[^+]+\+(.+)$/.exec(buildId)?.[1];
  return names?.split(".").includes(capability) === true;
}

const KEY_MODES = ["V1", "V1TTL", "V2"] as const;
type KeyModeName = (typeof KEY_MODES)[number];

/** Returns the build id with a store's key mode (kvrpcpb.APIVersion), as one more name that PDs keep. */
export function buildIdIn(apiVersion: number): string {
  return `${BUILD_ID}.keys-${KEY_MODES[apiVersion]}`;
}

/** Returns the key mode in a store's build id; undefined for a version that does not say. */
export function keyModeIn(buildId: string): KeyModeName | undefined {
  return KEY_MODES.find((mode) => understands(buildId, `keys-${mode}`));
}

/** The stores that are not known to understand a capability. */
export interface Lacking {
  readonly lackingStoreIds: readonly number[];
  /** Those of them whose version PD does not know, because it was rebuilt. */
  readonly unregisteredStoreIds: readonly number[];
}

export function olderStoreIds({ lackingStoreIds, unregisteredStoreIds }: Lacking): number[] {
  return lackingStoreIds.filter((id) => !unregisteredStoreIds.includes(id));
}

/** Returns why a store may not be a member of a cluster that has used the capabilities `unknown`. */
export function tooOldText(
  store: { readonly id: number; readonly address: string },
  unknown: readonly string[],
): string {
  return (
    `store ${store.id} at ${store.address} runs a version of Rutile that is too old for this ` +
    `cluster, which has used ${unknown.join(", ")}: start it on the same data directory with the ` +
    "version that the other stores run"
  );
}

/** Returns why a capability is off, given at least one store that lacks it. */
export function heldBackText(capability: string, lacking: Lacking): string {
  const older = olderStoreIds(lacking);
  const ids = older.length > 0 ? older : lacking.unregisteredStoreIds;
  const [who, run, them] =
    ids.length === 1 ? [`store ${ids[0]}`, "runs", "it"] : [`stores ${ids.join(", ")}`, "run", "them"];
  return older.length > 0
    ? `${capability} is off because ${who} ${run} an older version of Rutile: upgrade or remove ${them}`
    : `${capability} is waiting for ${who} to register with the rebuilt PD: start or remove ${them}`;
}
