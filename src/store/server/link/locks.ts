/**
 * The direct calls that take pessimistic locks. They are the only ones that wait for another transaction's function.
 */

import { assert, type Clock, KIB } from "../../../base/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import {
  DECLINED,
  type LinkCaller,
  type LinkResponse,
  LOCKED_KEYS_MAX,
  PREFETCHED_KEYS_MAX,
  packLockResponse,
  READ_BYTES_MAX,
  type TimestampSource,
} from "../../../rpc/link/index.js";
import { newExecDetails, type TxnContext, type TxnStorage } from "../../storage/index.js";
import type { AcquirePessimisticLockRequest, PessimisticLockKeyResult } from "../../txn/index.js";
import { unavailable } from "../grpc_status.js";
import { answered } from "../rpc.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { legacyFields } from "../txn/lock_handlers.js";
import { encodedKeys, pessimisticLockRequest } from "../txn/requests.js";
import { BATCH_GET, readPairs, type ThrottleRead, valuesOf } from "./reads.js";

/** The most keys that share a command, and so a write if their locks do not stay in memory. */
const COMMAND_KEYS_MAX = 256;
/** Bounds the bytes that a command reads, because the size of a long value is unknown until then. */
const COMMAND_LONG_VALUES_MAX = 4;
const NO_WAIT = -1;
/** Values of more bytes are not read ahead for a transaction, which may not need them. */
const PREFETCHED_BYTES_MAX = 64 * KIB;

interface LockCall {
  readonly txn: TxnStorage;
  readonly timestamps: TimestampSource;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly ctx: TxnContext;
  readonly caller: LinkCaller;
  readonly admit: ThrottleRead;
  /** Called when it begins to wait for another transaction. */
  readonly onWait?: () => void;
}

/** The first keys of a request, as far as they are locked. */
interface Taken {
  readonly results: PessimisticLockKeyResult[];
  /** By command. */
  readonly places: { readonly ctx: TxnContext; readonly keys: Uint8Array[] }[];
  /** The newest version of those keys, if that is above the request's for_update_ts. */
  forUpdateTs: bigint;
  /** Why the next key is not locked. Without either, the client asks again. */
  error?: kvrpcpb.IKeyError;
  undetermined?: string;
}

/** Ends a read of the budget without an answer. It is never sent. */
const WAITING = unavailable("the call waits for a lock");

/**
 * As lockInOrder(), for a call that returns values. It counts as a read until it waits for another transaction: it may
 * do that for a second, and must not keep the calls for free keys waiting meanwhile.
 */
export async function lockWithinBudget(
  call: LockCall,
  message: kvrpcpb.PessimisticLockRequest,
  reads: readonly Uint8Array[] | undefined,
): Promise<LinkResponse> {
  let locking: Promise<LinkResponse> | undefined;
  const served = await call.admit(BATCH_GET, () => {
    const { promise, resolve } = Promise.withResolvers<LinkResponse>();
    locking = lockInOrder({ ...call, onWait: () => resolve(WAITING) }, message, reads);
    return Promise.race([locking, promise]);
  });
  return served === WAITING && locking ? locking : served;
}

/**
 * Locks the keys in order, by TiKV's fair locking: a request that is woken takes the lock at once, whatever was
 * committed meanwhile. It stops at the first key that it cannot lock. If it locks all, it reads `reads` afterwards.
 */
export async function lockInOrder(
  call: LockCall,
  message: kvrpcpb.PessimisticLockRequest,
  reads: readonly Uint8Array[] | undefined,
): Promise<LinkResponse> {
  const { admit, caller, ctx, timestamps, txn } = call;
  const parsed = pessimisticLockRequest(message);
  const isTooLarge = message.mutations.length > LOCKED_KEYS_MAX || (reads?.length ?? 0) > PREFETCHED_KEYS_MAX;
  if (!parsed.ok || isTooLarge) return DECLINED;
  const request = parsed.value;
  const taken = await take(call, request);
  const { error, forUpdateTs, results, undetermined } = taken;
  if (undetermined !== undefined) return unavailable(undetermined);
  if (caller.cancelled) {
    // Nobody knows of these locks, and they would stay for their whole TTL.
    await giveBack(txn, request.startTs, taken);
    return DECLINED;
  }
  if (results.length === 0 && error === undefined) return DECLINED;
  const response = kvrpcpb.PessimisticLockResponse.encode({
    errors: error ? [error] : [],
    ...legacyFields(results),
  }).finish();
  const isReading = reads !== undefined && results.length === request.keys.length;
  if (!isReading && forUpdateTs === request.forUpdateTs) return packLockResponse({ response, forUpdateTs: undefined });
  // The client will read at this timestamp, so it must come from PD: a commit_ts may be one that PD has not reached.
  // It is taken while the locks are held. Every commit of these keys so far lies at or below it, and none can follow.
  const nowTs = await timestamps(1);
  if (typeof nowTs !== "bigint") return packLockResponse({ response, forUpdateTs: 0n });
  // A commit with adds sends an older for_update_ts than that of its locks, and must still follow that version.
  if (nowTs < forUpdateTs) txn.maxTs.tryRaise(forUpdateTs);
  if (!isReading || nowTs < forUpdateTs)
    return packLockResponse({ response, forUpdateTs: nowTs > forUpdateTs ? nowTs : forUpdateTs });
  const answer = (read: Uint8Array) => packLockResponse({ response, forUpdateTs: nowTs, read });
  if (reads.length === 0) return answer(DECLINED);
  const keys = encodedKeys(reads);
  const read = await admit(BATCH_GET, () =>
    answered(readPairs(txn, ctx, keys, nowTs, PREFETCHED_BYTES_MAX), (pairs) =>
      answer(valuesOf(keys, pairs, PREFETCHED_BYTES_MAX)),
    ),
  );
  // Whatever has become of the read, the client must learn of its locks.
  return read instanceof Uint8Array && read[0] === 0 ? read : answer(DECLINED);
}

