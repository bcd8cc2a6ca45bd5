/**
 * UnsafeDestroyRange, with which TiDB's GC removes a dropped table: deletes a range from this store's
 * engine, without Raft. The range may hold most of the store. A binding without range deletes takes it
 * in slices, because one batch would hold up all other writes until its last key is gone.
 */
import { ok } from "../../../base/index.js";
import type { Engine } from "../../../engine/index.js";
import { type KeySpan, spansOverlap } from "../../../format/region/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { deleteSpan, type RegionRouter } from "../../raftstore/index.js";
import { closingFailure, keyFailure } from "../errors.js";
import type { Reply } from "../request.js";
import type { CheckLeaderPort } from "../resolved_ts/leaders.js";

export interface DestroyRangeDeps {
  readonly engine: Engine;
  readonly scheduler: JobScheduler;
  readonly router: Pick<RegionRouter, "delegates" | "send">;
}

/** Resolves when the deletion is durable, or when `signal` says that the store stops. */
export async function destroyRange(
  span: KeySpan,
  { engine, router, scheduler }: DestroyRangeDeps,
  signal: AbortSignal,
): Promise<Reply<void>> {
  let giveUp = (): void => {};
  const isWhole = await new Promise<boolean>((resolve, reject) => {
    giveUp = () => resolve(false);
    signal.addEventListener("abort", giveUp);
    const write = (bytes: Uint8Array, sync: boolean, done: () => void): void => {
      engine.writeBytes(bytes, { sync }).then(done, reject);
    };
    deleteSpan({ port: { engine, write }, scheduler, signal, onUnreadable: reject }, span, () => resolve(true));
  }).finally(() => signal.removeEventListener("abort", giveUp));
  if (!isWhole) return closingFailure();
  await engine.sync();
  for (const { region, regionId } of router.delegates()) {
    if (spansOverlap(region, span)) router.send(regionId, { kind: "deleted", deleted: { ranges: 1 } });
  }
  return ok(undefined);
}

interface TellDeps {
  readonly router: Pick<RegionRouter, "delegates" | "storeId">;
  readonly checkLeader?: Pick<CheckLeaderPort, "tellDestroyed">;
}

/**
 * Tells the stores of the other replicas that `span` is destroyed here, so that they end its watches too. Each store
 * gets its own request, at its own time. If only this store ended them, a watch would miss the deletion by moving from
 * a leader that has yet to make it to one that has made it long before.
 *
 * Fails if one of them has not recorded it, so that the caller repeats the request, as TiDB's GC does.
 */
export async function tellOtherReplicas(span: KeySpan, { checkLeader, router }: TellDeps): Promise<Reply<void>> {
  const others = new Set<number>();
  for (const { region } of router.delegates()) {
    if (spansOverlap(region, span)) for (const { storeId } of region.peers) others.add(storeId);
  }
  others.delete(router.storeId);
  const keys = { start: span.startKey, end: span.endKey };
  const answers = await Promise.all([...others].map((storeId) => checkLeader?.tellDestroyed?.(storeId, keys)));
  const silent = [...others].find((_, at) => answers[at] === false);
  if (silent === undefined) return ok(undefined);
  const what = `the range is deleted on this store, but store ${silent} has not confirmed that it ended its watches`;
  return keyFailure(`${what}; repeat the request when that store is available`);
}
