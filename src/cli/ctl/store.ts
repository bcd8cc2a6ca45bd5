/** `rutile ctl` store and config: what stores hold, and commands to PD about them. */
import type { Command } from "commander";
import { askPd, checkOwnPd } from "../../tools/import_export/index.js";
import { countFrom, idOf, type Pairs, pairsOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { sendToPd } from "./http.js";
import { noteOutage } from "./outage.js";
import type { Row } from "./output.js";

interface StoreAnswer {
  readonly store: Readonly<Record<string, string | number | undefined>>;
  readonly status: Readonly<Record<string, string | number | undefined>>;
}

function storeRow({ status, store }: StoreAnswer): Row {
  return {
    id: store.id,
    address: store.address,
    state: store.state_name,
    leaders: status.leader_count,
    regions: status.region_count,
    learners: status.learner_count ?? 0,
    pending: status.pending_peer_count ?? 0,
    region_score: Number(status.region_score ?? 0).toFixed(1),
    capacity: status.capacity,
    available: status.available,
    uptime: status.uptime,
  };
}

/** Returns a row for each field. */
function fieldRows({ status, store }: StoreAnswer): Row[] {
  return Object.entries({ ...store, ...status }).map(([name, value]) => ({
    name,
    value: typeof value === "object" ? JSON.stringify(value) : String(value),
  }));
}

/** Adds `store` to `ctl`. */
export function addStoreCommands(ctl: Command, context: CtlContext): void {
  const store = ctl.command("store").description("manages stores: load and scores, removal and restoration");
  store
    .command("show", { isDefault: true })
    .description("shows all that PD knows about a store, or the load of each store")
    .argument("[id]", "store id", idOf)
    .action((id: number | undefined) =>
      context.withPd(async (pd) => {
        await noteOutage(context, pd);
        if (id !== undefined) {
          const path = `store/${id}`;
          return fieldRows((await askPd(pd, "GET", path)) as StoreAnswer);
        }
        const all = (await askPd(pd, "GET", "stores")) as { readonly stores: StoreAnswer[] };
        return all.stores.map(storeRow);
      }),
    );
  store
    .command("delete")
    .description("moves all data off a store, which then becomes a tombstone")
    .argument("<id>", "store id", idOf)
    .option("--force", "the store's data is lost: remove the store even if too few stores remain")
    .option("--shrink", "no store will replace it: drop the replicas that cannot be moved")
    .action((id: number, { force, shrink }: { force?: true; shrink?: true }) => {
      const query = [force && "force", shrink && "shrink=true"].filter(Boolean).join("&");
      return sendToPd(context, "DELETE", async (pd) => {
        if (shrink) await checkOwnPd(pd, "--shrink", "lower replication.max-replicas, and delete the store without it");
        return { path: `store/${id}${query === "" ? "" : `?${query}`}` };
      });
    });
  store
    .command("up")
    .description("cancels a delete that is in progress")
    .argument("<id>", "store id", idOf)
    .action((id: number) => sendToPd(context, "POST", async () => ({ path: `store/${id}/state?state=Up` })));
  store
    .command("label")
    .description('sets labels; an empty value removes one: "zone="')
    .argument("<id>", "store id", idOf)
    .argument("<labels...>", "key=value", pairsOf)
    .action((id: number, labels: Pairs) =>
      sendToPd(context, "POST", async () => ({
        path: `store/${id}/label`,
        body: Object.fromEntries(labels),
      })),
    );
  store
    .command("limit")
    .description("limits how many peers per minute a store may gain and lose")
    .argument("<id>", "store id", idOf)
    .argument("<rate>", "peers per minute", countFrom(0))
    .option("--type <type>", "add-peer or remove-peer (default: both)")
    .action((id: number, rate: number, { type }: { type?: string }) =>
      sendToPd(context, "POST", async () => ({
        path: `store/${id}/limit`,
        body: { rate, type },
      })),
    );
}
