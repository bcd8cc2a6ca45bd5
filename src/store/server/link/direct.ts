/**
 * Serves the direct calls of link/direct.ts, each at a timestamp that was taken after it arrived. A read that
 * meets anything unusual is declined, and the client asks again in the way that reports why. Hot path.
 */

import { concatBytes, equalBytes, latin1, utf8 } from "../../../base/index.js";
import {
  decodeCounter,
  encodeArrayKey,
  encodeCounter,
  expiresTsAfter,
  keyFromRaw,
  tsPhysical,
} from "../../../format/codec/index.js";
import { fromBigInt, kvrpcpb, StrictReader, toBigInt, WireWriter } from "../../../format/pb/index.js";
import {
  ADDEND_LIMIT,
  ADDITIONS_MAX,
  addingWriteOf,
  CHECKED_READS_MAX,
  type CheckedReads,
  checkedWriteOf,
  checkRequestOf,
  DECLINED,
  type LinkCaller,
  type LinkResponse,
  lockReadOf,
  type Part,
  packAddCounts,
  packCheckedPage,
  packFirstPageResponse,
  packReadResponse,
  packWriteResponse,
  pageRequestOf,
  prewritePartOf,
  READ_BYTES_MAX,
  type ReadRequest,
  readOf,
  type Seen,
  type StampedPair,
  stampRequestOf,
  type TimestampSource,
  UPDATE,
  updateOf,
  type WriteOutcome,
  writeOf,
} from "../../../rpc/link/index.js";
import { newExecDetails } from "../../storage/index.js";
import { unavailable } from "../grpc_status.js";
import { type Answer, answered, isStatus, type RpcContext, type Served } from "../rpc.js";
import { encodedKeys } from "../txn/requests.js";
import { type DirectCommits, decoded, type PrewriteTerms } from "./commits.js";
import { lockInOrder, lockWithinBudget } from "./locks.js";
import { lookUp } from "./lookups.js";
import { BATCH_GET, GET, readPairs, SCAN, type ThrottleRead, valuesOf } from "./reads.js";

const { Op } = kvrpcpb;
const TAG_START_TS = 0x20;
const TAG_MIN_COMMIT_TS = 0x50;
const STAMPS_BYTES_MAX = 22;
const STAMP_DIGITS = 16;

/** The timestamps of a write. */
interface WriteTimes {
  readonly nowTs: bigint;
  /** The client's, and the one that it gets in exchange. Without them, the write begins at `nowTs`. */
  readonly startTs: bigint | undefined;
  readonly prefetchedTs: bigint | undefined;
}

export class DirectCalls {
  constructor(
    private readonly context: RpcContext,
    private readonly commits: DirectCommits,
    private readonly timestamps: TimestampSource,
  ) {}

  read(bytes: Uint8Array, admit: ThrottleRead): Answer<LinkResponse> {
    const request = readOf(bytes);
    const readAt = (ts: bigint) => admit(BATCH_GET, () => this.readAt(request, ts));
    return request.ts === undefined ? this.atPresent(1, readAt) : readAt(request.ts);
  }

  scan(bytes: Uint8Array, admit: ThrottleRead, caller: LinkCaller): Answer<LinkResponse> {
    const page = pageRequestOf(bytes);
    const { bytesMax = 0, endKey, keyOnly, limit, lookups, needSum, reverse, startKey } = page;
    const { ctx, message: context } = this.commits.contextOf(page.context);
    return this.atPresent(1, (ts) => {
      const version = fromBigInt(ts);
      const request = {
        context,
        startKey,
        endKey,
        limit,
        keyOnly,
        reverse,
        version,
        needSum,
        sampleStep: 0,
        bytesMax,
        boundedLimit: 0,
        needEncoded: false,
        needChecksum: false,
      };
      const answerWith = (read: Uint8Array): Answer<Uint8Array> =>
        answered(lookups && lookUp(this.context.storage.txn, ctx, lookups, read, ts), (found) =>
          packFirstPageResponse({ ts, read, found }),
        );
      return admit(SCAN, () =>
        answered<Served, LinkResponse>(SCAN.run(this.context, request, caller), (read) =>
          isStatus(read) ? read : answerWith(read),
        ),
      );
    });
  }

  write(bytes: Uint8Array): Answer<LinkResponse> {
    return this.writeIf(bytes, undefined);
  }

