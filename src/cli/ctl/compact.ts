/** `rutile ctl compact`: makes stores rewrite their files, which frees the space of deleted data. */
import type { Command } from "commander";
import { EMPTY_BYTES, errorMessage, type KeyRange, rethrowAssertion, ToolError } from "../../base/index.js";
import { dataRange } from "../../format/codec/index.js";
import { debugpb, methodInfo } from "../../format/pb/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, unlessMissing } from "../../tools/import_export/index.js";
import { idOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { type DebugClient, mustLocate, NO_TIMEOUT, withDebug } from "./debug_client.js";
import type { Row } from "./output.js";

const COMPACT = methodInfo("debugpb.Debug", "Compact");
const DATA_CFS = ["default", "lock", "write"];

const HELP = `
Stores free the space of deleted data automatically, where that is worth the cost. This command
rewrites the files regardless of the cost, one store at a time, and returns when all stores are done.
The stores keep serving requests. --cf limits the compaction to default, lock, write or raft.
The command first runs GC and removes expired raw pairs. Old versions are kept for gc.life-time, and
for as long as a barrier or a reader needs them: see rutile ctl gc.`;

/** What to compact, and where. */
interface Scope {
  readonly storeIds: readonly number[];
  readonly cfs: readonly string[];
  readonly range: KeyRange;
}

async function allStoreIds(pd: PdClient): Promise<number[]> {
  const answer = (await askPd(pd, "GET", "stores")) as { stores: { store: { id: number } }[] };
  return answer.stores.map(({ store }) => store.id).sort((a, b) => a - b);
}

async function scopeOf(pd: PdClient, storeId: number | undefined, regionId: number | undefined): Promise<Scope> {
  if (regionId === undefined) {
    const storeIds = storeId === undefined ? await allStoreIds(pd) : [storeId];
    return {
      storeIds,
      cfs: [...DATA_CFS, "raft"],
      range: { start: EMPTY_BYTES, end: EMPTY_BYTES },
    };
  }
  const { endKey, peers, startKey } = await mustLocate(pd, regionId);
  const storeIds = peers.map((peer) => peer.storeId).filter((id) => id === (storeId ?? id));
  if (storeIds.length === 0) throw new ToolError(`region ${regionId} has no peer on store ${storeId}`);
  return { storeIds, cfs: DATA_CFS, range: dataRange(startKey, endKey) };
}

/** Stores collect up to the safe point before they compact. TiKV's PD has no call that moves it. */
async function advanceSafePoint(pd: PdClient, context: CtlContext): Promise<void> {
  try {
    await unlessMissing(askPd(pd, "POST", "gc/run", {}));
  } catch (error) {
    rethrowAssertion(error);
    context.note(`warning: GC has not advanced, so old versions may remain: ${errorMessage(error)}`);
  }
}

async function compactStore(debug: DebugClient, storeId: number, scope: Scope): Promise<Row> {
  const request = {
    db: debugpb.DB.KV,
    fromKey: scope.range.start,
    toKey: scope.range.end,
    bottommostLevelCompaction: debugpb.BottommostLevelCompaction.Force,
  };
  const startMs = performance.now();
  let problem: string | undefined;
  try {
    for (const cf of scope.cfs) await debug.ask(storeId, COMPACT, { cf, ...request }, NO_TIMEOUT);
  } catch (error) {
    rethrowAssertion(error);
    problem = errorMessage(error);
  }
  const seconds = Math.round((performance.now() - startMs) / 100) / 10;
  return {
    store: storeId,
    result: problem === undefined ? "compacted" : "failed",
    seconds,
    problem,
  };
}

/** Adds `compact` to `ctl`. */
export function addCompactCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("compact")
    .description("frees the space of deleted data now")
    .argument("[store]", "store id (default: all stores)", idOf)
    .option("--region <id>", "only the keys of this Region", idOf)
    .addHelpText("after", HELP)
    .action(async (storeId: number | undefined, { region }: { region?: number }) => {
      const rows: Row[] = [];
      await withDebug(context, async (debug, pd) => {
        const scope = await scopeOf(pd, storeId, region);
        const { cf } = context.options;
        const cfs = cf === "" ? scope.cfs : [cf];
        await advanceSafePoint(pd, context);
        for (const id of scope.storeIds) rows.push(await compactStore(debug, id, { ...scope, cfs }));
        return rows;
      });
      const failed = rows.filter(({ problem }) => problem !== undefined).map(({ store }) => store);
      if (failed.length > 0) context.fail(new ToolError(`not compacted: store ${failed.join(", ")}`));
    });
}
