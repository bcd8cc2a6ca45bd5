/** Removes pessimistic locks, of this client's transactions or of others. */
import { fromBigInt } from "../../../format/pb/index.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { errorOf } from "../key_error.js";

/**
 * Removes the locks of transaction `startTs` on `keys` whose for_update_ts is at most
 * `forUpdateTs`.
 */
export function rollbackPessimistic(
  context: TxnClientContext,
  keys: readonly Uint8Array[],
  startTs: bigint,
  forUpdateTs: bigint,
  op: Backoffer,
): Promise<void> {
  const { mode, sender } = context.parts;
  const versions = { startVersion: fromBigInt(startTs), forUpdateTs: fromBigInt(forUpdateTs) };
  return context.sendKeys(keys, op, async (region, part, partOp) => {
    const body = { ...versions, keys: part };
    const response = await sender.send(region, "PessimisticRollback", body, partOp);
    if (response === RELOAD) return RELOAD;
    const [error] = response.errors;
    if (error !== undefined) throw errorOf(error, startTs, mode);
    return response;
  });
}
