/**
 * Rules of registering stores and of their heartbeats. PURE.
 * Source: pd server/cluster/cluster.go putStoreImpl, server/util.go checkBootstrapRequest.
 *
 * Beyond PD: the same store id at two addresses. A copied data directory registers under the id of
 * the store it was copied from. If PD took the new address, clients would be sent to stale data. So
 * when a store moves, the driver probes its old address: if this store of this cluster still
 * answers there, the newcomer is refused. A process that is alive but unreachable for PD is found
 * later: of two processes with different start times that send heartbeats for one id, the one that
 * started earlier is refused.
 */

import { whyTooOld } from "../../base/index.js";
import type { Region } from "../../format/region/index.js";
import {
  hasRegistered,
  isRemoved,
  mergeLabels,
  NODE_STATE,
  STORE_STATE,
  type StoreDescriptor,
  type StoreInfo,
  type StoreStatus,
  storeText,
} from "./store_info.js";

/** An expected refusal, with the text that PD answers. */
export interface Refusal {
  readonly kind: "invalid" | "tombstone" | "duplicate" | "cloned" | "unknown" | "conflict" | "early";
  readonly message: string;
}

export const TOMBSTONE: Refusal = { kind: "tombstone", message: "store is tombstone" };

const VERSION = /^v?\d+\.\d+\.\d+(?:[-+][0-9A-Za-z.+-]*)?$/;

/** How a store is removed when no other one takes its place. */
function wayOut(id: number): string {
  return (
    "`rutile ctl host remove ADDRESS` for a host of `rutile start`, " +
    `else \`rutile ctl store delete ${id} --shrink\``
  );
}

/**
 * Returns why `store` cannot register, or undefined. `known` are all stores of the cluster. The
 * address of a removed store is free.
 */
export function checkPutStore(store: StoreDescriptor, known: readonly StoreInfo[]): Refusal | undefined {
  const same = known.find((other) => other.meta.id === store.id);
  if (same !== undefined && isRemoved(same.meta)) return TOMBSTONE;
  if (store.id === 0) {
    return { kind: "invalid", message: `invalid put store ${storeText(store)}` };
  }
  if (store.version !== "" && !VERSION.test(store.version)) {
    const reason = `error: invalid version ${JSON.stringify(store.version)}`;
    return { kind: "invalid", message: `invalid put store ${storeText(store)}, ${reason}` };
  }
  const [holder] = addressHolders(store, known);
  if (holder === undefined) return undefined;
  const { meta } = holder;
  const message =
    `duplicated store ${hasAddress(meta, store.address) ? "address" : "peer address"}: ` +
    `${storeText(store)}, already registered by ${storeText(meta)}- if store ${meta.id} is gone ` +
    `for good, remove it first: ${wayOut(meta.id)}`;
  return { kind: "duplicate", message };
}

/** Returns the refusal of a store that is too old to be a member. */
export function checkVersion(store: StoreDescriptor): Refusal | undefined {
  const message = whyTooOld(store);
  return message === undefined ? undefined : { kind: "invalid", message };
}

function hasAddress(meta: StoreDescriptor, address: string): boolean {
  return address === meta.address || (meta.peerAddress !== "" && address === meta.peerAddress);
}

/** Returns the other stores that have an address of `store`. */
function addressHolders(store: StoreDescriptor, known: readonly StoreInfo[]): StoreInfo[] {
  return known.filter(({ meta }) => {
    if (meta.id === store.id || isRemoved(meta) || meta.physicallyDestroyed) return false;
    const hasPeerAddress = store.peerAddress !== "" && hasAddress(meta, store.peerAddress);
    return hasAddress(meta, store.address) || hasPeerAddress;
  });
}

/**
 * Returns the stores that lose their address to `store`, unless they run. Only a member can take an
 * address: an empty store there more likely means that a disk is lost or not mounted.
 */
export function displaceableBy(store: StoreDescriptor, known: readonly StoreInfo[]): StoreInfo[] {
  const isMember = known.some(({ meta }) => meta.id === store.id && !meta.physicallyDestroyed);
  return isMember ? addressHolders(store, known) : [];
}

/** Returns why a store without all location labels cannot register, or undefined. */
export function checkLocation(store: StoreDescriptor, labels: readonly string[]): Refusal | undefined {
  const has = (key: string): boolean =>
    store.labels.some((label) => label.key.toLowerCase() === key.toLowerCase() && label.value !== "");
  const missing = labels.find((key) => !has(key));
  if (missing === undefined) return undefined;
  const message = `label configuration is incorrect, need to specify the key: ${missing}`;
  return { kind: "invalid", message };
}

