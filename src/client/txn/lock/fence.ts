/**
 * Learns from its keys what has become of a transaction that its prewrites alone may commit. The question
 * is also a fence: a store that finds neither a lock nor a commit writes a rollback record, on which a
 * prewrite fails that arrives later.
 */
import { fromBigInt, toBigInt } from "../../../pb/index.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { errorOf } from "../key_error.js";
import { lockView } from "./view.js";

export interface FencedTxn {
  readonly startTs: bigint;
  /** The keys that get a lock, except those that are known to have one of an async commit. */
  readonly keys: readonly Uint8Array[];
  /** The greatest min_commit_ts of those known locks; 0n if there are none. */
  readonly minCommitTs: bigint;
}

/**
 * Returns commit_ts; 0n if the transaction is not committed and never will be; undefined if all keys are
 * locked for a commit in two phases, which the primary decides.
 */
export async function fence(
  { keys, minCommitTs, startTs }: FencedTxn,
  context: TxnClientContext,
  op: Backoffer,
): Promise<bigint | undefined> {
  const { mode, sender } = context.parts;
  let commitTs = minCommitTs;
  let decided: bigint | undefined;
  let isAsync = true;
  await context.sendKeys(keys, op, async (region, part, partOp) => {
    const body = { keys: part, startVersion: fromBigInt(startTs) };
    const response = await sender.send(region, "CheckSecondaryLocks", body, partOp);
    if (response === RELOAD) return RELOAD;
    if (response.error !== null) throw errorOf(response.error, startTs, mode);
    if (response.locks.length < part.length) decided = toBigInt(response.commitTs);
    for (const lock of response.locks.map(lockView)) {
      isAsync &&= lock.isAsync;
      if (lock.minCommitTs > commitTs) commitTs = lock.minCommitTs;
    }
    return response;
  });
  return decided ?? (isAsync ? commitTs : undefined);
}
