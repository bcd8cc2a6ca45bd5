/**
 * Converts requests of tikvpb.Tikv to commands of txn/: user keys become encoded keys, enum numbers
 * become names. Requests that no client should send get an error, not a failed assertion; TiKV
 * panics on some of them. Source: tikv src/storage/txn/commands/mod.rs.
 */
import { EMPTY_BYTES, err, ok, type Result } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import { CLIENT_SOURCE, kvrpcpb, toBigInt, toNumberSaturating } from "../../../format/pb/index.js";
import type {
  AcquirePessimisticLockRequest,
  AssertionKind,
  AssertionLevel,
  CommitRequest,
  FlushRequest,
  Mutation,
  MutationOp,
  PessimisticAction,
  PrewriteRequest,
  ResolveLockRequest,
  TxnErrorOf,
} from "../../txn/index.js";

type Invalid = TxnErrorOf<"invalidRequest">;
type Decoded<R> = Result<R, Invalid>;

const { Op } = kvrpcpb;
/** By number of kvrpcpb.Op: the ops that a prewrite may have. */
const OPS: ReadonlyMap<number, MutationOp> = new Map([
  [Op.Put, "put"],
  [Op.Del, "delete"],
  [Op.Lock, "lock"],
  [Op.SharedLock, "sharedLock"],
  [Op.Insert, "insert"],
  [Op.CheckNotExists, "checkNotExists"],
]);
/** The ops that have an `expires_ts`. */
const EXPIRING_OPS: ReadonlyMap<number, MutationOp> = new Map([
  [Op.PutExpiring, "put"],
  [Op.InsertExpiring, "insert"],
]);
/** By number of kvrpcpb.Assertion, kvrpcpb.AssertionLevel, PrewriteRequest.PessimisticAction. */
const ASSERTIONS: readonly AssertionKind[] = ["none", "exist", "notExist"];
export const ASSERTION_LEVELS: readonly AssertionLevel[] = ["off", "fast", "strict"];
const ACTIONS: readonly PessimisticAction[] = ["skipPessimisticCheck", "doPessimisticCheck", "doConstraintCheck"];

function invalid(message: string): { readonly ok: false; readonly error: Invalid } {
  return err({ kind: "invalidRequest", message });
}

/** Returns the encoded form of a range's bound. An empty bound stays empty: it is open. */
export function encodedBound(userKey: Uint8Array): Uint8Array {
  return userKey.length === 0 ? EMPTY_BYTES : keyFromRaw(userKey);
}

/** Returns the keys of a request, encoded. */
export function encodedKeys(userKeys: readonly Uint8Array[]): Uint8Array[] {
  return userKeys.map(keyFromRaw);
}

/** Returns a copy: bytes that a lock keeps must not keep the whole message in memory. */
function kept(bytes: Uint8Array): Uint8Array {
  return Uint8Array.from(bytes);
}

/** Returns the for_update_ts that each mutation's lock must have; 0n = no such condition. */
function expectedForUpdateTs(request: kvrpcpb.PrewriteRequest): Decoded<readonly bigint[]> {
  const { mutations, forUpdateTsConstraints } = request;
  const expected = new Array<bigint>(mutations.length).fill(0n);
  for (const { index, expectedForUpdateTs: value } of forUpdateTsConstraints) {
    if (index >= mutations.length) {
      return invalid(
        `prewrite request invalid: for_update_ts constraint set for index ${index} ` +
          `while ${mutations.length} mutations were given`,
      );
    }
    expected[index] = toBigInt(value);
  }
  return ok(expected);
}

/**
 * Returns the mutations of a prewrite. TiKV drops those for which a pessimistic transaction names
 * no action; here that is an error, because a dropped mutation is a lost write.
 */
