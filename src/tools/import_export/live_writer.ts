/** Writes the transactional pairs of a file into a cluster whose programs may hold locks and run queues. */
import type { Client } from "../../client/index.js";
import type { BulkWrites } from "../../client/internal.js";
import type { DataPair } from "./format/index.js";
import { txnWriter, type Writer } from "./sides.js";

/**
 * As txnWriter, but jobs come as waiting ones. Their queues must be paused (queue_pauses.ts). It leaves out the keys of
 * locks, and calls `onLock` for each: an old lease would give a lock a second holder, and take its token back. It
 * throws for a plain value at the key of a stored definition.
 */
export function liveTxnWriter(client: Client, bulk: BulkWrites, onLock: () => void): Writer {
  const internal = import("../../client/internal.js");
  const pairWriter = txnWriter(client, bulk, async (txn, pairs) => {
    const { checkKeepsDefinitions, collectionsOf, withoutTakenKeys, withTimers } = await internal;
    await checkKeepsDefinitions(collectionsOf(client), pairs);
    return withoutTakenKeys(txn, withTimers(pairs));
  });
  const write = async (given: readonly DataPair[]): Promise<void> => {
    const { carried, isLockKey } = await internal;
    const pairs: DataPair[] = [];
    for (const pair of given) {
      const job = carried(pair.key, pair.value);
      if (isLockKey(pair.key)) onLock();
      else if (job === undefined) pairs.push(pair);
      else if (job !== "lease") pairs.push({ ...pair, key: job.key, value: job.value });
    }
    await pairWriter.write(pairs);
  };
  return {
    most: pairWriter.most,
    get expired() {
      return pairWriter.expired;
    },
    write,
  };
}
