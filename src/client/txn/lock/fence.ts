/**
 * Determines from its keys the outcome of a transaction that prewrites alone can commit (1PC or async commit). The
 * check is also a *fence*: a store that finds neither a lock nor a commit writes a rollback record, so a prewrite that
 * arrives later fails.
 */

import { EMPTY_BYTES } from "../../../base/index.js";
import { fromBigInt, toBigInt } from "../../../format/pb/index.js";
import { FENCE_PATH } from "../../../rpc/link/index.js";
import type { ClientParts } from "../../connect.js";
import type { Backoffer } from "../../region/backoff.js";
import type { SendKeys } from "../../region/chunks.js";
import { RELOAD } from "../../region/request.js";
import { CommitUndeterminedError, GcTooEarlyError } from "../errors.js";
import { errorOf } from "../key_error.js";
import { lockView } from "./view.js";

interface FenceDeps {
  readonly parts: ClientParts;
  sendKeys(keys: readonly Uint8Array[], op: Backoffer, send: SendKeys): Promise<void>;
}

export interface FencedTxn {
  readonly startTs: bigint;
  /** The keys that the transaction locks, except keys already known to have an async commit lock. */
  readonly keys: readonly Uint8Array[];
  /** The greatest min_commit_ts of those known locks; 0n if there are none. */
  readonly minCommitTs: bigint;
}

export type FenceOutcome =
  | { readonly kind: "committed"; readonly commitTs: bigint }
  /** No commit exists, and none can follow. */
  | { readonly kind: "rolledBack" }
  /** All keys are locked, some for two phases, so the primary decides. `minCommitTs` is that of the async locks. */
  | { readonly kind: "prewritten"; readonly minCommitTs: bigint };

/**
 * No commit was found and none can follow, but GC may have removed the record of one. If the transaction still has a
 * lock, it counts as rolled back, because GC resolves the locks of committed transactions first.
 */
interface Collected {
  readonly kind: "collected";
  readonly gcSafePoint: bigint;
}

export async function fence(
  { keys, minCommitTs, startTs }: FencedTxn,
  context: FenceDeps,
  op: Backoffer,
): Promise<FenceOutcome | Collected> {
  const { mode, sender } = context.parts;
  let commitTs = minCommitTs;
  let decided: bigint | undefined;
  let gcSafePoint = 0n;
  let isAsync = true;
  await context.sendKeys(keys, op, async (region, part, partOp) => {
    const body = { keys: part, startVersion: fromBigInt(startTs) };
    const response = await sender.send(region, "CheckSecondaryLocks", body, partOp);
    if (response === RELOAD) return RELOAD;
    if (response.error !== null) throw errorOf(response.error, startTs, mode);
    // One Region may still have the commit record although GC has removed it from another.
    if (response.locks.length < part.length) decided ||= toBigInt(response.commitTs);
    gcSafePoint ||= toBigInt(response.gcSafePoint);
    for (const lock of response.locks.map(lockView)) {
      isAsync &&= lock.isAsync;
      if (lock.isAsync && lock.minCommitTs > commitTs) commitTs = lock.minCommitTs;
    }
    return response;
  });
  if (decided === undefined && !isAsync) return { kind: "prewritten", minCommitTs: commitTs };
  commitTs = decided ?? commitTs;
  if (commitTs !== 0n) return { kind: "committed", commitTs };
  return gcSafePoint === 0n ? { kind: "rolledBack" } : { kind: "collected", gcSafePoint };
}

/** Fences the caller's own transaction. After "rolledBack" it is safe to write again. Throws CommitUndetermined. */
export async function fenceOwn(
  startTs: bigint,
  keys: readonly Uint8Array[],
  context: FenceDeps,
  op: Backoffer,
): Promise<FenceOutcome> {
  try {
    const outcome = await fence({ startTs, keys, minCommitTs: 0n }, context, op);
    if (outcome.kind === "collected") throw new GcTooEarlyError(startTs, outcome.gcSafePoint);
    return outcome;
  } catch (error) {
    throw new CommitUndeterminedError(startTs, error);
  }
}

/**
 * Waits for the direct writes whose start_ts was chosen by this process's store. The client does not know that
 * start_ts, so it cannot stop them with a rollback record.
 */
export async function fenceStamped({ parts }: FenceDeps, op: Backoffer): Promise<void> {
  const { direct } = parts.rpc;
  while (direct?.stampsWrites) {
    const limits = {
      timeoutMs: op.leftMs(),
      mostMs: op.leftMs(),
      signal: op.signal,
      hasMoved: undefined,
    };
    const reply = await direct.call(FENCE_PATH, EMPTY_BYTES, limits, "");
    if (reply.ok) return;
    await op.wait("tikvRpc", reply.error.message);
  }
}
