/** The outcome of commands that need no special one. */
import { ok } from "../../../base/index.js";
import type { MvccTxn, ReleasedLock } from "../../mvcc/index.js";
import type { WriteResult } from "../command.js";

/** Returns a success without guards that is answered when applied and may run on a full disk. */
export function written<R>(
  txn: Pick<MvccTxn, "modifies">,
  response: R,
  released: readonly (ReleasedLock | undefined)[] = [],
  knownStatus: WriteResult<R>["knownStatus"] = [],
): { readonly ok: true; readonly value: WriteResult<R> } {
  return ok({
    type: "write",
    modifies: txn.modifies,
    response,
    guards: [],
    released: released.filter((lock) => lock !== undefined),
    policy: "onApplied",
    knownStatus,
    frees: true,
  });
}
