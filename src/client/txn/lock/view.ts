/** Locks of transactions, decoded from protobuf. Pure. */
import { tsPhysical } from "../../../format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../../format/pb/index.js";

/** A kvrpcpb.LockInfo with plain values; keys are copies, in request form. */
export interface LockView {
  readonly key: Uint8Array;
  readonly primary: Uint8Array;
  readonly startTs: bigint;
  /** 0n means that the lock has expired, regardless of its age. */
  readonly ttlMs: bigint;
  readonly txnSize: bigint;
  readonly isPessimistic: boolean;
  readonly forUpdateTs: bigint;
  readonly isAsync: boolean;
  readonly minCommitTs: bigint;
  readonly secondaries: readonly Uint8Array[];
}

/** Decodes and copies a LockInfo. */
export function lockView(info: kvrpcpb.LockInfo): LockView {
  return {
    key: new Uint8Array(info.key),
    primary: new Uint8Array(info.primaryLock),
    startTs: toBigInt(info.lockVersion),
    ttlMs: toBigInt(info.lockTtl),
    txnSize: toBigInt(info.txnSize),
    isPessimistic: info.lockType === kvrpcpb.Op.PessimisticLock,
    forUpdateTs: toBigInt(info.lockForUpdateTs),
    isAsync: info.useAsyncCommit,
    minCommitTs: toBigInt(info.minCommitTs),
    secondaries: info.secondaries.map((key) => new Uint8Array(key)),
  };
}

/** Returns the time until a lock expires, seen at `nowTs`, ms; negative if it has expired. */
export function remainingMs(startTs: bigint, ttlMs: bigint, nowTs: bigint): number {
  return Number(tsPhysical(startTs) + ttlMs - tsPhysical(nowTs));
}
