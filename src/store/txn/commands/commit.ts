/** The second phase: locks become commit records. Source: tikv src/storage/txn/commands/commit.rs. */
import { err, ok } from "../../../base/index.js";
import { belowSafePoint, MvccTxn, type ReleasedLock } from "../../mvcc/index.js";
import { commitKey } from "../actions/commit.js";
import type { Effects, TxnCommand, WriteResult } from "../command.js";
import type { CommitResult } from "../requests.js";
import { withReader } from "./with_reader.js";

export const commitCommand: TxnCommand<"commit"> = {
  kind: "commit",
  tag: "commit",
  latchKeys: ({ request }) => request.keys,
  processWrite({ request: { keys, startTs, commitTs } }, context) {
    if (commitTs <= startTs) return err({ kind: "invalidTxnTso", startTs, commitTs });
    return withReader(context, (reader) => {
      const txn = new MvccTxn(startTs);
      const released: ReleasedLock[] = [];
      for (const key of keys) {
        const result = commitKey(txn, reader, key, commitTs);
        if (!result.ok) {
          // Clients take a missing lock for a rollback and write again, but GC may have removed the commit.
          const isMissing = result.error.kind === "txnLockNotFound";
          const tooEarly = isMissing && belowSafePoint(context.snapshot, startTs);
          return tooEarly ? err(tooEarly) : result;
        }
        if (result.value !== undefined) released.push(result.value);
      }
      return ok(committed(startTs, commitTs, { modifies: txn.modifies, released }));
    });
  },
};

export function committed(
  startTs: bigint,
  commitTs: bigint,
  { modifies, records, released }: Effects,
): WriteResult<CommitResult> {
  return {
    type: "write",
    modifies,
    records,
    response: { commitTs },
    guards: [],
    released,
    policy: "onApplied",
    knownStatus: [{ startTs, commitTs }],
    frees: true,
  };
}
