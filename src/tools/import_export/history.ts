/** Where the past of a cluster begins, for the commands that take a point in time, and for a restore. */
import { ToolError } from "../../base/index.js";
import { composeTs, FIRST_REAL_TS } from "../../format/codec/index.js";
import type { History, PdClient } from "../../pd_client/index.js";
import { askPd, PdRefusal, unlessMissing } from "./pd_http.js";
import { patiently } from "./pd_retry.js";
import { pointInTimeText } from "./time.js";

/** Returns 0n if PD does not know it, or the user may not ask. */
async function bootstrapTs(pd: PdClient): Promise<bigint> {
  const status = await askPd(pd, "GET", "cluster/status").catch((error: unknown) => {
    if (!(error instanceof PdRefusal)) throw error;
  });
  const ms = Date.parse(Object(status).raft_bootstrap_time);
  return ms > 0 ? composeTs(BigInt(ms), 0n) : 0n;
}

/** TiKV's PD reports the time of creation only by HTTP. */
export async function historyOf(pd: PdClient): Promise<History> {
  const history = await patiently(() => pd.getHistory());
  return history.createdTs > 0n ? history : { ...history, createdTs: await bootstrapTs(pd) };
}

/** Makes the present the start of history. Returns false if PD has no such record. */
export async function noteRestore(pd: PdClient): Promise<boolean> {
  return (await unlessMissing(askPd(pd, "POST", "gc/restored", {}))) !== undefined;
}

/** Throws ToolError if `at` is before the history of the cluster, which shows no keys there. `fix` says what to do. */
export async function checkInHistory(pd: PdClient, at: bigint, fix: string): Promise<void> {
  const { createdTs, restoredTs } = await historyOf(pd);
  const firstTs = restoredTs > createdTs ? restoredTs : createdTs;
  if (at >= firstTs && at >= FIRST_REAL_TS) return;
  const parts = [`${pointInTimeText(at)} is before the history of this store`];
  if (firstTs > 0n) {
    const start = firstTs === restoredTs ? "restore" : "creation";
    parts.push(`which begins with its ${start} at ${pointInTimeText(firstTs)}`);
  }
  const collected = await patiently(() => pd.getGcSafePoint());
  if (collected > firstTs) parts.push(`and GC has reached ${pointInTimeText(collected)}`);
  const unit = "a small number is read as a timestamp, so specify an age with its unit, such as 5m";
  throw new ToolError(`${parts.join(", ")}; ${at < FIRST_REAL_TS ? unit : fix}`);
}

/** Returns the lineage of the cluster (format/region/history.ts), in decimal. TiKV's PD has none. */
export async function lineageOf(pd: PdClient): Promise<readonly string[]> {
  const { lineage = [] } = Object(await unlessMissing(askPd(pd, "GET", "backup/lineage")));
  return lineage;
}

/** Records that the cluster replaces the one with this id and lineage. Returns false if PD has no such record. */
export async function noteReplaced(pd: PdClient, original: readonly string[]): Promise<boolean> {
  return (await unlessMissing(askPd(pd, "POST", "backup/lineage", { original }))) !== undefined;
}

/** Tells PD, and so the stores, whether a restore is unfinished. Under TiKV's PD they serve meanwhile. */
export async function markRestoring(pd: PdClient, isRestoring: boolean): Promise<void> {
  await unlessMissing(askPd(pd, "POST", "backup/restoring", { isRestoring }));
}
