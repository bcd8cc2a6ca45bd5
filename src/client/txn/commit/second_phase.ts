/**
 * The second phase: commits the locked keys. The caller waits for the primary; the other keys
 * follow in the background. Source: client-go txnkv/transaction/commit.go.
 */

import { assert, keyInRange } from "../../../base/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { cutChunks, sendChunks } from "../../region/chunks.js";
import { type Attempts, RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { CommitUndeterminedError, TxnAbortedError } from "../errors.js";
import { errorOf } from "../key_error.js";
import { commitByStore } from "./by_store.js";
import { type CommitMutation, leavesLock } from "./plan.js";
import { type CommitInput, MUTATION_LIMIT, type PrewritePhase } from "./prewrite.js";

export class Committer {
  readonly #input: CommitInput;
  readonly #context: TxnClientContext;
  /** The least commit_ts that all locks allow. */
  readonly #leastTs: bigint;
  /** Keys that were committed in the same request as the primary. */
  readonly #withPrimary = new Set<Uint8Array>();

  /** `minCommitTs` is the greatest min_commit_ts of the transaction's async locks, if it has any. */
  constructor(input: CommitInput, context: TxnClientContext, minCommitTs = 0n) {
    this.#leastTs = minCommitTs > input.forUpdateTs ? minCommitTs : input.forUpdateTs + 1n;
    this.#input = input;
    this.#context = context;
  }

  /**
   * Commits the primary, and with it the transaction; returns commit_ts. Throws CommitUndetermined
   * when the outcome is unknown; after any other error the transaction is not and never will be
   * committed.
   */
  async commitPrimary(locks: PrewritePhase, op: Backoffer): Promise<bigint> {
    const attempts = freshAttempts();
    try {
      return await this.#commitPrimary(locks, attempts, op);
    } catch (error) {
      if (attempts.isOpen) throw new CommitUndeterminedError(this.#input.startTs, error);
      throw error;
    }
  }

  /** Commits the remaining keys of a committed transaction in the background. */
  commitRest(commitTs: bigint): Promise<void> {
    const rest = this.#input.mutations.filter(
      (mutation) => leavesLock(mutation) && !this.#withPrimary.has(mutation.key),
    );
    if (rest.length === 0) return Promise.resolve();
    return this.#context.background.run("commit secondaries", () => this.#commitSecondaries(rest, commitTs));
  }

  async #commitPrimary(locks: PrewritePhase, attempts: Attempts, op: Backoffer): Promise<bigint> {
    const { primary, startTs } = this.#input;
    const { locator, mode, sender } = this.#context.parts;
    let commitTs = await this.#newCommitTs(locks, op);
    let pushedTs = 0n;
    const isLate = (): boolean => locks.needsRenewal && pushedTs !== commitTs;
    for (;;) {
      if (isLate()) {
        await this.#pushMinCommitTs(commitTs, op);
        pushedTs = commitTs;
        // A Commit without a response may have succeeded. Only a retry with the same commit_ts can tell, so keep it.
        if (!attempts.isOpen) commitTs = await this.#newCommitTs(locks, op);
      }
      const region = await locator.locate(primary, op);
      const keys = this.#primaryBatch(region);
      assert(keys[0] === primary, "the first commit request carries the primary");
      const body = this.#body(keys, commitTs, kvrpcpb.CommitRole.Primary);
      const bodyUnlessLate = () => (isLate() ? RELOAD : body);
      const response = await sender.send(region, "Commit", bodyUnlessLate, op, attempts);
      if (response === RELOAD) continue;
      const { error } = response;
      if (error === null) {
        for (const key of keys) this.#withPrimary.add(key);
        return commitTs;
      }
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
      commitTs = await this.#newCommitTs(locks, op);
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

  async #newCommitTs(locks: PrewritePhase, op: Backoffer): Promise<bigint> {
    await locks.renew(op);
    let commitTs = await this.#context.timestamp(op);
    // A lock may lie above a timestamp that PD has not issued yet, because a reader made up its logical part. A commit
    // below the version under a pessimistic lock would be lost, and an async lock would refuse it for ever.
    while (commitTs < this.#leastTs) {
      await op.wait("maxTsNotSynced", `PD has not reached the timestamp ${this.#leastTs} of a locked key`);
      commitTs = await this.#context.timestamp(op);
    }
    await locks.checkReads(commitTs, op);
    return commitTs;
  }

  /** Returns the primary and as many other keys of its region as fit into the same request. */
  #primaryBatch(region: CachedRegion): Uint8Array[] {
    const { mutations, primary } = this.#input;
    const others = mutations.filter(
      (mutation) =>
        mutation.key !== primary && leavesLock(mutation) && keyInRange(mutation.key, region.startKey, region.endKey),
    );
    const first = mutations.filter(({ key }) => key === primary);
    const [batch = []] = cutChunks([...first, ...others], COMMIT_LIMIT);
    return batch.map(({ key }) => key);
  }

  async #commitSecondaries(rest: readonly CommitMutation[], commitTs: bigint): Promise<void> {
    const { locator, mode, sender } = this.#context.parts;
    const { concurrencyMax } = this.#context.options;
    const deps = { locator, op: this.#context.backgroundOp(), concurrencyMax };
    const bodyOf = (keys: Uint8Array[]) => this.#body(keys, commitTs, kvrpcpb.CommitRole.Secondary);
    const left = await commitByStore(rest, bodyOf, this.#context, deps.op);
    if (left.length === 0) return;
    await sendChunks(left, COMMIT_LIMIT, deps, async (region, part, op) => {
      const body = bodyOf(part.map(({ key }) => key));
      const response = await sender.send(region, "Commit", body, op, freshAttempts());
      if (response === RELOAD) return RELOAD;
      if (response.error !== null) throw errorOf(response.error, this.#input.startTs, mode);
      return response;
    });
  }

  #body(keys: Uint8Array[], commitTs: bigint, commitRole: kvrpcpb.CommitRole): kvrpcpb.ICommitRequest {
    return {
      startVersion: fromBigInt(this.#input.startTs),
      keys,
      commitVersion: fromBigInt(commitTs),
      commitRole,
      primaryKey: this.#input.primary,
    };
  }
}

const COMMIT_LIMIT = { ...MUTATION_LIMIT, sizeOf: ({ key }: CommitMutation) => key.length };
