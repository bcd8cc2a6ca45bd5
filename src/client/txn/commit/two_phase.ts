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
  // An earlier blind write of this client may still be in flight. If it arrived after this commit, it would overwrite
  // it.
  if (!context.undetermined.isEmpty) await context.undetermined.fence(lockedKeysOf(input), "blind", op);
  const sending = prewriteByStore(input, context, op);
  const sent = sending === undefined ? [] : await sending;
  const [first] = sent;
  if (first?.isOnePc && first.outcome.kind === "written") return first.outcome.commitTs;
  try {
    return await commitByRegion(input, sent, context, resolver, op);
  } catch (error) {
    // Possibly only the caller's timeout has expired. Without cleanup, the locks would block others until their TTL
    // ends.
    if (error instanceof CommitUndeterminedError)
      await context.background.run("end a commit", () => decide(input, context));
    throw error;
  }
}

/** Continues the commit by Region, for whatever the direct calls `sent` have not done. */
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
    // If the requests without a response did arrive, all keys are locked, and that alone commits the transaction. A
    // rollback now could remove locks of a transaction that a reader has already found to be committed.
    if (progress.mayBeCommitted) {
      // The outcome can be checked only if the stores respond, and if GC has not removed the records that show it.
      const canAsk = progress.isRepeatRefused && !(error instanceof GcTooEarlyError);
      if (!canAsk) {
        context.undetermined.add(input.startTs, lockedKeysOf(input), false);
        throw new CommitUndeterminedError(input.startTs, error);
      }
      const commitTs = await settle(input, context, op);
      if (commitTs !== undefined) return commitTs;
    }
    // A client that meets one of our locks checks the primary, and waits as long as the primary has neither a lock nor
    // a record. So the primary is rolled back even if it was never locked.
    const needsRollback = ({ key }: CommitMutation): boolean => key === input.primary || progress.mayBeLocked(key);
    if (progress.mayHaveLocks) await undo(input, input.mutations.filter(needsRollback), context);
    throw error;
  }
  if (!input.mutations.some(leavesLock)) return undefined;
  if (progress.mode === "onePc") return progress.commitTs;
  const committer = new Committer(input, context);
  if (progress.mode === "async") {
    await committer.commitRest(progress.commitTs);
    return progress.commitTs;
  }
  // A two-phase prewrite also succeeds on keys that an earlier request without a response has already committed.
  const earlierTs = progress.hasLostCommitRequest ? await settle(input, context, op) : undefined;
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
 * Returns commit_ts if prewrites without a response have committed the transaction. Otherwise it makes sure that they
 * never will. Throws CommitUndetermined.
 */
async function settle(input: CommitInput, context: TxnClientContext, op: Backoffer): Promise<bigint | undefined> {
  const keys = lockedKeysOf(input);
  const outcome = await fenceOwn(input.startTs, keys, context, op).catch((error: unknown) => {
    context.undetermined.add(input.startTs, keys, false);
    throw error;
  });
  if (outcome.kind !== "committed") return undefined;
  await new Committer(input, context).commitRest(outcome.commitTs);
  return outcome.commitTs;
}

/** Commits or rolls back a transaction whose outcome is unknown, as another client would after its locks expired. */
async function decide(input: CommitInput, context: TxnClientContext): Promise<void> {
  const [keys, op] = [lockedKeysOf(input), context.backgroundOp()];
  let outcome = await fenceOwn(input.startTs, keys, context, op);
  if (outcome.kind === "prewritten") {
    // All keys are locked for two phases, and the Commit of the primary may be in flight. Only the primary can settle
    // that race, so it is rolled back alone. If the Commit has won, the store refuses the rollback, and the fence
    // returns commit_ts.
    const primary = input.mutations.filter(({ key }) => key === input.primary);
    await rollBack(input, primary, context).catch(rethrowAssertion);
    outcome = await fenceOwn(input.startTs, keys, context, op);
  }
  if (outcome.kind === "rolledBack") await rollBack(input, input.mutations.filter(leavesLock), context);
  else if (outcome.kind === "committed") await new Committer(input, context).commitRest(outcome.commitTs);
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
