/**
 * `rutile ctl drain` empties a store of its leaders before it stops, and waits until the cluster can spare
 * it; `undrain` lets leaders back. PD keeps the store empty in between, also across restarts.
 */
import type { Command } from "commander";
import { ToolError } from "../../base/index.js";
import { poll } from "../../base/timers/index.js";
import { hasMajority, PEER_ROLE, type PeerRole } from "../../format/region/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd } from "../../tools/import_export/index.js";
import { countFrom, idOf } from "./arguments.js";
import type { CtlContext } from "./context.js";

const SCHEDULER = "evict-leader-scheduler";
const POLL_MS = 500;
const WAIT_SECONDS = 600;

interface StoreStatus {
  readonly store: { readonly id: number; readonly state_name: string };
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
    private readonly id: number,
    stores: readonly StoreStatus[],
  ) {
    for (const { status, store } of stores) {
      this.heardBefore.set(store.id, status.last_heartbeat_ts);
    }
  }

  /** Returns what the store is still needed for; undefined: it can stop. */
  async obstacle(): Promise<string | undefined> {
    const stores = await storesOf(this.pd);
    const own = stores.find(({ store }) => store.id === this.id);
    const leaders = own?.status.leader_count ?? 0;
    if (leaders > 0) return `it leads ${leaders} region${leaders === 1 ? "" : "s"}`;
    const others = stores.filter(({ store }) => store.id !== this.id);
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
    const lists = await Promise.all([
      regionsAt(this.pd, "check/pending-peer"),
      regionsAt(this.pd, "check/down-peer"),
      ...silent.map(({ store }) => regionsAt(this.pd, `store/${store.id}`)),
    ]);
    const without = new Set([this.id, ...silent.map(({ store }) => store.id)]);
    const needed = lists
      .flat()
      .filter((region) => (region.peers ?? []).some(({ store_id }) => store_id === this.id))
      .find((region) => !survives(region, without));
    if (needed === undefined) return undefined;
    const why = silent.length === 0 ? "" : `; store ${idsText(silent)} does not answer PD`;
    return `region ${needed.id} would lose its majority${why}`;
  }
}

function idsText(stores: readonly StoreStatus[]): string {
  return stores.map(({ store }) => store.id).join(", ");
}

async function drain(context: CtlContext, pd: PdClient, id: number, waitMs: number): Promise<void> {
  const stores = await storesOf(pd);
  if (!stores.some(({ store }) => store.id === id)) throw new ToolError(`PD: no store ${id}`);
  const state = new Drain(pd, id, stores);
  await askPd(pd, "POST", "schedulers", { name: SCHEDULER, store_id: id });
  let shown: string | undefined;
  const isOver = (found: string | undefined): boolean => {
    if (found !== undefined && found !== shown) context.note(`store ${id}: ${found}`);
    shown = found;
    return found === undefined;
  };
  const obstacle = await poll({ pauseMs: POLL_MS, limitMs: waitMs }, () => state.obstacle(), isOver);
  if (obstacle === undefined) return;
  const undo = `it receives no new leaders until you run: rutile ctl undrain ${id}`;
  throw new ToolError(`store ${id} cannot stop yet: ${obstacle}; ${undo}`);
}

/** Adds `drain` and `undrain` to `ctl`. */
export function addDrainCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("drain")
    .description("moves all leaders off a store and waits until it can be stopped safely")
    .argument("<store>", "store id", idOf)
    .option("--wait <seconds>", "longest wait", countFrom(0), WAIT_SECONDS)
    .action((id: number, { wait }: { wait: number }) =>
      context.withPd(async (pd) => {
        await drain(context, pd, id, wait * 1000);
        return [{ store: id, leaders: 0, can_stop: true }];
      }),
    );
  ctl
    .command("undrain")
    .description("allows leaders on a drained store again")
    .argument("<store>", "store id", idOf)
    .action((id: number) =>
      context.withPd(async (pd) => {
        // PD's answer speaks of the scheduler's list of stores, and reads as if a store were deleted.
        await askPd(pd, "DELETE", `scheduler-config/${SCHEDULER}/delete/${id}`);
        return [{ ok: true, answer: `store ${id} may lead again` }];
      }),
    );
}
