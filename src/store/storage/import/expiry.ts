/**
 * Records of values that expire can come in ready-made, past the commands of transactions. They need the same
 * capability, whose first use raises the format of the directory.
 */
import { ok } from "../../../base/index.js";
import type { RegionRouter } from "../../raftstore/index.js";
import { busyFailure, keyFailure } from "../errors.js";
import type { Reply } from "../request.js";

export async function acquireExpiry({ capabilities }: RegionRouter): Promise<Reply<void>> {
  const heldBack = await capabilities?.acquire("txn-expiry");
  if (heldBack === undefined) return ok(undefined);
  return heldBack.isPassing ? busyFailure(heldBack.message) : keyFailure(heldBack.message);
}