  checkedWrite(bytes: Uint8Array): Answer<LinkResponse> {
    const { reads, write } = checkedWriteOf(bytes);
    return isTooMuch(reads) ? DECLINED : this.writeIf(write, reads);
  }

  async add(bytes: Uint8Array): Promise<LinkResponse> {
    const { additions, isChecked, write: given } = addingWriteOf(bytes);
    const { reads, write } = isChecked ? checkedWriteOf(given) : { reads: undefined, write: given };
    const { hasExpiries, prewrite, startTs } = writeOf(write);
    if (startTs === undefined || (reads && isTooMuch(reads))) return DECLINED;
    const terms = { additions, hasExpiries, timestamps: this.timestampsOrNone };
    return answerOf(await this.commits.add(stamped(prewrite, startTs), terms, reads));
  }

  countAdds(bytes: Uint8Array): LinkResponse {
    const { context, keys } = readOf(bytes);
    if (keys.length > ADDITIONS_MAX) return DECLINED;
    const counts = this.context.storage.txn.countAdds(this.commits.contextOf(context).ctx, encodedKeys(keys));
    return counts === undefined ? DECLINED : packAddCounts(counts);
  }

  private readonly timestampsOrNone = async (count: number): Promise<bigint | undefined> => {
    const ts = await this.timestamps(count);
    return typeof ts === "bigint" ? ts : undefined;
  };

  private writeIf(bytes: Uint8Array, reads: CheckedReads | undefined): Answer<LinkResponse> {
    const { hasExpiries, isBlind, mustNotWait, prewrite, startTs } = writeOf(bytes);
    // Lifetimes count from `nowTs`, so a wait would shorten them.
    const mayWait = !mustNotWait && !hasExpiries;
    return this.writing(startTs, (times) => {
      const body = hasExpiries ? expiringFrom(prewrite, times.nowTs) : prewrite;
      return this.commitAtOnce(body, times, { readTs: isBlind ? times.nowTs : undefined, mayWait, reads });
    });
  }

