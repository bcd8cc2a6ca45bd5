/**
 * The region commands of clients: split, and the log index up to which a replica must apply before
 * it reads. Not here: PD's operators, which go to the peers directly.
 * Source: tikv src/server/service/kv.rs split_region, read_index.
 */

import { compareBytes, equalBytes, ok } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import {
  type AdminResult,
  type CommandResult,
  checkRequest,
  type PeerMsg,
  type RegionRouter,
} from "../../raftstore/index.js";
import type { RawFormat } from "../../raw/index.js";
import type { LockInfo } from "../../txn/index.js";
import { type Failure, regionFailure, undelivered } from "../errors.js";
import type { Reply, RequestContext } from "../request.js";
import type { ReadCheck } from "./read_check.js";
import { decodeVerdict, encodeChecks } from "./read_check.js";

/** Returns region keys, ascending, each once. */
function regionKeys(userKeys: readonly Uint8Array[], encode: (key: Uint8Array) => Uint8Array): Uint8Array[] {
  const keys = userKeys.map(encode).sort(compareBytes);
  return keys.filter((key, i) => i === 0 || !equalBytes(key, keys[i - 1] as Uint8Array));
}

/** Sends a message to the peer of a region, and resolves with what the peer passes to `done`. */
export function ask<T, R>(
  router: RegionRouter,
  { regionId }: RequestContext,
  messageOf: (done: (result: CommandResult<T>) => void) => PeerMsg,
  select: (value: T) => R,
): Promise<Reply<R>> {
  return new Promise((resolve) => {
    const message = messageOf((result) => resolve(result.ok ? ok(select(result.value)) : regionFailure(result.error)));
    const sent = router.send(regionId, message);
    if (sent !== "sent") resolve(regionFailure(undelivered(sent, regionId)));
  });
}

/** Raises max_ts. Resolves with a failure if the timestamp is ahead of PD's clock. */
export type RaiseMaxTs = (ts: bigint) => Promise<Failure | undefined>;

/** Returns the commands over `router`; raw split keys are encoded as `format` encodes keys. */
export function regionAdmin(router: RegionRouter, format: RawFormat, raise: RaiseMaxTs): RegionAdmin {
  return {
    split: (ctx, userKeys, isRaw) =>
      ask(
        router,
        ctx,
        (done) => ({
          kind: "splitRegion",
          request: {
            confVer: ctx.confVer,
            version: ctx.version,
            splitKeys: regionKeys(userKeys, isRaw ? format.encodeKey : keyFromRaw),
            reason: "client",
            done,
          },
        }),
        ({ regions }: AdminResult): readonly Region[] => regions,
      ),
    readIndex: (ctx, check) => readIndex(router, raise, ctx, check),
  };
}

/** `check` is what leaders check for replica reads (read_check.ts). */
async function readIndex(
  router: RegionRouter,
  raise: RaiseMaxTs,
  ctx: RequestContext,
  check: ReadCheck | undefined,
): Promise<Reply<ReadIndexResult>> {
  const found = checkRequest(ctx, router.storeId, (id) => router.delegate(id), "replica");
  if (!found.ok) return regionFailure(found.error);
  // The leader accepts any timestamp: one ahead of PD must be refused here.
  const refused = check === undefined ? undefined : await raise(check.ts);
  if (refused !== undefined) return refused;
  const replicaRead = !found.value.isLeader;
  const checks = check === undefined ? {} : { check: encodeChecks([check]) };
  return ask<{ readonly readIndex: number; readonly verdict: Uint8Array }, ReadIndexResult>(
    router,
    ctx,
    (done) => ({ kind: "read", command: { header: ctx, replicaRead, ...checks, done } }),
    (confirmed) => {
      const [locked] = decodeVerdict(confirmed.verdict);
      return locked === undefined ? { readIndex: BigInt(confirmed.readIndex) } : { locked };
    },
  );
}

/**
 * The leader's answer to a replica read: the index up to which to apply, or the lock that blocks
 * it.
 */
export type ReadIndexResult = { readonly readIndex: bigint } | { readonly locked: LockInfo };

/** Commands on regions. */
export interface RegionAdmin {
  /**
   * Splits a region at user keys, raw ones or those of transactions. Resolves with the resulting
   * regions in key order. Err as the peer answers: not the leader, epoch does not match, keys
   * outside the region.
   */
  split(ctx: RequestContext, userKeys: readonly Uint8Array[], isRaw: boolean): Promise<Reply<readonly Region[]>>;
  /**
   * Resolves with a log index that covers every acknowledged write; any replica may be asked. With
   * a check, the leader raises max_ts to its `ts`; if a memory lock of the leader blocks such a
   * read, that lock is the answer instead.
   */
  readIndex(ctx: RequestContext, check?: ReadCheck): Promise<Reply<ReadIndexResult>>;
}
