/**
 * Prewrite of a transaction's keys in one region, optimistic or pessimistic: the first phase of
 * two, the whole of an async commit, or a commit in one phase.
 * Source: tikv src/storage/txn/commands/prewrite.rs.
 */
import { assert, compareBytes, equalBytes, err, nextKey, ok, type Result } from "../../../base/index.js";
import { keyAppendTs, keyFromRaw, TS_MAX } from "../../../format/codec/index.js";
import type { CursorRange, MvccReader, MvccSnapshot } from "../../mvcc/index.js";
import { committedBefore } from "../actions/committed_record.js";
import { prewriteKey } from "../actions/prewrite.js";
import { type CommitKind, isPessimistic, type PrewriteProps } from "../actions/prewrite_state.js";
import { PrewriteTxn } from "../actions/prewrite_txn.js";
import type { Effects, ProcessContext, TxnCommand, WriteResult } from "../command.js";
import type { KeysGuard } from "../concurrency_manager.js";
import type { LockInfo, TxnError } from "../errors.js";
import type { Mutation, PrewriteRequest, PrewriteResult } from "../requests.js";
import { withReader } from "./with_reader.js";

/** From this many keys on, one check of their range may save a check of each key. */
export const RANGE_CHECK_MUTATIONS_MIN = 13;

export const prewriteCommand: TxnCommand<"prewrite"> = {
  kind: "prewrite",
  tag: "prewrite",
  latchKeys: ({ request }) => request.block?.keys ?? request.mutations.map(({ key }) => key),
  // In a pessimistic transaction, each key decides by itself whether its newest record is read.
  seeksNewest: (request) =>
    !isPessimistic(request) && !request.skipConstraintCheck && request.mutations.length < RANGE_CHECK_MUTATIONS_MIN,
  processWrite({ request }, context) {
    const invalid = invalidity(request);
    if (invalid !== undefined) return err({ kind: "invalidRequest", message: invalid });
    if (commitKindOf(request) !== "twoPc" && !context.maxTsSynced) {
      return err({ kind: "maxTimestampNotSynced", startTs: request.startTs });
    }
    return withReader(context, (reader) => new Prewriter(request, context, reader).run());
  },
};

/** Returns what makes the request invalid; undefined = nothing. No client sends such a request. */
function invalidity(request: PrewriteRequest): string | undefined {
  if (commitKindOf(request) === "twoPc") return undefined;
  if (request.mutations.some(({ op }) => op === "sharedLock")) {
    return "a shared lock cannot be prewritten with async commit or 1PC";
  }
  if (request.mutations.length === 0) return "async commit and 1PC need a mutation";
  const keys = request.mutations.map(({ key }) => key).sort(compareBytes);
  const twice = keys.some((key, i) => i > 0 && equalBytes(key, keys[i - 1] as Uint8Array));
  return twice ? "a key occurs twice in a prewrite with async commit or 1PC" : undefined;
}

function commitKindOf({ tryOnePc, useAsyncCommit }: PrewriteRequest): CommitKind {
  if (tryOnePc) return "onePc";
  return useAsyncCommit ? "async" : "twoPc";
}

/** Returns the range with the newest versions from the first to the last of `sorted`, which are encoded keys. */
export function versionsOf(sorted: readonly Uint8Array[]): CursorRange {
  const upper = nextKey(keyAppendTs(sorted[sorted.length - 1] as Uint8Array, 0n));
  return { lower: sorted[0] as Uint8Array, upper, visibleAt: TS_MAX };
}

function isRangeEmpty(snapshot: MvccSnapshot, sorted: readonly Uint8Array[]): boolean {
  const cursor = snapshot.cursor("write", { keysOnly: true, ...versionsOf(sorted) });
  try {
    return !cursor.seekToFirst();
  } finally {
    cursor.close();
  }
}

export function propsOf(
  request: PrewriteRequest,
  skipConstraintCheck = request.skipConstraintCheck,
  isRetryRequest = request.isRetryRequest,
): PrewriteProps {
  // Field by field: copying a request costs more than the rest of the work for one key.
  return {
    startTs: request.startTs,
    forUpdateTs: request.forUpdateTs,
    readTs: request.readTs,
    commitKind: commitKindOf(request),
    primary: request.primary,
    txnSize: request.txnSize,
    lockTtlMs: request.lockTtlMs,
    minCommitTs: request.minCommitTs,
    maxCommitTs: request.maxCommitTs,
    skipConstraintCheck,
    isRetryRequest,
    assertionLevel: request.assertionLevel,
    txnSource: request.txnSource,
    generation: 0n,
  };
}

/** One request under way. */
class Prewriter {
  private readonly txn: PrewriteTxn;
  private readonly mutations: readonly Mutation[];
  private readonly locks: LockInfo[] = [];
  private props: PrewriteProps;
  /** undefined: not an async commit, or no longer one. */
  private secondaries: readonly Uint8Array[] | undefined;
  private minCommitTs = 0n;

