/** The direct calls that wait for other transactions: pessimistic locks, and reservations. */

import { EMPTY_BYTES, equalBytes, KIB } from "../../../base/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import {
  DECLINED,
  type LinkAnswer,
  type LinkCaller,
  NO_GRANT,
  PREFETCHED_KEYS_MAX,
  packGrant,
  packLockAnswer,
  READ_BYTES_MAX,
  RESERVED_KEYS_MAX,
  type ReserveRequest,
  type TimestampSource,
} from "../../../rpc/link/index.js";
import { newExecDetails, type TxnContext, type TxnStorage } from "../../storage/index.js";
import type { AcquirePessimisticLockRequest, PessimisticLockKeyResult } from "../../txn/index.js";
import { unavailable } from "../grpc_status.js";
import { answered } from "../rpc.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { legacyFields } from "../txn/lock_handlers.js";
import { encodedKeys } from "../txn/requests.js";
import { type Admit, BATCH_GET, readPairs, valuesOf } from "./reads.js";

/** Values of more bytes are left to the reads of the transaction, which may not need them. */
const PREFETCHED_BYTES_MAX = 64 * KIB;

export interface WaitingCall {
  readonly txn: TxnStorage;
  readonly timestamps: TimestampSource;
  readonly ctx: TxnContext;
  readonly caller: LinkCaller;
}

/**
 * Locks the keys in order, by TiKV's fair locking: a request that is woken takes the lock at once, whatever was
 * committed meanwhile. It stops at the first key that it cannot lock.
 */
export async function lockInOrder(
  { caller, ctx: given, timestamps, txn }: WaitingCall,
  request: AcquirePessimisticLockRequest,
): Promise<LinkAnswer> {
  const results: PessimisticLockKeyResult[] = [];
  const places: { ctx: TxnContext; key: Uint8Array }[] = [];
  const errors: kvrpcpb.IKeyError[] = [];
  let { forUpdateTs } = request;
  let bytes = 0;
  for (const wanted of request.keys) {
    const { key } = wanted;
    const ctx = await txn.across(given, [key]);
    const isFirstLock = request.isFirstLock && results.length === 0;
    const one = { ...request, keys: [wanted], isFirstLock, allowLockWithConflict: true };
    const reply = await txn.run<"acquirePessimisticLock">(ctx, one, newExecDetails());
    if (!reply.ok) {
      if (reply.error.type === "txn") errors.push(keyErrorToProto(reply.error.error));
      else if (reply.error.error.kind === "undetermined")
        return unavailable(reply.error.error.message);
      break;
    }
    const result = reply.value.results[0] as PessimisticLockKeyResult;
    if (result.type === "failed") {
      errors.push(keyErrorToProto(result.error));
      break;
    }
    if (result.type === "lockedWithConflict" && result.conflictTs > forUpdateTs)
      forUpdateTs = result.conflictTs;
    const found = request.returnValues && "value" in result ? result : { value: undefined };
    results.push({ ...found, type: "value" });
    places.push({ ctx, key });
    bytes += found.value?.length ?? 0;
    if (caller.cancelled || bytes > READ_BYTES_MAX) break;
  }
  if (caller.cancelled) {
    // Nobody knows of these locks, and they would stay for their whole TTL.
    const undo = { kind: "pessimisticRollback", startTs: request.startTs, forUpdateTs } as const;
    for (const { ctx, key } of places)
      await txn.run(ctx, { ...undo, keys: [key] }, newExecDetails());
  }
  if (caller.cancelled || results.length + errors.length === 0) return DECLINED;
  const response = kvrpcpb.PessimisticLockResponse.encode({
    errors,
    ...legacyFields(results),
  }).finish();
  if (forUpdateTs === request.forUpdateTs)
    return packLockAnswer({ response, forUpdateTs: undefined });
  // The client will read at it, and a commit_ts may be one that PD has not reached.
  const nowTs = await timestamps(1);
  if (typeof nowTs !== "bigint") return packLockAnswer({ response, forUpdateTs: 0n });
  return packLockAnswer({ response, forUpdateTs: nowTs > forUpdateTs ? nowTs : forUpdateTs });
}

/** Waits for the turn of a transaction, and answers with all that its next run needs to begin. */
export async function reserveKeys(
  { caller, ctx, timestamps, txn }: WaitingCall,
  request: ReserveRequest,
  admit: Admit,
): Promise<LinkAnswer> {
  const { id, isLast } = request;
  const keys = encodedKeys(request.keys);
  const [first] = keys;
  if (first === undefined || keys.length > RESERVED_KEYS_MAX) return DECLINED;
  const outcome = await txn.reservations.reserve({ id, keys, isLast, gone: caller.gone });
  if (outcome !== "granted") return outcome === "waiting" ? NO_GRANT : DECLINED;
  const ts = (await txn.whenUnlocked(ctx, keys)) && (await timestamps(1));
  if (typeof ts !== "bigint" || caller.cancelled) {
    txn.reservations.release(id);
    return DECLINED;
  }
  txn.reservations.renew(id, first, isLast ? ts : undefined);
  if (keys.length + request.reads.length > PREFETCHED_KEYS_MAX)
    return packGrant({ ts, changed: EMPTY_BYTES, read: DECLINED });
  const all = [...keys, ...encodedKeys(request.reads)];
  return admit(BATCH_GET, () =>
    answered(readPairs(txn, ctx, all, ts, PREFETCHED_BYTES_MAX), (pairs) => {
      const newer = pairs?.filter((pair) => "commitTs" in pair && pair.commitTs > id) ?? [];
      const changed = Uint8Array.from(keys, (key) =>
        Number(newer.some((pair) => equalBytes(pair.key, key))),
      );
      return packGrant({ ts, changed, read: valuesOf(all, pairs, PREFETCHED_BYTES_MAX) });
    }),
  );
}