  update(bytes: Uint8Array, admit: ThrottleRead): Answer<LinkResponse> {
    const { context, key, kind, life, operand, startTs, value } = updateOf(bytes);
    const { ctx, message } = this.commits.contextOf(context);
    const { txn } = this.context.storage;
    const updateAt = (times: WriteTimes): Answer<LinkResponse> => {
      const { nowTs, prefetchedTs } = times;
      // It never waits: what it decides at `nowTs` would be outdated by the wait.
      // The spread comes last: after a leading one, V8 gives each such object a shape of its own.
      const atOnce = { mustNotWait: true, ...ctx };
      const keyOnly = kind === UPDATE.look;
      return answered(txn.get(atOnce, keyFromRaw(key), nowTs, newExecDetails(), keyOnly), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs: keptTs = 0n, value: present } = reply.value;
        const seen = { value: present, expiresTs: keptTs, ts: nowTs };
        const next = updated(kind, present, operand, value);
        if (next === false) return answerOf({ kind: "unchanged", seen }, prefetchedTs);
        const expiresTs = life === undefined ? keptTs : expiryOf(life, nowTs);
        const op = expiresTs === 0n ? Op.Put : Op.PutExpiring;
        const mutation = next ? { op, key, value: next, expiresTs: fromBigInt(expiresTs) } : { op: Op.Del, key };
        // The update takes effect at commit_ts, so the read must still hold there. A write in between is a conflict.
        // An expiry is no write: without the bound, a get at a timestamp between the two could find the key gone, and
        // the commit would bring it back. Such a get raises max_ts beyond the bound, and the prewrite is refused.
        const prewrite = prewriteOf(message, [mutation], keptTs && keptTs - 1n);
        return this.commitAtOnce(prewrite, times, { readTs: nowTs, mayWait: false }, seen);
      });
    };
    return this.writing(startTs, (times) => admit(GET, () => updateAt(times)));
  }

  stamp(bytes: Uint8Array): Answer<LinkResponse> {
    const { context, delayMs, pairs, startTs, fenceKey } = stampRequestOf(bytes);
    const { message } = this.commits.contextOf(context);
    return this.writing(startTs, (times) => {
      const { nowTs } = times;
      const stamp = nowTs.toString(16).padStart(STAMP_DIGITS, "0");
      const dueMs = Number(tsPhysical(nowTs) + delayMs);
      // The client has another key for that time, which lies before the jobs with a priority.
      if (dueMs === 0) return DECLINED;
      const mutations = pairs.map((pair) => completed(pair, dueMs, stamp));
      if (fenceKey) mutations.unshift({ op: Op.Lock, key: fenceKey });
      const seen = { value: undefined, expiresTs: 0n, ts: nowTs };
      return this.commitAtOnce(prewriteOf(message, mutations), times, { mayWait: false }, seen);
    });
  }

  prewrite(bytes: Uint8Array): Answer<LinkResponse> {
    const { mustNotWait, prewrite, startTs, takesTimestamp } = prewritePartOf(bytes);
    const above = async (ts: bigint): Promise<LinkResponse> =>
      answerOf(await this.commits.run(stamped(prewrite, startTs, ts), { mayWait: !mustNotWait }));
    return takesTimestamp ? this.atPresent(1, above) : above(0n);
  }

  async firstPhase(bytes: Uint8Array): Promise<LinkResponse> {
    const { mustNotWait, prewrite, startTs } = prewritePartOf(bytes);
    return answerOf(await this.commits.run(stamped(prewrite, startTs), { mayWait: !mustNotWait, isFirstPhase: true }));
  }

  async commit(bytes: Uint8Array): Promise<LinkResponse> {
    return answerOf(await this.commits.commit(bytes));
  }

  /** It reads no values, so it does not wait for the budget. */
  check(bytes: Uint8Array): Answer<LinkResponse> {
    const { context, items: given, ...times } = checkRequestOf(bytes);
    if (given.length > CHECKED_READS_MAX) return DECLINED;
    const items = given.map(({ end, key }) => ({ key: keyFromRaw(key), end: end?.length ? keyFromRaw(end) : end }));
    const reply = this.context.storage.txn.checkPage(this.commits.contextOf(context).ctx, { items, ...times });
    return answered(reply, (page) => (page.ok ? packCheckedPage(page.value) : DECLINED));
  }

  lock(bytes: Uint8Array, admit: ThrottleRead, caller: LinkCaller): Answer<LinkResponse> {
    return this.locking(bytes, undefined, admit, caller);
  }

  lockRead(bytes: Uint8Array, admit: ThrottleRead, caller: LinkCaller): Answer<LinkResponse> {
    const { lock, reads } = lockReadOf(bytes);
    return this.locking(lock, reads, admit, caller);
  }

  private locking(
    bytes: Uint8Array,
    reads: readonly Uint8Array[] | undefined,
    admit: ThrottleRead,
    caller: LinkCaller,
  ): Answer<LinkResponse> {
    const message = decoded(() => kvrpcpb.PessimisticLockRequest.decode(new StrictReader(bytes)));
    const { clock, storage } = this.context;
    const ctx = this.commits.ctxOf(message.context);
    const call = { txn: storage.txn, timestamps: this.timestamps, clock, ctx, caller, admit };
    return message.returnValues ? lockWithinBudget(call, message, reads) : lockInOrder(call, message, reads);
  }

  /** Calls `use` with the largest of `count` new timestamps. Without them, the call is declined. */
  private atPresent(count: number, use: (ts: bigint) => Answer<LinkResponse>): Answer<LinkResponse> {
    return answered(this.timestamps(count), (ts) => (typeof ts === "bigint" ? use(ts) : DECLINED));
  }

  /**
   * Takes the timestamps of a write, and one more that the client can use as its next start_ts. This write usually
   * commits at exactly that timestamp, so the client's next write rarely finds it above its own start_ts.
   */
  private writing(
    startTs: bigint | undefined,
    write: (times: WriteTimes) => Answer<LinkResponse>,
  ): Answer<LinkResponse> {
    if (startTs === undefined) return this.atPresent(1, (nowTs) => write({ nowTs, startTs, prefetchedTs: undefined }));
    return this.atPresent(2, (prefetchedTs) => write({ nowTs: prefetchedTs - 1n, startTs, prefetchedTs }));
  }

  private readAt({ context, keys: given }: ReadRequest, ts: bigint): Answer<Uint8Array> {
    const { txn } = this.context.storage;
    const { ctx } = this.commits.contextOf(context);
    const keys = given.map((key) => keyFromRaw(key));
    if (keys.length === 1) {
      return answered(txn.get(ctx, keys[0] as Uint8Array, ts, newExecDetails()), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs, value } = reply.value;
        return packReadResponse({ values: [value], expiries: expiresTs ? [expiresTs] : [] });
      });
    }
    return answered(readPairs(txn, ctx, keys, ts, READ_BYTES_MAX), (pairs) => valuesOf(keys, pairs, READ_BYTES_MAX));
  }

  private async commitAtOnce(
    prewrite: Uint8Array,
    { nowTs, prefetchedTs, startTs }: WriteTimes,
    terms: PrewriteTerms,
    seen?: Seen,
  ): Promise<LinkResponse> {
    const whole = startTs === undefined ? stamped(prewrite, nowTs) : stamped(prewrite, startTs, nowTs);
    const outcome = await this.commits.run(whole, terms);
    if (outcome.kind !== "written") return answerOf(outcome, prefetchedTs);
    return answerOf({ kind: "written", commitTs: outcome.commitTs, seen }, prefetchedTs);
  }
}

