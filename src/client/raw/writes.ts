/** Writes of many raw pairs and deletions; keys are in request form. */
import { BATCH_KEYS_BYTES_MAX, BATCH_KEYS_MAX, BATCH_PUT_BYTES_MAX } from "../options/client.js";
import type { WirePair } from "../pairs/arguments.js";
import type { ChunkLimit, Keyed } from "../region/chunks.js";
import type { OperationOptions, PutOptions } from "../types.js";
import { type RawRequests, rawTtl } from "./requests.js";

export const KEY_LIMIT: ChunkLimit<Keyed> = {
  itemsMax: BATCH_KEYS_MAX,
  bytesMax: BATCH_KEYS_BYTES_MAX,
  sizeOf: ({ key }) => key.length,
};
const PAIR_LIMIT: ChunkLimit<WirePair> = {
  itemsMax: Number.POSITIVE_INFINITY,
  bytesMax: BATCH_PUT_BYTES_MAX,
  sizeOf: ({ key, value }) => key.length + value.length,
};

/** Writes pairs with distinct keys. Pairs without their own TTL get the TTL in `options`. */
export function putAll(requests: RawRequests, pairs: readonly WirePair[], options: PutOptions): Promise<void> {
  const { cf } = requests.options;
  const ttlOf = ({ ttl }: WirePair): number => rawTtl(ttl ?? options.ttlSeconds);
  return requests.chunks("RawBatchPut", pairs, PAIR_LIMIT, options, async (region, items, op) => {
    const ttls = items.some((pair) => ttlOf(pair) > 0) ? items.map(ttlOf) : [];
    const body = { pairs: items.map(({ key, value }) => ({ key, value })), cf, ttls };
    return requests.parts.sender.send(region, "RawBatchPut", body, op);
  });
}

/** Deletes keys. */
export function deleteAll(requests: RawRequests, keys: readonly Keyed[], options: OperationOptions): Promise<void> {
  const { cf } = requests.options;
  return requests.chunks("RawBatchDelete", keys, KEY_LIMIT, options, async (region, items, op) => {
    const body = { keys: items.map(({ key }) => key), cf };
    return requests.parts.sender.send(region, "RawBatchDelete", body, op);
  });
}
