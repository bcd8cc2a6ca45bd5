/** The highest generation that each store has reported; region/marks.ts explains it. */
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { loadU64, u64Bytes } from "./value.js";

/** Returns the generations by store id. Err KV:Engine:Codec thrown for damaged records. */
export function loadGenerations(kv: Kv, clusterId: bigint): Map<number, number> {
  const prefix = keyPath.generationPrefix(clusterId);
  const generations = new Map<number, number>();
  kv.loadPrefix(prefix, (key) => {
    generations.set(Number(key.slice(prefix.length)), Number(loadU64(kv, key)));
  });
  return generations;
}

/** Returns the change that writes a store's generation, or removes it. */
export function generationChange(clusterId: bigint, storeId: number, generation: number | undefined): KvChange {
  const value = generation === undefined ? undefined : u64Bytes(BigInt(generation));
  return { key: `${keyPath.generationPrefix(clusterId)}${storeId}`, value };
}