function mutationsOf(request: kvrpcpb.PrewriteRequest, pessimistic: boolean): Decoded<Mutation[]> {
  const { mutations, pessimisticActions } = request;
  if (pessimistic && pessimisticActions.length < mutations.length) {
    return invalid(
      `prewrite request invalid: ${pessimisticActions.length} pessimistic actions ` +
        `for ${mutations.length} mutations`,
    );
  }
  const expected = expectedForUpdateTs(request);
  if (!expected.ok) return expected;
  const out: Mutation[] = [];
  for (const [index, mutation] of mutations.entries()) {
    const action = pessimistic ? (pessimisticActions[index] as number) : 0;
    const decoded = mutationOf("prewrite", mutation, {
      pessimisticAction: ACTIONS[action] ?? "skipPessimisticCheck",
      expectedForUpdateTs: expected.value[index] as bigint,
    });
    if (!decoded.ok) return decoded;
    out.push(decoded.value);
  }
  return ok(out);
}

/** Returns one mutation of a prewrite or flush. */
function mutationOf(
  command: "prewrite" | "flush",
  { assertion, expiresTs: givenTs, key, op: number, value }: kvrpcpb.Mutation,
  { pessimisticAction, expectedForUpdateTs }: Expected,
): Decoded<Mutation> {
  const op = OPS.get(number) ?? EXPIRING_OPS.get(number);
  if (op === undefined) return invalid(`mismatch Op in ${command} mutations: ${number}`);
  const expiresTs = toBigInt(givenTs);
  if (EXPIRING_OPS.has(number) !== (expiresTs !== 0n)) {
    return invalid(
      `${command} request invalid: Op ${Op[number]} with expires_ts ${expiresTs}; ` +
        "PutExpiring and InsertExpiring need an expires_ts, and no other Op has one",
    );
  }
  const mutation: Mutation = {
    op,
    key: keyFromRaw(key),
    value: op === "put" || op === "insert" ? value : EMPTY_BYTES,
    assertion: ASSERTIONS[assertion] ?? "none",
    pessimisticAction,
    expectedForUpdateTs,
  };
  return ok(expiresTs === 0n ? mutation : { expiresTs, ...mutation });
}

/** What a pessimistic transaction expects of the lock on a key. */
type Expected = Pick<Mutation, "pessimisticAction" | "expectedForUpdateTs">;
const NOTHING_EXPECTED: Expected = {
  pessimisticAction: "skipPessimisticCheck",
  expectedForUpdateTs: 0n,
};

/** Returns the command of a KvFlush. Err: an op that cannot be written. */
export function flushRequest(request: kvrpcpb.FlushRequest): Decoded<FlushRequest> {
  const mutations: Mutation[] = [];
  for (const mutation of request.mutations) {
    const decoded = mutationOf("flush", mutation, NOTHING_EXPECTED);
    if (!decoded.ok) return decoded;
    mutations.push(decoded.value);
  }
  return ok({
    kind: "flush",
    mutations,
    primary: kept(request.primaryKey),
    startTs: toBigInt(request.startTs),
    generation: toBigInt(request.generation),
    lockTtlMs: toBigInt(request.lockTtl),
    isRetryRequest: request.context?.isRetryRequest ?? false,
    assertionLevel: ASSERTION_LEVELS[request.assertionLevel] ?? "off",
    txnSource: toBigInt(request.context?.txnSource ?? 0),
  });
}

/**
 * Returns the command of a KvPrewrite. Err: an op that cannot be prewritten, or arrays whose
 * lengths do not match.
 */
