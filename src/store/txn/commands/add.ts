/**
 * A round of transactions that add to counters. Each commits in one phase, at a timestamp of its own, and sees the sums
 * of those before it. All share one write. Only the keys that they add to may occur in more than one of them.
 *
 * The caller has guarded all keys and then taken the timestamps (storage/txn/add_rounds.ts), so max_ts plays no part.
 */
import { err, latin1, ok, type Result } from "../../../base/index.js";
import {
  type Addition,
  CounterValue,
  expiresTsAfter,
  hasExpired,
  keyToRaw,
  type Lock,
  newWrite,
  TS_MAX,
  tsPhysical,
  WRITE_TYPE,
} from "../../../format/codec/index.js";
import { belowSafePoint, type Modify, type MvccReader, type ReleasedLock } from "../../mvcc/index.js";
import { isRollbackOf, writeConflict } from "../actions/constraint.js";
import { prewriteKey } from "../actions/prewrite.js";
import { newPrewriteKey, type PrewriteProps } from "../actions/prewrite_state.js";
import { PrewriteTxn } from "../actions/prewrite_txn.js";
import type { ProcessContext, TxnCommand, WriteResult } from "../command.js";
import type { ConcurrencyManager } from "../concurrency_manager.js";
import type { TxnError } from "../errors.js";
import type { AddingCommit, AddRefusal, AddResult, Mutation } from "../requests.js";
import { propsOf } from "./prewrite.js";
import { withReader } from "./with_reader.js";

export const addCommand: TxnCommand<"add"> = {
  kind: "add",
  tag: "add",
  latchKeys: ({ request }) => request.keys,
  seeksNewest: () => true,
  processWrite: ({ request }, context) =>
    withReader(context, (reader) => ok(new AddRound(context, reader).run(request.commits))),
};

/** The newest value of a key. */
interface Newest {
  readonly value: Uint8Array | undefined;
  readonly expiresTs: bigint;
}

/** A key that transactions of the round add to. */
interface AddedKey {
  readonly lock: Lock | undefined;
  /** The timestamp of its newest record before the round, of any type. */
  readonly recordTs: bigint;
  newest: Newest;
}

/** A value that is not short is no counter, and neither is this. */
const LONG_VALUE = Uint8Array.of(0xff);

/** A 1PC whose keys are guarded already, and whose commit_ts is fixed. */
class GuardedTxn extends PrewriteTxn {
  constructor(
    startTs: bigint,
    manager: ConcurrencyManager,
    private readonly commitTs: bigint,
  ) {
    super(startTs, manager);
  }

  override holdInMemory(_key: Uint8Array, _least: bigint, _props: PrewriteProps, lockAt: (ts: bigint) => Lock) {
    return ok(lockAt(this.commitTs));
  }
}

class AddRound {
  private readonly added = new Map<string, AddedKey>();
  private readonly modifies: Modify[] = [];
  private readonly released: ReleasedLock[] = [];

  constructor(
    private readonly context: ProcessContext,
    private readonly reader: MvccReader,
  ) {}

  run(commits: readonly AddingCommit[]): WriteResult<AddResult> {
    const refusals = commits.map((commit) => this.commit(commit));
    const knownStatus = commits
      .filter((_, i) => refusals[i] === undefined)
      .map(({ commitTs, prewrite }) => ({ startTs: prewrite.startTs, commitTs }));
    const { modifies, released } = this;
    const policy = "onCommitted";
    return { type: "write", modifies, released, response: refusals, guards: [], policy, knownStatus, frees: false };
  }

