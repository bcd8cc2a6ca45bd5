/** Finds the keys that a transaction has locked in a region, for the interceptor of the access rules. */

import { EMPTY_BYTES, nextKey } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import type { StoreFacts } from "../../../rpc/access/index.js";
import { holdersOf } from "../../mvcc/index.js";
import { newExecDetails, type Storage } from "../../storage/index.js";
import { txnContext } from "./context.js";

/** Locks of one scan. The search ends with the first scan that brings the keys to this number. */
const PAGE_LOCKS = 1024;

export function lockedKeys(storage: Storage): StoreFacts["lockedKeys"] {
  return async (context, startTs, wanted) => {
    const keys: Uint8Array[] = [];
    const routing = txnContext(context);
    let startKey = storage.batch.region(routing.regionId)?.region.startKey ?? EMPTY_BYTES;
    while (keys.length < PAGE_LOCKS) {
      const range = { startKey, endKey: EMPTY_BYTES, maxVersion: startTs, limit: PAGE_LOCKS };
      const page = await storage.txn.scanLock(routing, range, newExecDetails());
      if (!page.ok) break;
      for (const { key, lock } of page.value) {
        if (holdersOf(lock).some((holder) => holder.startTs === startTs) && wanted(key)) keys.push(key);
      }
      const last = page.value[PAGE_LOCKS - 1];
      if (last === undefined) break;
      startKey = keyFromRaw(nextKey(last.key));
    }
    return keys;
  };
}
