/**
 * One commit from start to end: by direct calls if they succeed, otherwise in two phases by Region. The rules are in
 * plan.ts, the requests in by_store.ts, prewrite.ts and second_phase.ts. Source: Percolator §2.2.
 */

import { rethrowAssertion } from "../../../base/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import { LOCK_TTL_MS, UNDO_WAIT_MS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { CommitUndeterminedError } from "../errors.js";
import { errorOf } from "../key_error.js";
import { fenceOwn } from "../lock/fence.js";
import type { LockResolver } from "../lock/resolver.js";
import { prewriteByStore } from "./by_store.js";
import { Heartbeat } from "./heartbeat.js";
import { type CommitMutation, leavesLock, lockedKeysOf, mayCommit, minCommitTsOf } from "./plan.js";
import { type CommitInput, type DirectPrewrite, PrewritePhase } from "./prewrite.js";
import { Committer, commitRest } from "./second_phase.js";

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
  const heartbeat = new Heartbeat(context, input.startTs, input.elapsedMs);
  heartbeat.start(input.primary, LOCK_TTL_MS / 2);
  try {
    return await commit(input, context, resolver, op);
  } finally {
    heartbeat.stop();
  }
}

/** Runs `send` within the client's limits on the calls and bytes in flight. */
export function inWindows<T>(
  { sizeBytes }: CommitInput,
  holdsLocks: boolean,
  { largeWrites, largeWritesOfHolders, window }: TxnClientContext,
  op: Backoffer,
  send: () => Promise<T>,
): Promise<T> {
  // The calls in the other windows may be waiting for this transaction's locks.
  if (holdsLocks) return largeWritesOfHolders.run(op, sizeBytes, send);
  return largeWrites.run(op, sizeBytes, () => window.run(op, send));
}

async function commit(
  input: CommitInput,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<bigint | undefined> {
  // An earlier blind write of this client may still be in flight. If it arrived after this commit, it would overwrite
  // it.
  if (!context.undetermined.isEmpty) await context.undetermined.fence(lockedKeysOf(input.mutations), "blind", op);
  const sent = await prewriteByStore(input, context, op);
  const [first] = sent;
  if (first?.isOnePc && first.outcome.kind === "written") return first.outcome.commitTs;
  if (first !== undefined && sent.every(({ outcome }) => outcome.kind === "written"))
    return commitRest(input, minCommitTsOf(sent.map(({ outcome }) => outcome)), context);
  try {
    return await commitByRegion(input, sent, context, resolver, op);
  } catch (error) {
    if (error instanceof CommitUndeterminedError) await endLater(input, sent.length > 0, context);
    throw error;
  }
}

/**
 * Call it when the outcome of a commit is unknown. Possibly only the caller's timeout has expired, and without cleanup,
 * the locks would block others until their TTL ends.
 */
export function endLater(input: CommitInput, hasSentDirect: boolean, context: TxnClientContext): Promise<void> {
  // An add ignores newer versions, as a blind write does.
  const isBlind = input.mutations.some(({ additions }) => additions !== undefined);
  if (hasSentDirect) context.undetermined.add(input.startTs, lockedKeysOf(input.mutations), isBlind);
  return context.background.run("end a commit", () => decide(input, context));
}

/**
 * Commits in two phases, and keeps the locks that the direct calls `sent` have written.
 *
 * A direct call without a response may commit the transaction at any time, in one phase or by completing its async
 * locks. That ends as soon as one of its keys has a rollback record, or a lock for two phases: a store that finds such
 * a lock locks the call's other keys for two phases too, and a resolver that finds one leaves the decision to the
 * primary. But a Prewrite also succeeds on a key that is committed or has an async lock, and it changes neither. So
 * only the fence shows which has come first, and it must precede the check of reads, the Commit and any rollback.
 */
async function commitByRegion(
  input: CommitInput,
  sent: readonly DirectPrewrite[],
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<bigint | undefined> {
  const outcomes = sent.map(({ outcome }) => outcome);
  const prewriter = new PrewritePhase(input, context, resolver);
  const settle = () => fenceOwn(input.startTs, lockedKeysOf(input.mutations), context, op);
  try {
    await prewriter.run(sent, op);
  } catch (error) {
    rethrowAssertion(error);
    // A refused Prewrite says nothing about a direct call, which may still arrive after the conflict is gone.
    const fate = mayCommit(outcomes) ? await settle() : undefined;
    if (fate?.kind === "committed") return commitRest(input, fate.commitTs, context);
    // A client that meets one of our locks checks the primary, and waits as long as the primary has neither a lock nor
    // a record. So the primary is rolled back even if it was never locked.
    const { mayBeLocked } = prewriter;
    const needsRollback = (it: CommitMutation): boolean => it.key === input.primary || mayBeLocked.has(it);
    if (mayBeLocked.size > 0) await undo(input, input.mutations.filter(needsRollback), context);
    throw error;
  }
  if (!input.mutations.some(leavesLock)) return undefined;
  const fate = outcomes.some(({ kind }) => kind === "unknown") ? await settle() : undefined;
  if (fate?.kind === "committed") return commitRest(input, fate.commitTs, context);
  const minCommitTs = fate?.kind === "prewritten" ? fate.minCommitTs : minCommitTsOf(outcomes);
  try {
    return await new Committer(input, context, prewriter, minCommitTs).run(op);
  } catch (error) {
    if (!(error instanceof CommitUndeterminedError)) await undo(input, input.mutations, context);
    throw error;
  }
}

/** Commits or rolls back a transaction whose outcome is unknown, as another client would after its locks expired. */
async function decide(input: CommitInput, context: TxnClientContext): Promise<void> {
  const [keys, op] = [lockedKeysOf(input.mutations), context.backgroundOp()];
  let outcome = await fenceOwn(input.startTs, keys, context, op);
  if (outcome.kind === "prewritten") {
    // All keys are locked for two phases, and the Commit of the primary may be in flight. Only the primary can settle
    // that race, so it is rolled back alone. If the Commit has won, the store refuses the rollback, and the fence
    // returns commit_ts.
    await rollBack(input, [input.primary], context).catch(rethrowAssertion);
    outcome = await fenceOwn(input.startTs, keys, context, op);
  }
  if (outcome.kind === "rolledBack") await rollBack(input, keys, context);
  else if (outcome.kind === "committed") await commitRest(input, outcome.commitTs, context);
}

/** Rolls keys back; continues in the background if that takes longer than UNDO_WAIT_MS. */
export async function undo(
  input: CommitInput,
  mutations: readonly CommitMutation[],
  context: TxnClientContext,
): Promise<void> {
  const locks = lockedKeysOf(mutations);
  if (locks.length === 0) return;
  await context.background.runAwhile("roll back", UNDO_WAIT_MS, () => rollBack(input, locks, context));
}

async function rollBack(
  { startTs }: CommitInput,
  locks: readonly Uint8Array[],
  context: TxnClientContext,
): Promise<void> {
  const { mode, sender } = context.parts;
  await context.sendKeys(locks, context.backgroundOp(), async (region, keys, op) => {
    const body = { startVersion: fromBigInt(startTs), keys };
    const response = await sender.send(region, "BatchRollback", body, op, freshAttempts());
    if (response !== RELOAD && response.error !== null) throw errorOf(response.error, startTs, mode);
    return response;
  });
}
