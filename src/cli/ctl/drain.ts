/**
 * `rutile ctl drain` empties a store of its leaders before it stops, and waits until the cluster can spare
 * it; `undrain` lets leaders back. PD keeps the store empty in between, also across restarts. The stores of one
 * `rutile start` stop together, so the id of any of them stands for all.
 */
import type { Command } from "commander";
import { ToolError } from "../../base/index.js";
import { poll } from "../../base/timers/index.js";
import { type GroupedStore, groupOf, hasMajority, PEER_ROLE, type PeerRole } from "../../format/region/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, PdRefusal } from "../../tools/import_export/index.js";
import { countFrom, idOf } from "./arguments.js";
import type { CtlContext } from "./context.js";

const SCHEDULER = "evict-leader-scheduler";
const POLL_MS = 500;
const WAIT_SECONDS = 600;

interface StoreStatus {
  readonly store: GroupedStore & { readonly state_name: string };
  readonly status: { readonly leader_count?: number; readonly last_heartbeat_ts?: string };
}

interface Peer {
  readonly id: number;
  readonly store_id: number;
  /** Missing for a voter. */
  readonly role?: PeerRole;
}

interface RegionStatus {
  readonly id: number;
  readonly peers?: readonly Peer[];
  readonly down_peers?: readonly { readonly peer: Peer }[];
  readonly pending_peers?: readonly Peer[];
}

async function storesOf(pd: PdClient): Promise<readonly StoreStatus[]> {
  const all = (await askPd(pd, "GET", "stores")) as { readonly stores?: StoreStatus[] };
  return all.stores ?? [];
}

async function regionsAt(pd: PdClient, path: string): Promise<readonly RegionStatus[]> {
  const all = (await askPd(pd, "GET", `regions/${path}`)) as { readonly regions?: RegionStatus[] };
  return all.regions ?? [];
}

/** Returns the ids of the stores that stop when store `id` does, with its own. */
function stoppingWith(id: number, stores: readonly StoreStatus[]): number[] {
  const named = stores.find(({ store }) => store.id === id);
  if (named === undefined) return [id];
  return stores.flatMap(({ store }) => (groupOf(store) === groupOf(named.store) ? store.id : []));
}

/** Returns whether the voters on other stores that keep up are a majority. */
export function survives(region: RegionStatus, without: ReadonlySet<number>): boolean {
  const lagging = [...(region.pending_peers ?? []), ...(region.down_peers ?? []).map(({ peer }) => peer)].map(
    ({ store_id }) => store_id,
  );
  const peers = (region.peers ?? []).map(({ id, role = PEER_ROLE.voter, store_id }) => {
    return { id, role, storeId: store_id };
  });
  return hasMajority({ peers }, { has: (id) => !without.has(id) && !lagging.includes(id) });
}

/** Checks a store that is being drained for what keeps it from stopping. */
class Drain {
  /** By store: the last heartbeat before the drain. A store may have stopped since. */
  private readonly heardBefore = new Map<number, string | undefined>();

  constructor(
    private readonly pd: PdClient,
    private readonly ids: readonly number[],
    stores: readonly StoreStatus[],
  ) {
    for (const { status, store } of stores) {
      this.heardBefore.set(store.id, status.last_heartbeat_ts);
    }
  }

  /** Returns what the store is still needed for; undefined: it can stop. */
  async obstacle(): Promise<string | undefined> {
    const stores = await storesOf(this.pd);
    const own = stores.filter(({ store }) => this.ids.includes(store.id));
    const leaders = own.reduce((sum, { status }) => sum + (status.leader_count ?? 0), 0);
    if (leaders > 0) return `it leads ${leaders} region${leaders === 1 ? "" : "s"}`;
    const others = stores.filter((store) => !own.includes(store));
    const isUnheard = ({ status, store }: StoreStatus): boolean =>
      status.last_heartbeat_ts === this.heardBefore.get(store.id);
    const unheard = others.filter((other) => other.store.state_name === "Up" && isUnheard(other));
    if (unheard.length > 0) return `no heartbeat from store ${idsText(unheard)} yet`;
    // A store that is being removed is called Offline whether it runs or not.
    const silent = others.filter(
      (other) =>
        /^(Disconnected|Down)$/.test(other.store.state_name) ||
        (other.store.state_name === "Offline" && isUnheard(other)),
    );
    const lists = await Promise.all(this.ids.map((id) => regionsAt(this.pd, `store/${id}`)));
    const without = new Set([...this.ids, ...silent.map(({ store }) => store.id)]);
    const needed = lists.flat().find((region) => !survives(region, without));
    if (needed === undefined) return undefined;
    const why = silent.length === 0 ? "" : `; store ${idsText(silent)} does not answer PD`;
    return `region ${needed.id} would lose its majority${why}`;
  }
}

function idsText(stores: readonly StoreStatus[]): string {
  return stores.map(({ store }) => store.id).join(", ");
}

/** Returns the ids of the drained stores. */
async function drain(context: CtlContext, pd: PdClient, id: number, waitMs: number): Promise<number[]> {
  const stores = await storesOf(pd);
  if (!stores.some(({ store }) => store.id === id)) throw new ToolError(`PD: no store ${id}`);
  const ids = stoppingWith(id, stores);
  const state = new Drain(pd, ids, stores);
  for (const each of ids) await askPd(pd, "POST", "schedulers", { name: SCHEDULER, store_id: each });
  let shown: string | undefined;
  const isOver = (found: string | undefined): boolean => {
    if (found !== undefined && found !== shown) context.note(`store ${id}: ${found}`);
    shown = found;
    return found === undefined;
  };
  const obstacle = await poll({ pauseMs: POLL_MS, limitMs: waitMs }, () => state.obstacle(), isOver);
  if (obstacle === undefined) return ids;
  const undo = `it receives no new leaders until you run: rutile ctl undrain ${id}`;
  throw new ToolError(`store ${id} cannot stop yet: ${obstacle}; ${undo}`);
}

/** Returns the ids of the stores that were drained. A store may have been added to its host since the drain. */
async function undrain(pd: PdClient, id: number): Promise<number[]> {
  const undrained: number[] = [];
  let refusal: unknown;
  for (const each of stoppingWith(id, await storesOf(pd))) {
    try {
      await askPd(pd, "DELETE", `scheduler-config/${SCHEDULER}/delete/${each}`);
      undrained.push(each);
    } catch (error) {
      if (!(error instanceof PdRefusal && error.status === 404)) throw error;
      refusal = error;
    }
  }
  if (undrained.length === 0) throw refusal;
  return undrained;
}

/** Adds `drain` and `undrain` to `ctl`. */
export function addDrainCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("drain")
    .description(
      "moves all leaders off a store, or all stores of its rutile start, and waits until it can be stopped safely",
    )
    .argument("<store>", "store id", idOf)
    .option("--wait <seconds>", "longest wait", countFrom(0), WAIT_SECONDS)
    .action((id: number, { wait }: { wait: number }) =>
      context.withPd(async (pd) => {
        const ids = await drain(context, pd, id, wait * 1000);
        return ids.map((store) => ({ store, leaders: 0, can_stop: true }));
      }),
    );
  ctl
    .command("undrain")
    .description("allows leaders on a drained store again")
    .argument("<store>", "store id", idOf)
    .action((id: number) =>
      context.withPd(async (pd) => {
        const ids = await undrain(pd, id);
        // PD's answer speaks of the scheduler's list of stores, and reads as if a store were deleted.
        return ids.map((store) => ({ ok: true, answer: `store ${store} may lead again` }));
      }),
    );
}
