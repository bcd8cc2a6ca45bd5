/** Up to which timestamp stores may have removed the history of raw keys (server/capabilities.ts). */
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { loadU64, u64Bytes } from "./value.js";

/** Returns 0 if no store has removed any. */
export function loadRawLostTs(kv: Kv, clusterId: bigint): bigint {
  return loadU64(kv, keyPath.rawLostTs(clusterId)) ?? 0n;
}

export function rawLostTsChange(clusterId: bigint, ts: bigint): KvChange {
  return { key: keyPath.rawLostTs(clusterId), value: u64Bytes(ts) };
}
