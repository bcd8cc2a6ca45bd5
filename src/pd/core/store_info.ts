/**
 * A store as PD knows it: what it registered, what it last reported, and the state that follows.
 * Values are immutable. Not here: rules between stores (basic_cluster.ts), storage.
 */

import { NANOS_PER_MS } from "../../base/index.js";
import type { LoopLoad } from "../../format/region/index.js";

/** PERSISTED (metapb.StoreState): do not renumber. */
export const STORE_STATE = { up: 0, offline: 1, tombstone: 2 } as const;
/** PERSISTED (metapb.NodeState): do not renumber. */
export const NODE_STATE = { preparing: 0, serving: 1, removing: 2, removed: 3 } as const;

export interface StoreLabel {
  readonly key: string;
  readonly value: string;
}

/** metapb.Store. */
export interface StoreDescriptor {
  readonly id: number;
  /** host:port, without a scheme. */
  readonly address: string;
  readonly state: number;
  readonly labels: readonly StoreLabel[];
  readonly version: string;
  readonly peerAddress: string;
  readonly statusAddress: string;
  readonly gitHash: string;
  /** Seconds since the Unix epoch. */
  readonly startTimestamp: bigint;
  readonly deployPath: string;
  /** Nanoseconds since the Unix epoch. */
  readonly lastHeartbeat: bigint;
  readonly physicallyDestroyed: boolean;
  readonly nodeState: number;
}

/** What a store reads and writes per second. */
export interface StoreFlow {
  readonly bytesRead: number;
  readonly keysRead: number;
  readonly bytesWritten: number;
  readonly keysWritten: number;
}

/** What PD keeps of a store's last heartbeat (pdpb.StoreStats); sizes in bytes. */
export interface StoreStatus {
  readonly capacity: bigint;
  readonly available: bigint;
  readonly usedSize: bigint;
  readonly regionCount: number;
  readonly sendingSnapCount: number;
  readonly receivingSnapCount: number;
  readonly applyingSnapCount: number;
  readonly isBusy: boolean;
  readonly slowScore: bigint;
  /** Whether the store wants no leaders, because it cannot do their work and another store can. */
  readonly isSteppingAside?: boolean;
  /** How large its Regions get, if it holds data of `open()` and leaves smaller splits to PD; otherwise 0 or absent. */
  readonly openRegionMaxMiB?: number;
  readonly loopLoad?: LoopLoad | undefined;
  /** Per second, since the heartbeat before; absent if the store does not say. */
  readonly flow?: StoreFlow;
  /** Seconds since the Unix epoch; distinguishes one process of a store from the next. */
  readonly startTime: number;
}

export interface StoreInfo {
  readonly meta: StoreDescriptor;
  /** Absent until the first heartbeat after PD's start. */
  readonly stats: StoreStatus | undefined;
  /**
   * `startTime` of the newest process that sent a heartbeat since the store last registered;
   * 0 = none yet.
   */
  readonly instanceStartTime: number;
  /**
   * Monotonic milliseconds of the last registration or heartbeat that this process took, or of its
   * start: scheduling must not take stores for dead because PD was down, or because the wall clock
   * jumped.
   */
  readonly seenMs: number;
  /**
   * Milliseconds for which the store had been silent when this process started, by the wall clock;
   * absent once PD has heard from it. Only for display.
   */
  readonly silentBeforeMs?: number;
}

/** Source: pd pkg/core/store.go storeDisconnectDuration. */
export const STORE_DISCONNECT_MS = 20_000;
/** Silence after which a store counts as unhealthy in metrics. Source: pd storeUnhealthyDuration. */
export const STORE_UNHEALTHY_MS = 10 * 60_000;
/** Stores with fewer regions may fill up further. Source: pd initialMinSpace's companion. */
const FEW_REGIONS = 100;
/** Free bytes that a store with few regions needs to take one more. */
const FEW_REGIONS_FREE_BYTES = 1n << 30n;

/** Names of store states in PD's HTTP API. */
export type StoreStateName = "Up" | "Disconnected" | "Down" | "Offline" | "Tombstone";

/** Returns milliseconds since the last heartbeat by the wall clock; a clock that went back counts as 0. */
export function heartbeatAgeMs(meta: StoreDescriptor, nowMs: number): number {
  return Math.max(0, nowMs - Number(meta.lastHeartbeat / NANOS_PER_MS));
}

/**
 * Returns the state that PD shows: a store that is Up but silent is Disconnected after 20 s and
 * Down after `downMs` (max-store-down-time). `nowMs` is monotonic: setting the wall clock says
 * nothing about stores.
 */
