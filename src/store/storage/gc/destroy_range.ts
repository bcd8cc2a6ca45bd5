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
import { closingFailure } from "../errors.js";
import type { Reply } from "../request.js";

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
