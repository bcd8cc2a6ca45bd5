/** The saved end of the timestamp window, and that of the id window. */
import { NANOS_PER_MS, TikvError } from "../../../base/index.js";
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { loadU64, u64Bytes } from "./value.js";

/** Returns the saved end in milliseconds, rounded up; 0 if none. */
export function loadTimestamp(kv: Kv, clusterId: bigint): number {
  const nanos = loadU64(kv, keyPath.timestamp(clusterId)) ?? 0n;
  return Number((nanos + NANOS_PER_MS - 1n) / NANOS_PER_MS);
}

/** PD keeps nanoseconds. */
function windowEndChange(clusterId: bigint, endMs: number): KvChange {
  return { key: keyPath.timestamp(clusterId), value: u64Bytes(BigInt(endMs) * NANOS_PER_MS) };
}

/** Saves the end of the window. */
export function saveTimestamp(kv: Kv, clusterId: bigint, untilMs: number): Promise<void> {
  return kv.save([windowEndChange(clusterId, untilMs)]);
}

/**
 * Returns the millisecond from which on no timestamp was given: the end of the window, or less if a PD
 * has given the rest of that very window back.
 */
export function loadTimestampUsed(kv: Kv, clusterId: bigint): number {
  const endMs = loadTimestamp(kv, clusterId);
  if (loadU64(kv, keyPath.timestampUsedOf(clusterId)) !== BigInt(endMs)) return endMs;
  return Number(loadU64(kv, keyPath.timestampUsed(clusterId)) ?? endMs);
}

/**
 * Returns the note that the window that ends at `endMs` was used only below `usedMs`. The end itself stays: stores
 * remember it, and would take a lower one for an old copy. Every version saves a later end before it
 * gives a timestamp, and so voids the note. The end is written with the note, because its own save may be in flight:
 * a note of an end that never arrives would become valid if a later term happened to save the same end.
 */
export function timestampUsedChanges(clusterId: bigint, usedMs: number, endMs: number): KvChange[] {
  return [
    windowEndChange(clusterId, endMs),
    { key: keyPath.timestampUsed(clusterId), value: u64Bytes(BigInt(usedMs)) },
    { key: keyPath.timestampUsedOf(clusterId), value: u64Bytes(BigInt(endMs)) },
  ];
}

/** Returns the wall-clock milliseconds until which timestamps are ahead on purpose; 0 if never. */
export function loadAheadUntil(kv: Kv, clusterId: bigint): number {
  return Number(loadU64(kv, keyPath.timestampAheadUntil(clusterId)) ?? 0n);
}

export function saveAheadUntil(kv: Kv, clusterId: bigint, untilMs: number): Promise<void> {
  const value = u64Bytes(BigInt(Math.ceil(untilMs)));
  return kv.save([{ key: keyPath.timestampAheadUntil(clusterId), value }]);
}

/**
 * Returns the last id that may have been given; 0 if none. Err KV:Engine:Codec thrown for 2^53 and
 * above, which no Number holds exactly.
 */
export function loadAllocId(kv: Kv, clusterId: bigint): number {
  const key = keyPath.allocId(clusterId);
  const end = loadU64(kv, key) ?? 0n;
  if (end <= Number.MAX_SAFE_INTEGER) return Number(end);
  const text = `PD's data is damaged: ${key} is ${end}, but ids are below 2^53`;
  throw new TikvError("KV:Engine:Codec", text);
}

export function saveAllocId(kv: Kv, clusterId: bigint, end: number): Promise<void> {
  return kv.save([{ key: keyPath.allocId(clusterId), value: u64Bytes(BigInt(end)) }]);
}