  constructor(
    request: PrewriteRequest,
    context: ProcessContext,
    private readonly reader: MvccReader,
  ) {
    this.txn = new PrewriteTxn(request.startTs, context.concurrencyManager);
    this.secondaries = request.useAsyncCommit ? (request.secondaries ?? []) : undefined;
    const pessimistic = isPessimistic(request);
    let { mutations, skipConstraintCheck, isRetryRequest } = request;
    if (pessimistic) {
      // A request that arrives after its own retry and commit counts as a retry, whatever it says.
      if (context.committedTs(request.startTs) !== undefined) isRetryRequest = true;
    } else if (mutations.length >= RANGE_CHECK_MUTATIONS_MIN) {
      mutations = [...mutations].sort((a, b) => compareBytes(a.key, b.key));
      const keys = mutations.map(({ key }) => key);
      skipConstraintCheck ||= isRangeEmpty(context.snapshot, keys);
      if (!skipConstraintCheck) context.snapshot.prefetched?.readNewest?.(keys);
    }
    this.mutations = mutations;
    this.props = propsOf(request, skipConstraintCheck, isRetryRequest);
  }

  /** No memory lock outlives a failure, thrown ones included. */
  run(): Result<WriteResult<PrewriteResult>, TxnError> {
    let result: Result<WriteResult<PrewriteResult>, TxnError> | undefined;
    try {
      result = this.prewriteAll();
      return result;
    } finally {
      if (result?.ok !== true) this.txn.clear();
    }
  }

  private prewriteAll(): Result<WriteResult<PrewriteResult>, TxnError> {
    // Only an async commit treats the primary in its own way.
    const primary = this.secondaries && keyFromRaw(this.props.primary);
    let assertionFailed: TxnError | undefined;
    for (const mutation of this.mutations) {
      const isPrimary = primary !== undefined && equalBytes(mutation.key, primary);
      const done = this.prewriteOne(mutation, isPrimary);
      if (done === undefined) continue;
      // Any other failure takes precedence, even if it comes later in the request.
      if (done.kind === "assertionFailed") assertionFailed ??= done;
      else if (done.kind === "committed") return ok(this.alreadyCommitted(done.commitTs));
      else return err(done);
    }
    if (assertionFailed !== undefined) return err(assertionFailed);
    return ok(this.locks.length > 0 ? this.lockedByOthers() : this.prewritten());
  }

  /** Returns the error that ends the request; `committed` means that its work was done before. */
  private prewriteOne(mutation: Mutation, isPrimary: boolean): TxnError | undefined {
    const secondaries = isPrimary || this.secondaries === undefined ? this.secondaries : [];
    const result = prewriteKey(this.txn, this.reader, this.props, mutation, secondaries);
    if (result.ok) {
      const ts = result.value;
      if (this.props.commitKind !== "twoPc" && ts === 0n) this.fallBack();
      else if (ts > this.minCommitTs) this.minCommitTs = ts;
      return undefined;
    }
    const { error } = result;
    const { startTs } = this.props;
    const commitTs = committedBefore(this.reader, mutation.key, startTs, error);
    if (commitTs !== undefined) return { kind: "committed", startTs, commitTs, key: mutation.key };
    // The client of a blind write may not even know its start_ts, so it could not finish two phases.
    const isBlind = this.props.readTs !== undefined && !isPessimistic(this.props);
    if (error.kind === "commitTsTooLarge" && !isBlind) this.fallBack();
    else if (error.kind === "keyIsLocked") this.locks.push(error.lock);
    else return error;
    return undefined;
  }

  /** Falls back to two phases for all keys of the request, including those already prewritten. */
  private fallBack(): void {
    this.props = { ...this.props, commitKind: "twoPc", hasFallenBack: true };
    this.secondaries = undefined;
    this.minCommitTs = 0n;
    this.txn.fallBack();
  }

  private lockedByOthers(): WriteResult<PrewriteResult> {
    this.txn.clear();
    const minCommitTs = this.secondaries === undefined ? 0n : this.minCommitTs;
    return this.outcome({ locks: this.locks, minCommitTs, onePcCommitTs: 0n });
  }

  private alreadyCommitted(commitTs: bigint): WriteResult<PrewriteResult> {
    this.txn.clear();
    this.minCommitTs = commitTs;
    return this.prewritten();
  }

  private prewritten(): WriteResult<PrewriteResult> {
    const isOnePc = this.props.commitKind === "onePc";
    assert(!isOnePc || this.minCommitTs !== 0n, "a 1PC has a commit_ts");
    const released = isOnePc ? this.txn.commitOnePc(this.minCommitTs) : [];
    const response: PrewriteResult = {
      locks: [],
      minCommitTs: this.secondaries === undefined ? 0n : this.minCommitTs,
      onePcCommitTs: isOnePc ? this.minCommitTs : 0n,
    };
    return this.outcome(response, released);
  }

  private outcome(response: PrewriteResult, released: Effects["released"] = []): WriteResult<PrewriteResult> {
    const { guards, mvcc } = this.txn;
    return prewriteOutcome(
      this.props.startTs,
      response,
      { modifies: mvcc.modifies, released },
      guards,
      this.mutations.every(({ op }) => op === "delete"),
    );
  }
}

export function prewriteOutcome(
  startTs: bigint,
  response: PrewriteResult,
  { modifies, records, released }: Effects,
  guards: readonly KeysGuard[],
  onlyDeletes: boolean,
): WriteResult<PrewriteResult> {
  const { minCommitTs, onePcCommitTs, locks } = response;
  const decided = onePcCommitTs !== 0n;
  const early = locks.length === 0 && (decided || minCommitTs !== 0n);
  return {
    type: "write",
    modifies,
    records,
    response,
    guards,
    released,
    // Readers find the memory locks until the write is applied, so the client need not wait.
    policy: early ? "onCommitted" : "onApplied",
    knownStatus: decided ? [{ startTs, commitTs: onePcCommitTs }] : [],
    // Otherwise a store that is full of live data could never be emptied.
    frees: onlyDeletes,
  };
}