/**
 * All keys share the time that the request may wait. The client has chosen the TTL of the locks by that time, and
 * cannot prolong them before it has the answer.
 */
async function take(call: LockCall, request: AcquirePessimisticLockRequest): Promise<Taken> {
  const { caller, clock, txn } = call;
  const taken: Taken = { results: [], places: [], forUpdateTs: request.forUpdateTs };
  const { results } = taken;
  const beganMs = clock.monotonicMs();
  const endMs = request.waitTimeoutMs > 0 ? beganMs + request.waitTimeoutMs : Infinity;
  // A command that reads may end early, and would have latched its other keys in vain. So such commands grow gradually.
  let most = request.returnValues ? 1 : COMMAND_KEYS_MAX;
  let bytes = 0;
  while (results.length < request.keys.length && !caller.cancelled && bytes <= READ_BYTES_MAX) {
    const leftMs = Math.ceil(endMs - clock.monotonicMs());
    if (leftMs <= 0 && results.length > 0) break;
    const { ctx, keys } = await inOneRegion(call, request.keys.slice(results.length, results.length + most));
    const waitMs = Math.min(request.waitTimeoutMs, Math.max(1, leftMs));
    const command: AcquirePessimisticLockRequest = {
      ...request,
      keys,
      isFirstLock: request.isFirstLock && results.length === 0,
      waitTimeoutMs: keys.length === 1 ? waitMs : NO_WAIT,
      currentMs: request.currentMs && request.currentMs + clock.monotonicMs() - beganMs,
      allowLockWithConflict: true,
      isInOrder: true,
      longValuesMax: request.returnValues ? COMMAND_LONG_VALUES_MAX : Infinity,
    };
    const details = newExecDetails();
    details.onLockWait = call.onWait;
    const reply = await txn.run<"acquirePessimisticLock">(ctx, command, details);
    if (!reply.ok && reply.error.type === "region") {
      const { error } = reply.error;
      return error.kind === "undetermined" ? { ...taken, undetermined: error.message } : taken;
    }
    let failure = !reply.ok && reply.error.type === "txn" ? reply.error.error : undefined;
    const place = { ctx, keys: [] as Uint8Array[] };
    for (const [i, result] of reply.ok ? reply.value.results.entries() : []) {
      if (result.type === "failed") {
        failure = result.error;
        break;
      }
      if (result.type === "lockedWithConflict" && result.conflictTs > taken.forUpdateTs)
        taken.forUpdateTs = result.conflictTs;
      const found = request.returnValues && "value" in result ? result : { value: undefined };
      results.push({ ...found, type: "value" });
      place.keys.push((keys[i] as (typeof keys)[number]).key);
      bytes += found.value?.length ?? 0;
    }
    if (place.keys.length > 0) taken.places.push(place);
    const isComplete = place.keys.length === keys.length;
    assert(!isComplete || failure === undefined, "a command that has locked its keys has not failed");
    if (!isComplete && keys.length === 1) {
      // A request by Region reports an invalid one, as that for a shared lock while some store knows none.
      const isReported = failure !== undefined && failure.kind !== "invalidRequest";
      return failure && isReported ? { ...taken, error: keyErrorToProto(failure) } : taken;
    }
    // Only a command of one key can wait in the queue of that key, and an error of several does not tell whose it is.
    if (!reply.ok || failure !== undefined) most = 1;
    else most = request.returnValues ? Math.min(2 * place.keys.length, COMMAND_KEYS_MAX) : COMMAND_KEYS_MAX;
  }
  return taken;
}

async function giveBack(txn: TxnStorage, startTs: bigint, { forUpdateTs, places }: Taken): Promise<void> {
  for (const { ctx, keys } of places)
    await txn.run(ctx, { kind: "pessimisticRollback", startTs, forUpdateTs, keys }, newExecDetails());
}

/** Returns the first of `wanted`, as far as they lie in one Region, and the context of that. */
async function inOneRegion(
  { ctx: given, txn }: LockCall,
  wanted: AcquirePessimisticLockRequest["keys"],
): Promise<{ ctx: TxnContext; keys: AcquirePessimisticLockRequest["keys"] }> {
  for (let keys = wanted; ; keys = keys.slice(0, keys.length >> 1)) {
    const ctx = await txn.across(
      given,
      keys.map(({ key }) => key),
    );
    if (ctx.span === undefined || keys.length === 1) return { ctx, keys };
  }
}