/**
 * Returns the store after it registered (again); PD keeps what it knows of the store. `seenMs` is
 * the current monotonic time.
 */
export function registeredStore(store: StoreDescriptor, known: StoreInfo | undefined, seenMs: number): StoreInfo {
  if (known === undefined) {
    const meta = { ...store, state: STORE_STATE.up, nodeState: NODE_STATE.serving };
    return { meta, stats: undefined, instanceStartTime: 0, seenMs };
  }
  const meta: StoreDescriptor = {
    ...known.meta,
    address: store.address,
    statusAddress: store.statusAddress,
    peerAddress: store.peerAddress,
    version: store.version,
    gitHash: store.gitHash,
    labels: mergeLabels(known.meta.labels, store.labels),
    startTimestamp: store.startTimestamp,
    deployPath: store.deployPath,
  };
  return { meta, stats: known.stats, instanceStartTime: 0, seenMs };
}

/**
 * What the old address of a moving store answered when asked for that store.
 * - same: it is this store of this cluster. - other: another store, cluster or service.
 * - gone: nothing listens. - silent: something accepted the connection and did not answer in time.
 */
export type ProbeAnswer = "same" | "other" | "gone" | "silent";

/**
 * Returns whether a store runs. A silent address counts as alive (a process that was stopped or swaps)
 * if `heartbeatRecent`: its last heartbeat is younger than the disconnect time.
 */
export function isRunning(answer: ProbeAnswer, heartbeatRecent: boolean): boolean {
  return answer === "same" || (answer === "silent" && heartbeatRecent);
}

/** Returns why a store may not move to `store.address`, or undefined. */
export function checkMove(
  store: StoreDescriptor,
  known: StoreDescriptor,
  answer: ProbeAnswer,
  heartbeatRecent: boolean,
): Refusal | undefined {
  if (!isRunning(answer, heartbeatRecent)) return undefined;
  const message =
    `duplicated store id: store ${store.id} is alive at ${known.address} and cannot also be at ` +
    `${store.address}; a data directory that was copied belongs to one store only: ` +
    "run only the one with the newer data, and keep the other until that store serves " +
    `(${storeText(store)}, already registered by ${storeText(known)})`;
  return { kind: "cloned", message };
}

/**
 * Returns the store after a heartbeat, or why the heartbeat is refused. `nowMs` is the wall clock,
 * `seenMs` the monotonic one.
 */
export function storeAfterHeartbeat(
  id: number,
  known: StoreInfo | undefined,
  stats: StoreStatus,
  nowMs: number,
  seenMs: number,
): StoreInfo | Refusal {
  if (known === undefined) return { kind: "unknown", message: `store ${id} not found` };
  if (isRemoved(known.meta)) return TOMBSTONE;
  // The record was rebuilt from the store's data; the refusal makes the store register.
  if (!hasRegistered(known.meta)) return { kind: "unknown", message: `store ${id} must register again` };
  // A store that was running before PD's upgrade registers again after this refusal, and ends when that is refused too.
  const tooOld = checkVersion(known.meta);
  if (tooOld !== undefined) return tooOld;
  if (stats.startTime !== 0 && stats.startTime < known.instanceStartTime) {
    const message =
      `duplicated store id: two processes send heartbeats as store ${id}, started at ` +
      `${known.instanceStartTime} and ${stats.startTime}; the older one is refused`;
    return { kind: "cloned", message };
  }
  return {
    meta: { ...known.meta, lastHeartbeat: BigInt(nowMs) * 1_000_000n },
    stats,
    instanceStartTime: Math.max(known.instanceStartTime, stats.startTime),
    seenMs,
  };
}

/**
 * Returns the store without its address, which another store has taken over.
 * If the store still exists, it registers its new address with its next heartbeat.
 */
export function displacedStore(known: StoreInfo): StoreInfo {
  return { ...known, meta: { ...known.meta, address: "", peerAddress: "", statusAddress: "" } };
}