  /** A transaction that is refused changes nothing. Its sums come last: a conflict or a duplicate takes precedence. */
  private commit({ additions, commitTs, hasExpiries, prewrite }: AddingCommit): AddRefusal | undefined {
    const { forUpdateTs, maxCommitTs, minCommitTs, mutations, startTs } = prewrite;
    if (commitTs <= startTs || commitTs <= forUpdateTs || commitTs < minCommitTs)
      return { kind: "maxTimestampNotSynced", startTs };
    if (maxCommitTs !== 0n && commitTs > maxCommitTs)
      return { kind: "commitTsTooLarge", startTs, minCommitTs: commitTs, maxCommitTs };
    const tooEarly = belowSafePoint(this.reader.snapshot, startTs);
    if (tooEarly !== undefined) return tooEarly;
    const txn = new GuardedTxn(startTs, this.context.concurrencyManager, commitTs);
    const props = propsOf(prewrite);
    for (const [i, given] of mutations.entries()) {
      if (additions.has(i)) continue;
      const mutation = hasExpiries ? expiringFrom(given, commitTs) : given;
      const done = prewriteKey(txn, this.reader, props, mutation, undefined);
      if (!done.ok) return done.error;
      if (done.value === 0n) return { kind: "invalidRequest", message: "the transaction has prewritten a key" };
    }
    const sums: [AddedKey, Newest][] = [];
    for (const [i, list] of additions) {
      const mutation = mutations[i] as Mutation;
      const state = this.stateOf(mutation.key);
      const obstacle = this.obstacle(mutation, state, props, commitTs);
      if (obstacle !== undefined) return obstacle;
      const sum = sumAt(mutation.key, state.newest, list, commitTs);
      if (!sum.ok) return sum.error;
      const { expiresTs, value: shortValue } = sum.value;
      const { txnSource } = props;
      txn.mvcc.putWrite(
        mutation.key,
        commitTs,
        newWrite({ type: WRITE_TYPE.put, startTs, shortValue, txnSource, expiresTs }),
      );
      sums.push([state, sum.value]);
    }
    for (const [state, sum] of sums) state.newest = sum;
    for (const lock of txn.commitOnePc(commitTs)) this.released.push(lock);
    for (const modify of txn.mvcc.modifies) this.modifies.push(modify);
    return undefined;
  }

  /** Newer versions are no conflict for an add. But they may hide the record by which the transaction was ended. */
  private obstacle(mutation: Mutation, state: AddedKey, props: PrewriteProps, commitTs: bigint): TxnError | undefined {
    const { key } = mutation;
    const { startTs } = props;
    if (state.lock !== undefined) return { kind: "keyIsLocked", lock: { key: keyToRaw(key), lock: state.lock } };
    if (state.recordTs >= commitTs) return { kind: "maxTimestampNotSynced", startTs };
    const own = state.recordTs < startTs ? undefined : this.reader.seekWrite(key, startTs);
    if (own === undefined || !isRollbackOf(startTs, own)) return undefined;
    return writeConflict(newPrewriteKey(props, mutation), own, "selfRolledBack").error;
  }

  private stateOf(key: Uint8Array): AddedKey {
    const name = latin1(key);
    let state = this.added.get(name);
    if (state !== undefined) return state;
    const { reader } = this;
    const put = reader.getWrite(key, TS_MAX)?.write;
    const newest = { value: put && (put.shortValue ?? LONG_VALUE), expiresTs: put?.expiresTs ?? 0n };
    state = { lock: reader.loadLock(key), recordTs: reader.seekWrite(key, TS_MAX)?.commitTs ?? 0n, newest };
    this.added.set(name, state);
    return state;
  }
}

function expiringFrom(mutation: Mutation, nowTs: bigint): Mutation {
  const { expiresTs: life } = mutation;
  return life === undefined ? mutation : { ...mutation, expiresTs: expiresTsAfter(nowTs, tsPhysical(life)) };
}

function sumAt(
  key: Uint8Array,
  newest: Newest,
  additions: readonly Addition[],
  ts: bigint,
): Result<Newest, AddRefusal> {
  const { expiresTs, value } = hasExpired(newest, ts) ? { value: undefined, expiresTs: 0n } : newest;
  const counter = CounterValue.of(value);
  for (const addition of additions) {
    if (counter === undefined || counter.problemOf(addition))
      return err({ kind: "sumRefused", key: keyToRaw(key), value });
    counter.add(addition);
  }
  const { ttl } = counter as CounterValue;
  const renewedTs = ttl ? expiresTsAfter(ts, BigInt(Math.ceil(ttl * 1000))) : 0n;
  return ok({ value: counter?.encode(), expiresTs: ttl === undefined ? expiresTs : renewedTs });
}
