/**
 * Commits a transaction that has pending adds. README.md has the three paths and their argument.
 *
 * Invariant: a sum is computed either by the store that commits it in the same step, or from a value that was read
 * under the key's lock. Each start_ts commits at most once, and a new one is taken only when the last cannot commit.
 */
import { compareBytes, equalBytes } from "../../../base/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import type { WriteOutcome } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import { STORE_WAIT_MS } from "../../options/txn.js";
import { sumOf } from "../../pairs/sums.js";
import type { Backoffer } from "../../region/backoff.js";
import { type CommitMutation, fitsAsyncCommit } from "../commit/plan.js";
import { type CommitInput, PrewritePhase } from "../commit/prewrite.js";
import { commitRest } from "../commit/second_phase.js";
import { commitTwoPhase, endLater, inWindows, undo } from "../commit/two_phase.js";
import type { TxnClientContext } from "../context.js";
import { addingWrite, type DirectWrite, directBytesMax, writeDirect } from "../direct/calls.js";
import type { PrewriteTerms } from "../direct/prewrite_bytes.js";
import { directRoute, findLeader, hasDirectCalls, loadRoutes, storeParts } from "../direct/routes.js";
import {
  CommitUndeterminedError,
  DeadlockError,
  KeyExistsError,
  LockTimeoutError,
  TxnAbortedError,
  WriteConflictError,
} from "../errors.js";
import { type Entry, expiryOfSum } from "../expiry.js";
import { checkKeys } from "../isolation/changes.js";
import type { ReadSet } from "../isolation/read_set.js";
import { SerialCheck } from "../isolation/serial_check.js";
import { errorOf } from "../key_error.js";
import { fenceOwn } from "../lock/fence.js";
import type { LockResolver } from "../lock/resolver.js";
import { PessimisticLocks } from "../pessimistic/locks.js";
import { SnapshotReader } from "../snapshot_reader.js";
import { hottestOf } from "./hottest.js";

/** What a commit needs of its transaction, besides its input. */
export interface AddingTxn {
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly snapshotTs: bigint;
  /** The locks that a retry still holds. The caller releases them. */
  readonly held: PessimisticLocks | undefined;
  /** Its reads, if its isolation level does not check them. */
  readonly unchecked: ReadSet | undefined;
}

/** Returns the call that commits, on the routes that are cached now; undefined if there is none. */
type WriteOf = () => Promise<DirectWrite | undefined>;

/** The program has not asked for the locks of a commit. So it keeps them only this long while it waits for another. */
const LEASE_MS = STORE_WAIT_MS;

const isAdd = ({ additions }: CommitMutation): boolean => additions !== undefined;
const keysOf = (mutations: readonly CommitMutation[]): Uint8Array[] => mutations.map(({ key }) => key);
const earlier = (a: bigint | undefined, b: bigint): bigint => (a !== undefined && a < b ? a : b);
const hasTtl = ({ additions, expiry }: CommitMutation): boolean =>
  expiry !== undefined || additions?.some(({ initialTtl, ttl }) => (ttl ?? initialTtl) !== undefined) === true;

export class CommitWithAdds {
  readonly #txn: AddingTxn;
  readonly #context: TxnClientContext;
  readonly #op: Backoffer;
  #input: CommitInput;
  /** The add whose key is locked last, or not at all. Without one, keys are locked in key order. */
  #hot: CommitMutation | undefined;
  #held: PessimisticLocks | undefined;
  #locks: PessimisticLocks | undefined;

  constructor(input: CommitInput, txn: AddingTxn, op: Backoffer) {
    this.#input = input;
    this.#txn = txn;
    this.#context = txn.context;
    this.#held = txn.held;
    this.#op = op;
  }