/** Returns what is wrong with a bootstrap request, or undefined. */
export function checkBootstrap(
  store: StoreDescriptor | undefined,
  region: Region | undefined,
  clusterId: bigint,
): string | undefined {
  const forCluster = `for bootstrap ${clusterId}`;
  if (store === undefined) return `missing store meta ${forCluster}`;
  if (store.id === 0) return "invalid zero store id";
  // The first Region would lie on a store that may never register, and no other store could serve it.
  const tooOld = whyTooOld(store);
  if (tooOld !== undefined) return tooOld;
  if (region === undefined) return `missing region meta ${forCluster}`;
  if (region.startKey.length > 0 || region.endKey.length > 0) {
    return `invalid first region key range, must all be empty ${forCluster}`;
  }
  if (region.id === 0) return "invalid zero region id";
  const [peer] = region.peers;
  if (peer === undefined || region.peers.length !== 1) {
    return `invalid first region peer count ${region.peers.length}, must be 1 ${forCluster}`;
  }
  if (peer.storeId !== store.id) {
    return `invalid peer store id ${peer.storeId} != ${store.id} ${forCluster}`;
  }
  return peer.id === 0 ? "invalid zero peer id" : undefined;
}

/** How a store is to be removed. */
export interface Removal {
  /** Its data is gone. */
  readonly physicallyDestroyed?: boolean;
  /** Replicas that no other store can take are dropped. */
  readonly shrinks?: boolean;
  /** Stores that will leave with it, and so can take none of its replicas. */
  readonly fellows?: readonly number[];
}

/**
 * Returns the store as being removed, or why it must stay: fewer stores than replicas would be
 * left, or with `shrinks` none. Otherwise a store whose data is destroyed may always leave; for a store
 * that is being removed already only `physicallyDestroyed` is noted. Stores may share a host,
 * so `isReplaceable` has the last word on whether enough are left.
 * Source: pd server/cluster/cluster.go RemoveStore.
 */
export function removedStore(
  id: number,
  stores: readonly StoreInfo[],
  maxReplicas: number,
  { physicallyDestroyed = false, shrinks = false, fellows = [] }: Removal,
  isReplaceable: (store: StoreInfo) => boolean,
): StoreInfo | Refusal {
  const store = stores.find(({ meta }) => meta.id === id);
  if (store === undefined) return { kind: "unknown", message: `store ${id} not found` };
  if (isRemoved(store.meta)) {
    return { kind: "tombstone", message: `The store ${id} has been removed` };
  }
  const up = stores.filter(({ meta }) => meta.state === STORE_STATE.up && !isRemoved(meta));
  if (shrinks && up.every((other) => other === store || fellows.includes(other.meta.id))) {
    const message =
      `can not remove store ${id}: it is the last store, and all data would go with it; ` +
      `add another store before store ${id} leaves`;
    return { kind: "conflict", message };
  }
  const leaves = store.meta.state === STORE_STATE.up;
  if (leaves && !shrinks && !physicallyDestroyed && !isReplaceable(store)) {
    const stock = up.length > maxReplicas ? "a host holds one at most" : `${up.length} up, ${maxReplicas} replicas`;
    const message =
      `can not remove store ${id} since there are no extra up store to store the replica: ${stock}; ` +
      `add a store first, or continue with fewer replicas: ${wayOut(id)}`;
    return { kind: "conflict", message };
  }
  const meta = {
    ...store.meta,
    state: STORE_STATE.offline,
    nodeState: NODE_STATE.removing,
    physicallyDestroyed: store.meta.physicallyDestroyed || physicallyDestroyed,
  };
  return { ...store, meta };
}

/** Returns the store back in service, or why not: it has been removed, or its data is destroyed. */
export function restoredStore(id: number, known: StoreInfo | undefined): StoreInfo | Refusal {
  if (known === undefined) return { kind: "unknown", message: `store ${id} not found` };
  const { meta } = known;
  if (isRemoved(meta)) return { kind: "tombstone", message: `The store ${id} has been removed` };
  if (meta.physicallyDestroyed) {
    return { kind: "conflict", message: `The store ${id} has been physically destroyed` };
  }
  return { ...known, meta: { ...meta, state: STORE_STATE.up, nodeState: NODE_STATE.serving } };
}

/** Returns the store as a tombstone. Only for a store that is being removed and holds no region. */
export function buriedStore(known: StoreInfo): StoreInfo {
  const { tombstone } = STORE_STATE;
  return { ...known, meta: { ...known.meta, state: tombstone, nodeState: NODE_STATE.removed } };
}