export function storeStateName(store: StoreInfo, nowMs: number, downMs: number): StoreStateName {
  if (store.meta.state === STORE_STATE.tombstone) return "Tombstone";
  if (store.meta.state === STORE_STATE.offline) return "Offline";
  const age = silenceMs(store, nowMs) + (store.silentBeforeMs ?? 0);
  if (age > downMs) return "Down";
  return age > STORE_DISCONNECT_MS ? "Disconnected" : "Up";
}

/** Returns milliseconds since PD last heard from the store, on the monotonic clock. */
export function silenceMs(store: StoreInfo, nowMs: number): number {
  return Math.max(0, nowMs - store.seenMs);
}

/** Returns whether scheduling treats the store as gone for the moment. */
export function isDisconnected(store: StoreInfo, nowMs: number): boolean {
  return silenceMs(store, nowMs) > STORE_DISCONNECT_MS;
}

/** Returns whether the store is being removed: its replicas must move to other stores. */
export function isRemoving(meta: StoreDescriptor): boolean {
  return meta.nodeState === NODE_STATE.removing || meta.state === STORE_STATE.offline;
}

/**
 * Returns whether the store has too little space for more regions: a share of its disk below 1 -
 * lowSpaceRatio is free. A store that holds few regions may fill up until 1 GiB is free (PD: 8 GiB,
 * too much for a cluster on one laptop).
 */
export function isLowSpace(stats: StoreStatus | undefined, regionCount: number, lowSpaceRatio: number): boolean {
  if (stats === undefined || stats.capacity === 0n) return false;
  if (regionCount < FEW_REGIONS && stats.available > FEW_REGIONS_FREE_BYTES) return false;
  return Number(stats.available) / Number(stats.capacity) < 1 - lowSpaceRatio;
}

/** Returns whether the store left the cluster for good; its id is never used again. */
export function isRemoved(meta: StoreDescriptor): boolean {
  return meta.nodeState === NODE_STATE.removed || meta.state === STORE_STATE.tombstone;
}

/** Returns whether the store is being removed, or has been. */
export function isLeaving(meta: StoreDescriptor): boolean {
  return isRemoving(meta) || isRemoved(meta);
}

/** A PD that was rebuilt knows only the id of a store, until that store registers. */
export function hasRegistered(meta: StoreDescriptor): boolean {
  return meta.address !== "";
}

/** Returns the name of `nodeState` as PD's HTTP API has it. */
function nodeStateName(nodeState: number): string {
  return ["Preparing", "Serving", "Removing", "Removed"][nodeState] ?? String(nodeState);
}

/**
 * Returns old labels overwritten and extended by new ones; a label set to "" is removed. Keys
 * compare without case. Source: pd pkg/core/store.go MergeLabels.
 */
export function mergeLabels(known: readonly StoreLabel[], given: readonly StoreLabel[]): StoreLabel[] {
  const merged = known.map((label) => ({ ...label }));
  for (const label of given) {
    const at = merged.findIndex((old) => old.key.toLowerCase() === label.key.toLowerCase());
    if (at >= 0) merged[at] = { key: (merged[at] as StoreLabel).key, value: label.value };
    else merged.push({ ...label });
  }
  return merged.filter((label) => label.value !== "");
}

/** Returns the store as Go prints its protobuf; error texts carry it. */
export function storeText(meta: StoreDescriptor): string {
  const parts: string[] = [];
  const field = (name: string, value: string): void => {
    if (value !== "") parts.push(`${name}:${JSON.stringify(value)}`);
  };
  if (meta.id !== 0) parts.push(`id:${meta.id}`);
  field("address", meta.address);
  if (meta.state === STORE_STATE.offline) parts.push("state:Offline");
  if (meta.state === STORE_STATE.tombstone) parts.push("state:Tombstone");
  for (const label of meta.labels) {
    parts.push(`labels:<key:${JSON.stringify(label.key)} value:${JSON.stringify(label.value)} >`);
  }
  field("version", meta.version);
  field("peer_address", meta.peerAddress);
  field("status_address", meta.statusAddress);
  field("git_hash", meta.gitHash);
  if (meta.startTimestamp !== 0n) parts.push(`start_timestamp:${meta.startTimestamp}`);
  field("deploy_path", meta.deployPath);
  if (meta.lastHeartbeat !== 0n) parts.push(`last_heartbeat:${meta.lastHeartbeat}`);
  if (meta.nodeState !== NODE_STATE.preparing) {
    parts.push(`node_state:${nodeStateName(meta.nodeState)}`);
  }
  return `${parts.join(" ")} `;
}
