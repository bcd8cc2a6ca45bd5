/** What PD records of restores into its cluster; region/history.ts explains it. */
import { utf8, utf8Decode } from "../../../base/index.js";
import { isUnfinished, type RestoreTimes } from "../../../format/region/index.js";
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { loadU64, u64Bytes } from "./value.js";

/** Older versions know only the key `restoring`, and one may have led meanwhile. So that key decides. */
export function loadRestoreTimes(kv: Kv, clusterId: bigint): RestoreTimes {
  const beganTs = loadU64(kv, keyPath.restoreBeganTs(clusterId)) ?? 0n;
  const endedTs = loadU64(kv, keyPath.restoreEndedTs(clusterId)) ?? 0n;
  const isRestoring = kv.load(keyPath.restoring(clusterId)) !== undefined;
  if (isRestoring === isUnfinished({ beganTs, endedTs })) return { beganTs, endedTs };
  return isRestoring ? { beganTs: endedTs + 1n, endedTs } : { beganTs, endedTs: beganTs };
}

export function restoreTimesChanges(clusterId: bigint, times: RestoreTimes): KvChange[] {
  return [
    { key: keyPath.restoreBeganTs(clusterId), value: u64Bytes(times.beganTs) },
    { key: keyPath.restoreEndedTs(clusterId), value: u64Bytes(times.endedTs) },
    { key: keyPath.restoring(clusterId), value: isUnfinished(times) ? utf8("1") : undefined },
  ];
}

/** PERSISTED: ids in decimal, with commas between them. */
export function loadLineage(kv: Kv, clusterId: bigint): bigint[] {
  const value = kv.load(keyPath.lineage(clusterId));
  return (value === undefined ? [] : (utf8Decode(value).match(/\d+/g) ?? [])).map(BigInt);
}

export function lineageChange(clusterId: bigint, lineage: readonly bigint[]): KvChange {
  return { key: keyPath.lineage(clusterId), value: utf8(lineage.join()) };
}
