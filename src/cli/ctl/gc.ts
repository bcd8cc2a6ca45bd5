/** `rutile ctl gc`: safe points, barriers, and the GC leader. */
import type { Command } from "commander";
import { ToolError } from "../../base/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, checkOwnPd, mustPd, timeOf } from "../../tools/import_export/index.js";
import { countFrom, timestampOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { sendToPd } from "./http.js";

/** Adds the commands to `ctl`. */
export function addGcCommands(ctl: Command, context: CtlContext): void {
  const gc = ctl.command("gc").description("garbage collection: safe points, barriers, leader");
  gc.command("state", { isDefault: true })
    .description("shows the safe points, and the barriers that hold them back")
    .action(() =>
      context.withPd(async (pd) => {
        const { barriers, gcSafePoint, txnSafePoint } = mustPd(await pd.getGcState());
        const row = (what: string, ts: bigint, ttlSeconds?: bigint) => ({
          what,
          timestamp: ts.toString(),
          time: timeOf(ts),
          ttl_seconds: ttlSeconds?.toString(),
        });
        return [
          row("gc_safe_point", gcSafePoint),
          row("txn_safe_point", txnSafePoint),
          ...barriers.map(({ id, ts, ttlSeconds }) => row(`barrier ${id}`, ts, ttlSeconds)),
        ];
      }),
    );
  gc.command("barrier-set")
    .description("keeps snapshots at and above a timestamp readable")
    .argument("<id>", "name of the barrier")
    .argument("<timestamp>", "must not be below the txn safe point", timestampOf)
    .option("--ttl <seconds>", "time to live (default: until the barrier is deleted)", countFrom(1))
    .action((id: string, timestamp: bigint, { ttl }: { ttl?: number }) =>
      context.withPd(async (pd) => {
        const ttlSeconds = ttl === undefined ? undefined : BigInt(ttl);
        const barrier = mustPd(await pd.setGcBarrier(id, timestamp, ttlSeconds));
        return [{ id: barrier.id, timestamp: barrier.ts.toString() }];
      }),
    );
  gc.command("barrier-delete")
    .description("deletes a barrier")
    .argument("<id>", "name of the barrier")
    .action((id: string) =>
      context.withPd(async (pd) => {
        const gone = mustPd(await pd.deleteGcBarrier(id));
        if (gone === undefined) throw new ToolError(`PD has no barrier ${id}`);
        return [{ id: gone.id, timestamp: gone.ts.toString() }];
      }),
    );
  gc.command("leader")
    .description("shows or sets the GC leader")
    .argument("[leader]", "builtin (PD itself) or external")
    .action((leader: string | undefined) => {
      const check = (pd: PdClient) => checkOwnPd(pd, "gc leader", "that PD never leads GC, so TiDB or a client must");
      if (leader !== undefined) {
        return sendToPd(context, "POST", (pd) => check(pd).then(() => ({ path: "gc/leader", body: { leader } })));
      }
      return context.withPd(async (pd) => {
        await check(pd);
        const state = (await askPd(pd, "GET", "gc/state")) as { readonly leader: string };
        return [{ leader: state.leader }];
      });
    });
}
