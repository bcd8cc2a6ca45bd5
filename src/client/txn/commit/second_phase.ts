/**
 * The second phase: commits the locked keys. The caller waits for the primary; the other keys
 * follow in the background. Source: client-go txnkv/transaction/commit.go.
 */

import { keyInRange } from "../../../base/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { cutChunks } from "../../region/chunks.js";
import { type Attempts, RELOAD } from "../../region/request.js";
import { freshAttempts, KEYS_LIMIT, type TxnClientContext } from "../context.js";
import { CommitUndeterminedError, TxnAbortedError } from "../errors.js";
import { errorOf } from "../key_error.js";
import { commitByStore } from "./by_store.js";
import { leavesLock } from "./plan.js";
import type { CommitInput, PrewritePhase } from "./prewrite.js";

export class Committer {
  readonly #input: CommitInput;
  readonly #context: TxnClientContext;
  readonly #locks: PrewritePhase;
  /** The least commit_ts that all locks allow. */
  readonly #leastTs: bigint;

  /** `minCommitTs` is the greatest min_commit_ts of the transaction's async locks, or 0n. */
  constructor(input: CommitInput, context: TxnClientContext, locks: PrewritePhase, minCommitTs: bigint) {
    const lockedTs = input.lockedTs ?? input.forUpdateTs;
    this.#leastTs = minCommitTs > lockedTs ? minCommitTs : lockedTs + 1n;
    this.#input = input;
    this.#context = context;
    this.#locks = locks;
  }

  /**
   * Commits the primary, and with it the transaction; returns commit_ts. Throws CommitUndetermined when the outcome is
   * unknown; after any other error the transaction is not and never will be committed.
   */
  async run(op: Backoffer): Promise<bigint> {
    const attempts = freshAttempts();
    try {
      return await this.#commit(attempts, op);
    } catch (error) {
      if (attempts.isOpen) throw new CommitUndeterminedError(this.#input.startTs, error);
      throw error;
    }
  }

  async #commit(attempts: Attempts, op: Backoffer): Promise<bigint> {
    const { primary, startTs } = this.#input;
    const { locator, mode, sender } = this.#context.parts;
    let commitTs = await this.#newCommitTs(op);
    let pushedTs = 0n;
    const isLate = (): boolean => this.#locks.needsRenewal && pushedTs !== commitTs;
    for (;;) {
      if (isLate()) {
        await this.#pushMinCommitTs(commitTs, op);
        pushedTs = commitTs;
        // A Commit without a response may have succeeded. Only a retry with the same commit_ts can tell, so keep it.
        if (!attempts.isOpen) commitTs = await this.#newCommitTs(op);
      }
      const region = await locator.locate(primary, op);
      const keys = this.#primaryBatch(region);
      const body = commitBody(this.#input, keys, commitTs, kvrpcpb.CommitRole.Primary);
      const bodyUnlessLate = () => (isLate() ? RELOAD : body);
      const response = await sender.send(region, "Commit", bodyUnlessLate, op, attempts);
      if (response === RELOAD) continue;
      const { error } = response;
      if (error === null) return commitRest(this.#input, commitTs, this.#context, new Set(keys));
      // Two kinds of refusal also settle earlier requests without a response: a lock that is gone never returns, and
      // min_commit_ts never decreases.
      if (error.commitTsExpired === null) {
        const refusal = errorOf(error, startTs, mode);
        if (refusal instanceof TxnAbortedError) attempts.isOpen = false;
        throw refusal;
      }
      attempts.isOpen = false;
      const least = toBigInt(error.commitTsExpired.minCommitTs);
      op.note(`commit_ts was pushed to ${least}`);
      commitTs = await this.#newCommitTs(op);
    }
  }

  /**
   * Waits until the primary's Region responds, and pushes the lock's min_commit_ts above `commitTs`, as a reader would.
   * A delayed Commit at `commitTs` then cannot succeed any more. The next Commit shows whether the push came first. The
   * request has no current_ts, so the store cannot treat the lock as expired.
   */
  async #pushMinCommitTs(commitTs: bigint, op: Backoffer): Promise<void> {
    const { primary, startTs } = this.#input;
    const body = { primaryKey: primary, lockTs: fromBigInt(startTs), callerStartTs: fromBigInt(commitTs) };
    await this.#context.parts.sender.sendTo(primary, "CheckTxnStatus", body, op);
  }

  async #newCommitTs(op: Backoffer): Promise<bigint> {
    await this.#locks.renew(op);
    let commitTs = await this.#context.timestamp(op);
    // A lock may lie above a timestamp that PD has not issued yet, because a reader made up its logical part. A commit
    // below the version under a pessimistic lock would be lost, and an async lock would refuse it for ever.
    while (commitTs < this.#leastTs) {
      await op.wait("maxTsNotSynced", `PD has not reached the timestamp ${this.#leastTs} of a locked key`);
      commitTs = await this.#context.timestamp(op);
    }
    await this.#locks.checkReads(commitTs, op);
    return commitTs;
  }

  /** Returns the primary and as many other keys of its region as fit into the same request. */
  #primaryBatch(region: CachedRegion): Uint8Array[] {
    const { mutations, primary } = this.#input;
    const others = mutations.filter(
      (mutation) =>
        mutation.key !== primary && leavesLock(mutation) && keyInRange(mutation.key, region.startKey, region.endKey),
    );
    const [batch = []] = cutChunks([{ key: primary }, ...others], KEYS_LIMIT);
    return batch.map(({ key }) => key);
  }
}

/** Commits the locks of a committed transaction in the background, except those in `done`. Returns `commitTs`. */
export async function commitRest(
  input: CommitInput,
  commitTs: bigint,
  context: TxnClientContext,
  done?: ReadonlySet<Uint8Array>,
): Promise<bigint> {
  const rest = input.mutations.filter((mutation) => leavesLock(mutation) && !done?.has(mutation.key));
  if (rest.length === 0) return commitTs;
  const { mode, sender } = context.parts;
  const bodyOf = (keys: Uint8Array[]) => commitBody(input, keys, commitTs, kvrpcpb.CommitRole.Secondary);
  await context.background.run("commit secondaries", async () => {
    const op = context.backgroundOp();
    await context.sendKeys(await commitByStore(rest, bodyOf, context, op), op, async (region, keys, partOp) => {
      const response = await sender.send(region, "Commit", bodyOf(keys), partOp, freshAttempts());
      if (response !== RELOAD && response.error !== null) throw errorOf(response.error, input.startTs, mode);
      return response;
    });
  });
  return commitTs;
}

function commitBody(
  { primary, startTs }: CommitInput,
  keys: Uint8Array[],
  commitTs: bigint,
  commitRole: kvrpcpb.CommitRole,
): kvrpcpb.ICommitRequest {
  return {
    startVersion: fromBigInt(startTs),
    keys,
    commitVersion: fromBigInt(commitTs),
    commitRole,
    primaryKey: primary,
  };
}
