/**
 * One commit from start to end: prewrite, decide, then commit or undo. The rules are in plan.ts,
 * the requests in prewrite.ts and second_phase.ts. Source: Percolator §2.2.
 */

import { fromBigInt } from "../../../format/pb/index.js";
import { UNDO_WAIT_MS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import { sendChunks } from "../../region/chunks.js";
import { RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { CommitUndeterminedError, GcTooEarlyError } from "../errors.js";
import { errorOf } from "../key_error.js";
import { fenceOwn } from "../lock/fence.js";
import type { LockResolver } from "../lock/resolver.js";
import { prewriteByStore } from "./by_store.js";
import { type CommitMutation, leavesLock } from "./plan.js";
import {
  type CommitInput,
  type DirectPrewrite,
  MUTATION_LIMIT,
  PrewritePhase,
} from "./prewrite.js";
import { Committer } from "./second_phase.js";

/**
 * Commits a transaction; returns commit_ts, undefined if its keys were only checked. Throws
 * CommitUndetermined when the outcome is unknown; after any other error the transaction is not
 * committed and its locks are being removed.
 */
export async function commitTwoPhase(
  input: CommitInput,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<bigint | undefined> {
  const fencing = context.undetermined.isEmpty
    ? undefined
    : context.undetermined.fence(lockedKeysOf(input), "blind", op);
  let sent: readonly DirectPrewrite[] = [];
  try {
    if (fencing !== undefined) await fencing;
    const sending = prewriteByStore(input, context, op);
    if (sending !== undefined) sent = await sending;
  } catch (error) {
    if (input.isPessimistic) await undo(input, input.mutations, context);
    throw error;
  }
  const [first] = sent;
  if (first?.commitTs && sent.length === 1) input.onEndedBy?.(first.storeId);
  if (first?.commitTs && first.isOnePc) return first.commitTs;
  const prewriter = new PrewritePhase(input, context, resolver);
  const { progress } = prewriter;
  try {
    await prewriter.run(sent, op);
  } catch (error) {
    if (progress.mayBeCommitted) {
      // Only stores that answer can be asked, and GC may have removed what they would answer from.
      const canAsk = progress.isRepeatRefused && !(error instanceof GcTooEarlyError);
      if (!canAsk) {
        context.undetermined.add(input.startTs, lockedKeysOf(input), false);
        throw new CommitUndeterminedError(input.startTs, error);
      }
      const commitTs = await settle(input, context, op);
      if (commitTs !== undefined) return commitTs;
    }
    // Pessimistic locks exist even for keys that were never prewritten.
    const isLocked = ({ key }: CommitMutation): boolean =>
      input.isPessimistic || progress.mayBeLocked(key);
    await undo(input, input.mutations.filter(isLocked), context);
    throw error;
  }
  if (!input.mutations.some(leavesLock)) return undefined;
  if (progress.mode === "onePc") return progress.commitTs;
  const committer = new Committer(input, context);
  if (progress.mode === "async") {
    await committer.commitRest(progress.commitTs);
    return progress.commitTs;
  }
  // A prewrite for two phases succeeds also on keys that an unanswered one has committed.
  const earlierTs = progress.isRisky ? await settle(input, context, op) : undefined;
  if (earlierTs !== undefined) return earlierTs;
  try {
    const commitTs = await committer.commitPrimary(prewriter, op);
    await committer.commitRest(commitTs);
    return commitTs;
  } catch (error) {
    if (!(error instanceof CommitUndeterminedError)) await undo(input, input.mutations, context);
    throw error;
  }
}

function lockedKeysOf({ mutations }: CommitInput): Uint8Array[] {
  return mutations.filter(leavesLock).map(({ key }) => key);
}

/**
 * Returns commit_ts if prewrites without an answer have committed the transaction. Otherwise it makes sure
 * that they never will. Throws CommitUndetermined.
 */
async function settle(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<bigint | undefined> {
  const keys = lockedKeysOf(input);
  let commitTs: bigint | undefined;
  try {
    commitTs = await fenceOwn(input.startTs, keys, context, op);
  } catch (error) {
    context.undetermined.add(input.startTs, keys, false);
    throw error;
  }
  if (commitTs === undefined || commitTs === 0n) return undefined;
  await new Committer(input, context).commitRest(commitTs);
  return commitTs;
}

/** Rolls keys back; continues in the background if that takes longer than UNDO_WAIT_MS. */
async function undo(
  input: CommitInput,
  mutations: readonly CommitMutation[],
  context: TxnClientContext,
): Promise<void> {
  const locks = mutations.filter(leavesLock);
  if (locks.length === 0) return;
  await context.background.runAwhile("roll back", UNDO_WAIT_MS, async () => {
    const { locator, mode, sender } = context.parts;
    const deps = {
      locator,
      op: context.backgroundOp(),
      concurrencyMax: context.options.concurrencyMax,
    };
    await sendChunks<CommitMutation>(locks, MUTATION_LIMIT, deps, async (region, part, op) => {
      const keys = part.map(({ key }) => key);
      const body = { startVersion: fromBigInt(input.startTs), keys };
      const response = await sender.send(region, "BatchRollback", body, op, freshAttempts());
      if (response === RELOAD) return RELOAD;
      if (response.error !== null) throw errorOf(response.error, input.startTs, mode);
      return response;
    });
  });
}
