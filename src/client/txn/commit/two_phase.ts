/**
 * One commit from start to end: prewrite, decide, then commit or undo. The rules are in plan.ts,
 * the requests in prewrite.ts and second_phase.ts. Source: Percolator §2.2.
 */

import { rethrowAssertion } from "../../../base/index.js";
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
import { type CommitInput, type DirectPrewrite, MUTATION_LIMIT, PrewritePhase } from "./prewrite.js";
import { Committer } from "./second_phase.js";

/**
 * Commits a transaction; returns commit_ts, undefined if its keys were only checked. Throws
 * CommitUndetermined when the outcome is unknown; after any other error the transaction is not
 * committed and its prewritten locks are being removed. The caller releases the pessimistic ones.
 */
export async function commitTwoPhase(
  input: CommitInput,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<bigint | undefined> {
  // An earlier blind write of this client may still be on its way. It would pass over this commit, and undo it.
  if (!context.undetermined.isEmpty) await context.undetermined.fence(lockedKeysOf(input), "blind", op);
  const sending = prewriteByStore(input, context, op);
  const sent = sending === undefined ? [] : await sending;
  const [first] = sent;
  if (first?.isOnePc && first.outcome.kind === "written") return first.outcome.commitTs;
  try {
    return await commitByRegion(input, sent, context, resolver, op);
  } catch (error) {
    // The caller's time may be all that has run out. Left alone, the locks would keep others waiting for their TTL.
    if (error instanceof CommitUndeterminedError)
      await context.background.run("end a commit", () => decide(input, context));
    throw error;
  }
}

/** Does what the direct calls `sent` have left. */
async function commitByRegion(
  input: CommitInput,
  sent: readonly DirectPrewrite[],
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<bigint | undefined> {
  const prewriter = new PrewritePhase(input, context, resolver);
  const { progress } = prewriter;
  try {
    await prewriter.run(sent, op);
  } catch (error) {
    // If the requests without an answer have arrived, all keys are locked, and that alone commits. A rollback now
    // could remove some locks of a transaction that a reader has already found committed.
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
    // Whoever meets one of our locks asks at the primary, and waits for as long as that has neither a lock nor a
    // record. So the primary is rolled back even if it was never locked.
    const isDue = ({ key }: CommitMutation): boolean => key === input.primary || progress.mayBeLocked(key);
    if (progress.mayHaveLocks) await undo(input, input.mutations.filter(isDue), context);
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
async function settle(input: CommitInput, context: TxnClientContext, op: Backoffer): Promise<bigint | undefined> {
  const keys = lockedKeysOf(input);
  const fate = await fenceOwn(input.startTs, keys, context, op).catch((error: unknown) => {
    context.undetermined.add(input.startTs, keys, false);
    throw error;
  });
  if (fate.kind !== "committed") return undefined;
  await new Committer(input, context).commitRest(fate.commitTs);
  return fate.commitTs;
}

/** Ends a transaction whose outcome is unknown, one way or the other, as a client would that met its expired locks. */
async function decide(input: CommitInput, context: TxnClientContext): Promise<void> {
  const [keys, op] = [lockedKeysOf(input), context.backgroundOp()];
  let fate = await fenceOwn(input.startTs, keys, context, op);
  if (fate.kind === "prewritten") {
    // All keys are locked for two phases, and the commit of the primary may be on its way. Only the primary can settle
    // that race, so it is rolled back alone. If the commit has won, the store refuses, and the fence tells commit_ts.
    const primary = input.mutations.filter(({ key }) => key === input.primary);
    await rollBack(input, primary, context).catch(rethrowAssertion);
    fate = await fenceOwn(input.startTs, keys, context, op);
  }
  if (fate.kind === "rolledBack") await rollBack(input, input.mutations.filter(leavesLock), context);
  else if (fate.kind === "committed") await new Committer(input, context).commitRest(fate.commitTs);
}

/** Rolls keys back; continues in the background if that takes longer than UNDO_WAIT_MS. */
async function undo(
  input: CommitInput,
  mutations: readonly CommitMutation[],
  context: TxnClientContext,
): Promise<void> {
  const locks = mutations.filter(leavesLock);
  if (locks.length === 0) return;
  await context.background.runAwhile("roll back", UNDO_WAIT_MS, () => rollBack(input, locks, context));
}

async function rollBack(
  { startTs }: CommitInput,
  locks: readonly CommitMutation[],
  context: TxnClientContext,
): Promise<void> {
  const { locator, mode, sender } = context.parts;
  const { concurrencyMax } = context.options;
  const deps = { locator, op: context.backgroundOp(), concurrencyMax };
  await sendChunks<CommitMutation>(locks, MUTATION_LIMIT, deps, async (region, part, op) => {
    const body = { startVersion: fromBigInt(startTs), keys: part.map(({ key }) => key) };
    const response = await sender.send(region, "BatchRollback", body, op, freshAttempts());
    if (response === RELOAD) return RELOAD;
    if (response.error !== null) throw errorOf(response.error, startTs, mode);
    return response;
  });
}
