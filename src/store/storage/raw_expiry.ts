/** In API V1, raw writes reach the column families of transactions: a raw copy of a cluster brings its records. */
import { API_VERSION, type ApiVersion, isExpiringRecord } from "../../format/codec/index.js";
import type { RegionRouter } from "../raftstore/index.js";
import { acquireExpiry } from "./import/expiry.js";
import type { RawPair } from "./raw/types.js";
import type { Reply } from "./request.js";
import type { RawStorage } from "./types.js";

/** Holds back the record of a value that expires until the store may keep one. */
export function guardingExpiry(raw: RawStorage, version: ApiVersion, router: RegionRouter): RawStorage {
  if (version !== API_VERSION.V1) return raw;
  const guarded = <T>(
    cf: string,
    pairs: readonly Pick<RawPair, "key" | "value">[],
    write: () => Promise<Reply<T>>,
  ): Promise<Reply<T>> => {
    const expires = pairs.some(({ key, value }) => isExpiringRecord(cf, key, value));
    if (!expires || router.capabilities?.allows("txn-expiry") !== false) return write();
    return acquireExpiry(router).then((acquired) => (acquired.ok ? write() : acquired));
  };
  return {
    ...raw,
    put: (ctx, cf, pair, forCas) => guarded(cf, [pair], () => raw.put(ctx, cf, pair, forCas)),
    batchPut: (ctx, cf, pairs, forCas) => guarded(cf, pairs, () => raw.batchPut(ctx, cf, pairs, forCas)),
    compareAndSwap: (ctx, cf, key, previous, value, ...rest) =>
      guarded(cf, [{ key, value }], () => raw.compareAndSwap(ctx, cf, key, previous, value, ...rest)),
  };
}