function isTooMuch({ keys, ranges }: CheckedReads): boolean {
  return keys.length + ranges.length > CHECKED_READS_MAX;
}

/** An unknown outcome must not look like an answer, so it ends the call as a lost connection would. */
function answerOf(outcome: WriteOutcome, prefetchedTs?: bigint): LinkResponse {
  return outcome.kind === "unknown" ? unavailable(outcome.why) : packWriteResponse({ outcome, prefetchedTs });
}

/** A `maxCommitTs` of 0n is no bound. */
function prewriteOf(context: kvrpcpb.Context, mutations: kvrpcpb.IMutation[], maxCommitTs = 0n): Uint8Array {
  return kvrpcpb.PrewriteRequest.encode({
    context,
    mutations,
    primaryLock: mutations[0]?.key ?? null,
    txnSize: mutations.length,
    maxCommitTs: fromBigInt(maxCommitTs),
    tryOnePc: true,
  }).finish();
}

function completed(pair: StampedPair, dueMs: number, stamp: string): kvrpcpb.IMutation {
  const { head, prefix, suffix, tail } = pair;
  const key = concatBytes(prefix, encodeArrayKey([dueMs, stamp + latin1(suffix)]));
  if (head === undefined) return { op: Op.Del, key };
  return { op: Op.Put, key, value: Buffer.concat([head, utf8(stamp), tail]) };
}

/** Returns a PrewriteRequest with its timestamps. No snapshot up to `nowTs` may see the commit. */
function stamped(body: Uint8Array, startTs: bigint, nowTs?: bigint): Uint8Array {
  const writer = new WireWriter(Buffer.allocUnsafe(body.length + STAMPS_BYTES_MAX));
  writer.append(body);
  writer.u64Field(TAG_START_TS, startTs);
  if (nowTs !== undefined) writer.u64Field(TAG_MIN_COMMIT_TS, nowTs + 1n);
  return writer.bytes.subarray(0, writer.at);
}

function expiryOf(life: bigint, nowTs: bigint): bigint {
  return life && expiresTsAfter(nowTs, tsPhysical(life));
}

function expiringFrom(body: Uint8Array, nowTs: bigint): Uint8Array {
  const request = decoded(() => kvrpcpb.PrewriteRequest.decode(body));
  const mutations = request.mutations.map(({ expiresTs, key, op, value }) => ({
    op,
    key,
    value,
    expiresTs: fromBigInt(expiryOf(toBigInt(expiresTs), nowTs)),
  }));
  return kvrpcpb.PrewriteRequest.encode({ ...request, mutations }).finish();
}

/** Returns the new value of a key; undefined deletes it, and false leaves it alone. */
function updated(kind: number | undefined, present: Part, operand: Part, value: Part): Part | false {
  if (kind === UPDATE.renew) return present ?? false;
  if (kind === UPDATE.swap) return (present && operand ? equalBytes(present, operand) : present === operand) && value;
  if (kind !== UPDATE.add) return false;
  const sum = smallNumber(present) + smallNumber(operand);
  return !Number.isNaN(sum) && encodeCounter(sum);
}

function smallNumber(part: Part): number {
  const value = part ? Number(decodeCounter(part)) : 0;
  return Math.abs(value) < ADDEND_LIMIT ? value : Number.NaN;
}
