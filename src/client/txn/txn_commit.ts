/** Turns the writes and adds of a transaction into the input of a commit, and chooses the protocol that commits it. */

import { compareBytes, equalBytes, withDefaults } from "../../base/index.js";
import { readOnlyError } from "../errors.js";
import type { BeginOptions, CommitOptions } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import { CommitWithAdds } from "./add/commit.js";
import type { PendingAdds } from "./add/pending.js";
import { type CommitMutation, choosePrimary, fitsAsyncCommit, leavesLock, toMutations } from "./commit/plan.js";
import type { CommitInput } from "./commit/prewrite.js";
import { commitTwoPhase, inWindows } from "./commit/two_phase.js";
import type { TxnClientContext } from "./context.js";
import { KeyExistsError } from "./errors.js";
import type { Isolation } from "./isolation/isolation.js";
import type { LockResolver } from "./lock/resolver.js";
import type { LockedKeys } from "./pessimistic/locked_keys.js";
import type { PessimisticLocks } from "./pessimistic/locks.js";
import { type AdvanceLocks, lockInserts } from "./retry/advance_locks.js";
import { checkNoQueue } from "./retry/locked_start.js";
import type { UnionStore } from "./union_store.js";

/** A transaction whose calls have all ended. */
export interface CompleteTxn {
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly options: BeginOptions;
  readonly lockTs: bigint;
  /** Set if everything that the commit must follow had ended before start_ts was requested. */
  readonly nowTs: bigint | undefined;
  /** Returns the time since `lockTs`. */
  readonly elapsedMs: () => number;
  readonly mayRetry: boolean;
  readonly isolation: Isolation;
  readonly own: UnionStore;
  readonly adds: PendingAdds;
  readonly locks: PessimisticLocks | undefined;
  readonly locked: LockedKeys | undefined;
  readonly advance: AdvanceLocks | undefined;
}

export class TxnCommit {
  /** Whether a request may have been sent that commits the transaction. */
  hasBegun = false;
  /** The mutations, once they are committed. */
  committed: readonly CommitMutation[] = [];
  readonly #txn: CompleteTxn;

  constructor(txn: CompleteTxn) {
    this.#txn = txn;
  }

  /** Returns commit_ts; undefined if there was nothing to write. See OpenTransaction.commit(). */
  async run(options: CommitOptions, isSingleCall: boolean, op: Backoffer): Promise<bigint | undefined> {
    const { adds, advance, context, isolation, locked, locks, mayRetry, own } = this.#txn;
    if (locked?.conflict) throw locked.conflict;
    const hasAdds = !adds.isEmpty;
    const inserted = advance && (hasAdds || !own.isEmpty) ? advance.reconcile() : [];
    // Its prewrite may be a pessimistic one.
    if (hasAdds) lockInserts(own);
    const absent = [...inserted, ...own.keepLocksOfUndoneInserts()];
    if (absent.length > 0) await this.#checkAbsent(absent, op);
    const input = this.#input(options);
    if (input === undefined) {
      isolation.checkGuard();
      return undefined;
    }
    // OpenTransaction.change() has not checked the writes that were made to `own` directly.
    if (context.options.isReadOnly) throw readOnlyError();
    if (mayRetry && locks === undefined && !context.retrying.isEmpty) checkNoQueue(own.writes(), context);
    const send = (): Promise<bigint | undefined> => this.#send(input, op);
    // A single write has already entered the limits on calls and bytes in flight. Adds wait for locks outside them.
    const commitTs = await (isSingleCall || hasAdds ? send() : inWindows(input, !!locks, context, op, send));
    this.committed = input.mutations;
    return own.isReadOnly && !hasAdds ? undefined : commitTs;
  }

  #send(input: CommitInput, op: Backoffer): Promise<bigint | undefined> {
    const { adds, advance, context, isolation, locks, resolver } = this.#txn;
    this.hasBegun = true;
    if (adds.isEmpty) return commitTwoPhase(input, context, resolver, op);
    const held = advance ? advance.held : locks;
    const unchecked = isolation.isSerializable ? undefined : isolation.seen;
    const snapshotTs = isolation.snapshot.ts;
    return new CommitWithAdds(input, { context, resolver, snapshotTs, held, unchecked }, op).run();
  }

  /** Throws KeyExists if a read finds one of the keys. */
  async #checkAbsent(keys: readonly Uint8Array[], op: Backoffer): Promise<void> {
    const { context, isolation } = this.#txn;
    const taken = await (await isolation.reader(op)).firstPresent(keys, op);
    if (taken !== undefined) throw new KeyExistsError(context.parts.mode.fromWire(taken));
  }

  #input(given: CommitOptions): CommitInput | undefined {
    const { adds, context, elapsedMs, isolation, locked, locks, lockTs, mayRetry, nowTs, options, own } = this.#txn;
    const { asyncCommit, assertions, onePc } = withDefaults(context.options, withDefaults(options, given));
    const mutations = toMutations(own.writes(), locks?.keys ?? new Set());
    if (!adds.isEmpty) {
      for (const add of adds.mutations()) mutations.push(add);
      mutations.sort((a, b) => compareBytes(a.key, b.key));
    }
    const primary = primaryOf(mutations, locks?.primary);
    if (primary === undefined) return undefined;
    // An optimistic prewrite checks each key that it locks.
    const serialCheck = isolation.serialCheck(
      () => locked?.unchanged ?? mutations.filter(leavesLock).map(({ key }) => key),
    );
    return {
      serialCheck,
      startTs: lockTs,
      mayRetry,
      nowTs,
      mutations,
      primary,
      isPessimistic: locked !== undefined,
      // The store checks unlocked keys for versions above this timestamp, so for them it must be the snapshot's.
      forUpdateTs: locked?.locks.forUpdateTs ?? (locks ? isolation.snapshot.ts : 0n),
      expectedLocks: locks?.expected,
      maxCommitTs: serialCheck?.maxCommitTs,
      sizeBytes: own.sizeBytes + adds.sizeBytes,
      elapsedMs,
      assertions,
      modes: {
        onePc: onePc && mutations.some(leavesLock),
        async: serialCheck?.hasReads !== true && asyncCommit && fitsAsyncCommit(mutations),
      },
    };
  }
}

/** Returns the primary's key as it is in `mutations`: the first locked key, if that is part of the commit. */
function primaryOf(mutations: readonly CommitMutation[], locked: Uint8Array | undefined): Uint8Array | undefined {
  return (locked && mutations.find(({ key }) => equalBytes(key, locked))?.key) ?? choosePrimary(mutations);
}
