/** Finds the locks that keep a request from its keys. */

import { ok } from "../../../base/index.js";
import { keyToRaw, parseLock } from "../../../format/codec/index.js";
import type { LockInfo, TxnError } from "../../txn/index.js";
import { isFinishing } from "../lock/commit_waits.js";
import { placeFailure } from "../region/key_check.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { Reply } from "../request.js";
import { openOnLeader } from "../txn/deps.js";
import type { MemoryLockKeeper } from "../txn/lock_keeper.js";
import type { GetResult, TxnContext, TxnPair, TxnReply } from "../txn/types.js";

/** Returns the lock of a finishing commit, if one has stopped a read. */
export function finishingIn(reply: TxnReply<GetResult | readonly TxnPair[]>): LockInfo | undefined {
  const lockOf = (error: TxnError): LockInfo | undefined =>
    error.kind === "keyIsLocked" && isFinishing(error.lock) ? error.lock : undefined;
  if (!reply.ok) return reply.error.type === "txn" ? lockOf(reply.error.error) : undefined;
  if ("length" in reply.value)
    for (const pair of reply.value) if ("error" in pair) return lockOf(pair.error);
  return undefined;
}

/** Returns a lock of any kind on one of the keys, whose latches must be held. */
export async function firstLock(
  kv: KvEngine,
  memoryLocks: MemoryLockKeeper,
  ctx: TxnContext,
  keys: readonly Uint8Array[],
): Promise<Reply<LockInfo | undefined>> {
  const opened = await openOnLeader(kv, ctx);
  if (!opened.ok) return opened;
  const { peer, snapshot, span } = opened.value;
  const inMemory = memoryLocks.viewOf(opened.value);
  return kv.waits.read(snapshot, kv.waits.deadlineOf(ctx), (): Reply<LockInfo | undefined> => {
    const refused = placeFailure(kv, keys, peer, span);
    if (refused !== undefined) return refused;
    const stored = snapshot.multiGet("lock", keys);
    for (const [i, key] of keys.entries()) {
      const record = stored[i];
      const lock = inMemory?.get(key) ?? (record && parseLock(record));
      if (lock !== undefined) return ok({ key: keyToRaw(key), lock });
    }
    return ok(undefined);
  });
}