export function prewriteRequest(request: kvrpcpb.PrewriteRequest): Decoded<PrewriteRequest> {
  const forUpdateTs = toBigInt(request.forUpdateTs);
  if (request.txnFileChunks.length > 0) return invalid("transaction files are not supported");
  const mutations = mutationsOf(request, forUpdateTs !== 0n);
  if (!mutations.ok) return mutations;
  const readTs = snapshotOfRetry(request.context, forUpdateTs);
  return ok({
    ...(readTs !== undefined && { readTs }),
    kind: "prewrite",
    mutations: mutations.value,
    primary: kept(request.primaryLock),
    startTs: toBigInt(request.startVersion),
    lockTtlMs: toBigInt(request.lockTtl),
    forUpdateTs,
    txnSize: toBigInt(request.txnSize),
    minCommitTs: toBigInt(request.minCommitTs),
    maxCommitTs: toBigInt(request.maxCommitTs),
    skipConstraintCheck: request.skipConstraintCheck,
    isRetryRequest: request.context?.isRetryRequest ?? false,
    secondaries: request.useAsyncCommit ? request.secondaries : undefined,
    useAsyncCommit: request.useAsyncCommit,
    tryOnePc: request.tryOnePc,
    assertionLevel: ASSERTION_LEVELS[request.assertionLevel] ?? "off",
    txnSource: toBigInt(request.context?.txnSource ?? 0),
  });
}

/** Returns the `readTs` of a prewrite. Our client has read the keys that it has not locked at for_update_ts. */
export function snapshotOfRetry(context: kvrpcpb.IContext | null, forUpdateTs: bigint): bigint | undefined {
  return forUpdateTs !== 0n && context?.requestSource === CLIENT_SOURCE ? forUpdateTs : undefined;
}

/** Returns the command of a KvCommit. */
export function commitRequest({ commitVersion, keys, startVersion }: kvrpcpb.CommitRequest): CommitRequest {
  return {
    kind: "commit",
    keys: encodedKeys(keys),
    startTs: toBigInt(startVersion),
    commitTs: toBigInt(commitVersion),
  };
}

/** Returns the command of a KvPessimisticLock. Err: an op that is no pessimistic lock. */
export function pessimisticLockRequest(
  request: kvrpcpb.PessimisticLockRequest,
): Decoded<AcquirePessimisticLockRequest> {
  const wrong = request.mutations.find(({ op }) => op !== Op.PessimisticLock && op !== Op.SharedPessimisticLock);
  if (wrong !== undefined) {
    return invalid(`mismatch Op in pessimistic lock mutations: ${wrong.op}`);
  }
  return ok({
    kind: "acquirePessimisticLock",
    keys: request.mutations.map(({ key, assertion, op }) => ({
      key: keyFromRaw(key),
      shouldNotExist: assertion === kvrpcpb.Assertion.NotExist,
      ...(op === Op.SharedPessimisticLock && { isShared: true }),
    })),
    primary: kept(request.primaryLock),
    startTs: toBigInt(request.startVersion),
    lockTtlMs: toBigInt(request.lockTtl),
    isFirstLock: request.isFirstLock,
    forUpdateTs: toBigInt(request.forUpdateTs),
    waitTimeoutMs: toNumberSaturating(request.waitTimeout),
    currentMs: toNumberSaturating(request.currentMs) || undefined,
    liveTxns: request.liveTxns.map((ts) => toBigInt(ts)),
    returnValues: request.returnValues,
    checkExistence: request.checkExistence,
    minCommitTs: toBigInt(request.minCommitTs),
    lockOnlyIfExists: request.lockOnlyIfExists,
    allowLockWithConflict: request.wakeUpMode === kvrpcpb.PessimisticLockWakeUpMode.WakeUpModeForceLock,
    resourceGroupTag: kept(request.context?.resourceGroupTag ?? EMPTY_BYTES),
  });
}

/** Returns the command of a KvResolveLock. Err: keys without start_version. */
export function resolveLockRequest(request: kvrpcpb.ResolveLockRequest): Decoded<ResolveLockRequest> {
  const startTs = toBigInt(request.startVersion);
  if (startTs === 0n && request.keys.length > 0) {
    return invalid("resolve lock request invalid: keys are given without start_version");
  }
  const txns = new Map<bigint, bigint>();
  if (startTs !== 0n) txns.set(startTs, toBigInt(request.commitVersion));
  else for (const { txn, status } of request.txnInfos) txns.set(toBigInt(txn), toBigInt(status));
  return ok({ kind: "resolveLock", txns, keys: encodedKeys(request.keys) });
}
