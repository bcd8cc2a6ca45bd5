/**
 * Flush: writes a part of a pipelined transaction. Its locks are those of a prewrite in two phases,
 * with the generation of the flush; the transaction is committed at its primary, and the other locks
 * are resolved region by region. Source: tikv src/storage/txn/commands/flush.rs.
 */
import { err, ok, type Result, U64_MAX } from "../../../base/index.js";
import type { MvccReader } from "../../mvcc/index.js";
import { committedBefore } from "../actions/committed_record.js";
import { prewriteKey } from "../actions/prewrite.js";
import type { PrewriteProps } from "../actions/prewrite_state.js";
import { PrewriteTxn } from "../actions/prewrite_txn.js";
import type { ProcessContext, TxnCommand, WriteResult } from "../command.js";
import type { LockInfo, TxnError } from "../errors.js";
import type { FlushRequest, FlushResult } from "../requests.js";
import { written } from "./outcome.js";
import { withReader } from "./with_reader.js";

const NO_GENERATION = "generation should be greater than 0 for Flush requests";

export const flushCommand: TxnCommand<"flush"> = {
  kind: "flush",
  tag: "flush",
  latchKeys: ({ request }) => request.mutations.map(({ key }) => key),
  processWrite({ request }, context) {
    if (request.generation === 0n) return err({ kind: "invalidRequest", message: NO_GENERATION });
    return withReader(context, (reader) => flush(request, context, reader));
  },
};

/**
 * Keys that others have locked do not stop the rest: the client repeats the request, and what is
 * written already is passed over by its generation.
 */
function flush(
  request: FlushRequest,
  { concurrencyManager }: ProcessContext,
  reader: MvccReader,
): Result<WriteResult<FlushResult>, TxnError> {
  const { mutations, startTs } = request;
  const props = propsOf(request);
  const txn = new PrewriteTxn(startTs, concurrencyManager);
  const locks: LockInfo[] = [];
  let assertionFailed: TxnError | undefined;
  for (const mutation of mutations) {
    const result = prewriteKey(txn, reader, props, mutation, undefined);
    // A late or repeated request must not bring back what a later one has replaced.
    if (result.ok || result.error.kind === "generationOutOfOrder") continue;
    const { error } = result;
    if (committedBefore(reader, mutation.key, startTs, error) !== undefined) {
      txn.clear();
      return outcome(txn, []);
    }
    if (error.kind === "keyIsLocked") locks.push(error.lock);
    else if (error.kind === "assertionFailed") assertionFailed ??= error;
    else return err(error);
  }
  return assertionFailed === undefined ? outcome(txn, locks) : err(assertionFailed);
}

function outcome(txn: PrewriteTxn, locks: readonly LockInfo[]): Result<WriteResult<FlushResult>, TxnError> {
  return ok({ ...written(txn.mvcc, { locks }).value, frees: false });
}

function propsOf(request: FlushRequest): PrewriteProps {
  return {
    startTs: request.startTs,
    forUpdateTs: 0n,
    commitKind: "twoPc",
    primary: request.primary,
    // Not known yet. The greatest size makes clients resolve the locks of a region together.
    txnSize: U64_MAX,
    lockTtlMs: request.lockTtlMs,
    // Not 0n, so that readers may push it.
    minCommitTs: request.startTs + 1n,
    maxCommitTs: 0n,
    skipConstraintCheck: false,
    isRetryRequest: request.isRetryRequest,
    assertionLevel: request.assertionLevel,
    txnSource: request.txnSource,
    generation: request.generation,
  };
}
