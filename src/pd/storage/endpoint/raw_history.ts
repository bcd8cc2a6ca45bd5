/** Whether stores keep the history of raw keys, and up to where they may have removed it (server/raw_history.ts). */
import { utf8 } from "../../../base/index.js";
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { loadU64, u64Bytes } from "./value.js";

export function loadKeepsRawHistory(kv: Kv, clusterId: bigint): boolean {
  return kv.load(keyPath.keepsRawHistory(clusterId)) !== undefined;
}

export function keepsRawHistoryChange(clusterId: bigint): KvChange {
  return { key: keyPath.keepsRawHistory(clusterId), value: utf8("{}") };
}

/** Returns 0 if no store has removed any. */
export function loadRawLostTs(kv: Kv, clusterId: bigint): bigint {
  return loadU64(kv, keyPath.rawLostTs(clusterId)) ?? 0n;
}

export function rawLostTsChange(clusterId: bigint, ts: bigint): KvChange {
  return { key: keyPath.rawLostTs(clusterId), value: u64Bytes(ts) };
}