  /** Returns commit_ts. Throws as commitTwoPhase does, and NotANumber or OutOfBounds. */
  async run(): Promise<bigint | undefined> {
    const { undetermined } = this.#context;
    if (!undetermined.isEmpty) await undetermined.fence(keysOf(this.#input.mutations), "blind", this.#op);
    for (let isFirst = true; ; isFirst = false) {
      let committed: readonly CommitMutation[] = [];
      try {
        const commitTs = await (isFirst ? this.#commitFirst() : this.#commitAgain());
        committed = this.#input.mutations;
        return commitTs;
      } catch (error) {
        if (!(error instanceof ClientError && this.#mayBeginAgain(error, isFirst))) throw error;
        if (error instanceof DeadlockError) this.#hot = undefined;
        this.#op.note(error.withoutRemedy);
      } finally {
        if (this.#locks !== undefined) await this.#locks.release(committed);
        this.#locks = undefined;
      }
      await this.#held?.unlock();
      this.#held = undefined;
      if (!isFirst) await this.#op.wait("txnLockFast", "the locks of its adds were lost");
    }
  }

  /**
   * A prewrite with locks takes any other lock for a conflict, even a dead client's. So a transaction without a retry
   * must wait for that lock here.
   */
  #mayBeginAgain(error: ClientError, isFirst: boolean): boolean {
    const isLocked = error instanceof WriteConflictError && error.conflictTs !== 0n && error.conflictCommitTs === 0n;
    return (
      error instanceof TxnAbortedError ||
      error instanceof DeadlockError ||
      error instanceof LockTimeoutError ||
      (isLocked && isFirst && !this.#input.mayRetry)
    );
  }

  async #commitFirst(): Promise<bigint | undefined> {
    const { modes, mutations } = this.#input;
    if (!modes.onePc || !hasDirectCalls(this.#context)) return this.#commitLocked();
    let whole = this.#writeOf(mutations, this.#input);
    if (whole === undefined) {
      if (storeParts(this.#context, keysOf(mutations)) === undefined)
        await loadRoutes(this.#context, mutations, this.#op);
      whole = this.#writeOf(mutations, this.#input);
    }
    if (whole === undefined) return (await this.#commitHotLast()) ?? this.#commitLocked();
    const again = async () => this.#writeOf(mutations, this.#input);
    return (await this.#send(whole, again, this.#held !== undefined)) ?? this.#commitLocked();
  }

  #writeOf(mutations: readonly CommitMutation[], input: CommitInput & PrewriteTerms): DirectWrite | undefined {
    const { serialCheck } = input;
    return addingWrite(this.#context, mutations, input, serialCheck?.hasReads ? serialCheck.forStore() : undefined);
  }

  /**
   * Sends the call that commits the transaction. Returns undefined if it has had no effect, and never will. A call that
   * was declined on an outdated route is sent again, because a lock on its key would delay the adds of all clients.
   */
  async #send(write: DirectWrite | undefined, again: WriteOf, holdsLocks: boolean): Promise<bigint | undefined> {
    const [context, input, op] = [this.#context, this.#input, this.#op];
    const { startTs } = input;
    if (write === undefined) return undefined;
    context.gcHold.check(startTs);
    const outcome = await inWindows(input, holdsLocks, context, op, () => writeDirect(context, startTs, write, op));
    if (outcome.kind === "declined") {
      await findLeader(context, write.key, op);
      const route = directRoute(context, [write.key]);
      if (route && !equalBytes(route.context, write.route.context)) return this.#send(await again(), again, holdsLocks);
    }
    if (outcome.kind === "written") return outcome.commitTs;
    if (outcome.kind !== "unknown") return this.#throwIfRefused(outcome);
    const fate = await fenceOwn(startTs, keysOf(input.mutations), context, op).catch(async (error: unknown) => {
      await endLater(input, true, context);
      throw error;
    });
    if (fate.kind === "committed") return fate.commitTs;
    throw new TxnAbortedError(startTs, "its commit got no response");
  }

  #throwIfRefused(outcome: WriteOutcome): undefined {
    const { mode } = this.#context.parts;
    if (outcome.kind === "conflict") throw errorOf(kvrpcpb.KeyError.decode(outcome.error), this.#input.startTs, mode);
    if (outcome.kind !== "unchanged" || outcome.key === undefined) return undefined;
    const name = mapKey(outcome.key);
    const additions = this.#input.mutations.find(({ key }) => mapKey(key) === name)?.additions ?? [];
    sumOf(mode.fromWire(outcome.key), outcome.seen.value, additions);
    return undefined;
  }

  /** Returns undefined, and writes nothing, unless the Region of the hottest key can commit the transaction. */
  async #commitHotLast(): Promise<bigint | undefined> {
    const [context, { mutations, sizeBytes }] = [this.#context, this.#input];
    const adds = mutations.filter(isAdd);
    const hot = adds[(await hottestOf(keysOf(adds), context, this.#op)) ?? -1];
    if (hot === undefined) return undefined;
    const isBeside = ({ key }: CommitMutation): boolean => directRoute(context, [hot.key, key]) !== undefined;
    const [last, rest] = [mutations.filter(isBeside), mutations.filter((it) => !isBeside(it))];
    this.#hot = hot;
    // No heartbeat can prolong the locks, and TTLs must count from one timestamp.
    const isSmall = fitsAsyncCommit(mutations) && sizeBytes <= directBytesMax(context);
    if (this.#held || !isSmall || last.length === 0 || (last.some(hasTtl) && rest.some(hasTtl))) return undefined;
    const input = { ...this.#input, primary: hot.key };
    if (this.#writeOf(last, input) === undefined) return undefined;
    this.#input = input;
    return this.#prewriteThenSend(rest, last);
  }

  async #prewriteThenSend(unsummed: readonly CommitMutation[], last: readonly CommitMutation[]): Promise<bigint> {
    const [context, op, { primary, startTs }] = [this.#context, this.#op, this.#input];
    const rest = await this.#lockAndSum({ ...this.#input, mutations: unsummed }, unsummed.filter(isAdd), primary);
    const prewriter = new PrewritePhase(rest, context, this.#txn.resolver);
    try {
      await prewriter.run([], op);
      // A version under a lock may lie above PD's next timestamp, and a sum below that version would be lost.
      const minCommitTs = rest.lockedTs && rest.lockedTs + 1n;
      const terms = { ...this.#input, minCommitTs, maxCommitTs: rest.maxCommitTs };
      const writeOf = () => prewriter.renew(op).then(() => this.#writeOf(last, terms));
      const commitTs = await this.#send(await writeOf(), writeOf, true);
      if (commitTs === undefined) throw new TxnAbortedError(startTs, "a store has declined its commit");
      return await commitRest(rest, commitTs, context);
    } catch (error) {
      // Only the call can commit. So unless its outcome is open, the transaction has failed for good.
      if (error instanceof ClientError && !(error instanceof CommitUndeterminedError) && prewriter.mayBeLocked.size > 0)
        await undo(rest, [this.#hot as CommitMutation, ...prewriter.mayBeLocked], context);
      throw error;
    }
  }

  async #commitLocked(): Promise<bigint | undefined> {
    return this.#commitSummed(await this.#lockAndSum(this.#input, this.#input.mutations.filter(isAdd)));
  }

  /**
   * Commits under a new start_ts, without running the function again. No store would compare the other keys with the
   * snapshot then, so they are locked too, and compared here. That misses a commit that has only locked a key, which
   * is a conflict too, and protects what both have read. So the reads must still hold, at every isolation level.
   */
  async #commitAgain(): Promise<bigint | undefined> {
    const [context, op] = [this.#context, this.#op];
    const startTs = await context.timestamp(op);
    const beganMs = context.parts.time.nowMs();
    const elapsedMs = (): number => context.parts.time.nowMs() - beganMs;
    this.#input = { ...this.#input, startTs, elapsedMs, forUpdateTs: 0n, expectedLocks: undefined };
    const input = await this.#lockAndSum(this.#input, this.#input.mutations);
    if (!this.#input.mutations.every(isAdd)) {
      const { resolver, snapshotTs, unchecked } = this.#txn;
      const reads = unchecked?.without(keysOf(input.mutations));
      await this.#checkUnchanged(reads && new SerialCheck(reads, snapshotTs, context, resolver));
    }
    return this.#commitSummed(input);
  }

  #commitSummed(input: CommitInput): Promise<bigint | undefined> {
    const [context, op] = [this.#context, this.#op];
    return inWindows(input, true, context, op, () => commitTwoPhase(input, context, this.#txn.resolver, op));
  }

  /** Locks the keys of `wanted`, which include all adds, and returns `input` with the sums in place of the adds. */
  async #lockAndSum(input: CommitInput, wanted: readonly CommitMutation[], primary?: Uint8Array): Promise<CommitInput> {
    if (wanted.length === 0) return input;
    const [context, op, held, hot] = [this.#context, this.#op, this.#held, this.#hot];
    const { resolver } = this.#txn;
    if (held === undefined)
      this.#locks = PessimisticLocks.ofCommit(input.startTs, input.elapsedMs(), context, resolver);
    const locks = (held ?? this.#locks) as PessimisticLocks;
    const ordered = wanted.toSorted((a, b) => Number(a === hot) - Number(b === hot) || compareBytes(a.key, b.key));
    let hasExpiries = false;
    const onExpiry = (): void => {
      hasExpiries = true;
    };
    // A retry cannot take its locks again, because its snapshot depends on them.
    const limits = { waitMs: held ? LEASE_MS : Infinity, leaseMs: LEASE_MS };
    const request = { keys: keysOf(ordered), primary, returnValues: true, onExpiry, ...limits };
    const values = await locks.lock(request, op);
    // A lock's response has only the first expiry of its values.
    const unsure = hasExpiries ? keysOf(wanted.filter(isAdd)).filter((key) => values.get(mapKey(key))) : [];
    const found = unsure.length === 0 ? [] : await this.#readerAt(locks.forUpdateTs).getEntries(unsure, op);
    const entries = new Map(unsure.map((key, i) => [mapKey(key), found[i]]));
    const entryOf = ({ key }: CommitMutation): Entry | undefined => {
      const value = values.get(mapKey(key));
      return value && (hasExpiries ? entries.get(mapKey(key)) : { value, expiry: undefined });
    };
    const mutations: CommitMutation[] = [];
    let sumsExpireTs: bigint | undefined;
    for (const mutation of input.mutations) {
      const locked = { ...mutation, isLocked: locks.has(mutation.key) };
      const entry = isAdd(mutation) ? entryOf(mutation) : undefined;
      mutations.push(isAdd(mutation) ? await this.#summed(locked, entry) : locked);
      if (entry?.expiry && "atTs" in entry.expiry) sumsExpireTs = earlier(sumsExpireTs, entry.expiry.atTs);
    }
    return {
      ...input,
      mutations,
      primary: held === undefined ? (locks.primary as Uint8Array) : input.primary,
      // The store checks the unlocked keys for versions above this timestamp.
      forUpdateTs: input.forUpdateTs || input.startTs,
      lockedTs: locks.forUpdateTs,
      expectedLocks: locks.expected,
      // No lock keeps a value from expiring, and a sum must not bring it back.
      sumsExpireTs,
      maxCommitTs: sumsExpireTs === undefined ? input.maxCommitTs : earlier(input.maxCommitTs, sumsExpireTs - 1n),
    };
  }

  async #summed({ additions = [], ...mutation }: CommitMutation, entry: Entry | undefined): Promise<CommitMutation> {
    try {
      const counter = sumOf(this.#context.parts.mode.fromWire(mutation.key), entry?.value, additions);
      return { ...mutation, value: counter.encode(), expiry: expiryOfSum(counter, entry) };
    } catch (error) {
      // As in a store, a conflict or a duplicate takes precedence: the next attempt may not add at all.
      await this.#checkUnchanged(this.#input.serialCheck);
      throw error;
    }
  }

  /** Throws WriteConflict if `reads` or the keys without adds have changed since the snapshot, or KeyExists. */
  async #checkUnchanged(reads: SerialCheck | undefined): Promise<void> {
    const [{ mode }, op, { mutations, startTs }] = [this.#context.parts, this.#op, this.#input];
    const later = this.#readerAt(await this.#context.timestamp(op));
    const others = mutations.filter((it) => !isAdd(it));
    await reads?.run(startTs, later.ts, op);
    await checkKeys(keysOf(others), { earlier: this.#readerAt(this.#txn.snapshotTs), later, mode }, op);
    const taken = await later.firstPresent(keysOf(others.filter((it) => it.op === kvrpcpb.Op.Insert)), op);
    if (taken !== undefined) throw new KeyExistsError(mode.fromWire(taken));
  }

  #readerAt(ts: bigint): SnapshotReader {
    return new SnapshotReader(ts, this.#context, this.#txn.resolver);
  }
}
