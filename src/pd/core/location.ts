/**
 * Where stores are, by their labels or else their addresses: how well a replica on one store is isolated from those on
 * others. PURE. Source: pd pkg/core/store.go CompareLocation, DistinctScore.
 */
import { hostOf } from "../../base/index.js";
import type { StoreDescriptor, StoreInfo } from "./store_info.js";

/** Weight of a label level against the next one. Source: pd replicaBaseScore. */
const LEVEL_WEIGHT = 100;

/** Returns the value of a label; "" for none. Keys compare without case. */
export function labelValue(store: StoreInfo, key: string): string {
  const wanted = key.toLowerCase();
  return store.meta.labels.find((label) => label.key.toLowerCase() === wanted)?.value ?? "";
}

/** Placement compares stores for each Region, so an address is parsed once. */
const hosts = new WeakMap<StoreDescriptor, string>();

/** Returns the host of the store's address. */
export function hostOfStore({ meta }: StoreInfo): string {
  let host = hosts.get(meta);
  if (host === undefined) {
    host = meta.address === "" ? `store ${meta.id}` : hostOf(meta.address);
    hosts.set(meta, host);
  }
  return host;
}

/**
 * Returns the first level of `labels` (broadest first) at which two stores differ; -1 if none.
 * Where a label is missing, the hosts of their addresses decide. Without `labels`, the host is the only level.
 */
export function differsAt(a: StoreInfo, b: StoreInfo, labels: readonly string[]): number {
  const isOneHost = hostOfStore(a) === hostOfStore(b);
  if (labels.length === 0) return isOneHost ? -1 : 0;
  for (const [at, key] of labels.entries()) {
    const [left, right] = [labelValue(a, key), labelValue(b, key)];
    if (left === "" || right === "" ? !isOneHost : left.toLowerCase() !== right.toLowerCase()) return at;
  }
  return -1;
}

/** Returns how far two stores are apart: 100 to the power of the levels below the one where they differ, or 0. */
export function distance(a: StoreInfo, b: StoreInfo, labels: readonly string[]): number {
  const at = differsAt(a, b, labels);
  return at < 0 ? 0 : LEVEL_WEIGHT ** Math.max(0, labels.length - at - 1);
}

/** Returns how far `store` is from `others`, itself left out. Higher is safer. */
export function distinctScore(labels: readonly string[], others: readonly StoreInfo[], store: StoreInfo): number {
  let score = 0;
  for (const other of others) {
    if (other.meta.id !== store.meta.id) score += distance(store, other, labels);
  }
  return score;
}
