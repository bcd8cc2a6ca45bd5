/** `rutile ctl` stores, regions, region, tso: questions to PD. */
import { type Command, InvalidArgumentError } from "commander";
import { EMPTY_BYTES, errorMessage, LOGICAL_BITS, rethrowAssertion, ToolError } from "../../base/index.js";
import { printWireKey, wireKeyOf } from "../../format/codec/index.js";
import { hasMajority } from "../../format/region/index.js";
import type { LocatedRegion, PdClient } from "../../pd_client/index.js";
import { askPd, mustPd, timeOf } from "../../tools/import_export/index.js";
import { countFrom, idOf, spelledKeyOf, timestampOf } from "./arguments.js";
import { boundariesAt, splitKind } from "./boundaries.js";
import type { CtlContext } from "./context.js";
import { type KindFlags, TXN_HELP } from "./kind.js";
import { noteOutage } from "./outage.js";
import { bytesText, type Row } from "./output.js";

const REGIONS_PAGE = 256;
/** What follows a peer that is not a plain voter. */
const ROLE_MARKS = ["", "(learner)", "(incoming)", "(demoting)"] as const;

/** `live`: the stores that run, where some do not. A Region without a majority has no leader. */
function regionRow(region: LocatedRegion, live: ReadonlySet<number> | undefined): Row {
  const { confVer, endKey, id, leader, peers, startKey, version } = region;
  return {
    id,
    start: bytesText(startKey),
    end: bytesText(endKey),
    epoch: `${confVer}/${version}`,
    leader_store: live === undefined || hasMajority(region, live) ? leader?.storeId : undefined,
    peers: peers.map(({ id: peer, role, storeId }) => `${peer}@${storeId}${ROLE_MARKS[role]}`),
  };
}

/** Where boundaries do not read as the keys of users, the table shows those, and JSON has both. */
function regionRows(
  { options }: CtlContext,
  regions: readonly LocatedRegion[],
  live: ReadonlySet<number> | undefined,
): Row[] {
  const rows = regions.map((region) => regionRow(region, live));
  const named = regions.map(
    ({ endKey, startKey }, at): Row => ({
      ...rows[at],
      from: printWireKey(wireKeyOf(startKey)),
      to: printWireKey(wireKeyOf(endKey)),
    }),
  );
  if (options.json !== true && options.hex !== true)
    return named.map(({ from, to, ...row }) => ({ ...row, start: from, end: to }));
  return named.every(({ end, from, start, to }) => from === start && to === end) ? rows : named;
}

async function regionOfKey(context: CtlContext, pd: PdClient, key: Uint8Array, flags: KindFlags) {
  // Without encoded boundaries no store is asked, so the answer also comes at once when they are down.
  const isEncoded = (await splitKind(pd)) === "txn";
  const [boundary = key] = isEncoded ? await boundariesAt(context, pd, [key], flags) : [];
  return pd.getRegion(boundary);
}

export async function allRegions(pd: PdClient, limit: number): Promise<LocatedRegion[]> {
  const regions: LocatedRegion[] = [];
  for (let start = EMPTY_BYTES; regions.length < limit;) {
    const most = Math.min(REGIONS_PAGE, limit - regions.length);
    const page = mustPd(await pd.scanRegions(start, EMPTY_BYTES, most));
    regions.push(...page);
    const end = page.at(-1)?.endKey ?? EMPTY_BYTES;
    if (page.length < most || end.length === 0) break;
    start = new Uint8Array(end);
  }
  return regions;
}

/**
 * Returns the states of stores by id, from PD's HTTP API; empty without it. The states that gRPC
 * reports do not show silent stores.
 */
async function storeStates(context: CtlContext, pd: PdClient): Promise<ReadonlyMap<string, string>> {
  try {
    const answer = await askPd(pd, "GET", "stores?state=0&state=1&state=2");
    const { stores } = answer as { readonly stores: readonly StoreAnswer[] };
    return new Map(stores.map(({ store }) => [String(store.id), store.state_name]));
  } catch (error) {
    rethrowAssertion(error);
    context.note(`stores that do not respond are shown as Up: ${errorMessage(error)}`);
    return new Map();
  }
}

interface StoreAnswer {
  readonly store: { readonly id: number; readonly state_name: string };
}

/** Adds the commands to `ctl`. */
export function addClusterCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("stores")
    .description("lists the stores, with address and state")
    .option("--all", "include removed stores")
    .action((options: { all?: boolean }) =>
      context.withPd(async (pd) => {
        const stores = mustPd(await pd.getAllStores(options.all === true));
        const states = await storeStates(context, pd);
        await noteOutage(context, pd);
        return stores.map((store) => ({
          id: store.id,
          address: store.address,
          status_address: store.statusAddress,
          state: states.get(String(store.id)) ?? store.state,
          version: store.version,
          labels: store.labels.map(({ key, value }) => `${key}=${value}`),
        }));
      }),
    );
  ctl
    .command("regions")
    .description("lists the regions in key order")
    .option("--limit <count>", "most regions", countFrom(1), 1000)
    .option("--check <name>", "only regions with a problem: miss-peer, down-peer, pending-peer …")
    .action((options: { limit: number; check?: string }) =>
      context.withPd(async (pd) => {
        const within = <T>(found: readonly T[]): readonly T[] => {
          if (found.length > options.limit) context.stoppedAt(options.limit);
          return found.slice(0, options.limit);
        };
        const live = await noteOutage(context, pd);
        if (options.check === undefined) {
          return regionRows(context, within(await allRegions(pd, options.limit + 1)), live);
        }
        const path = `regions/check/${encodeURIComponent(options.check)}`;
        const found = (await askPd(pd, "GET", path)) as { readonly regions: { id: number }[] };
        const regions = within(found.regions).map(async ({ id }) => mustPd(await pd.locateRegionById(id)));
        const known = (await Promise.all(regions)).filter((region) => region !== undefined);
        return regionRows(context, known, live);
      }),
    );
  ctl
    .command("region")
    .description("shows one region, by its id or by a key that it contains")
    .argument("[id]", "region id", idOf)
    .option("--key <key>", "a string, 0x… for hex, an array, or an encoded boundary")
    .option("--txn", `among ${TXN_HELP}`)
    .option("--no-txn", "treat the key as a raw key")
    .action((id: number | undefined, flags: KindFlags) => {
      // With an id, the only --key is that of TLS.
      const text = id === undefined ? context.takeKey() : undefined;
      return context.withPd(async (pd) => {
        const key = text === undefined ? undefined : spelledKeyOf(text);
        if ((id === undefined) === (key === undefined)) throw new InvalidArgumentError("specify an id or --key");
        const reply =
          id === undefined ? await regionOfKey(context, pd, key ?? EMPTY_BYTES, flags) : await pd.locateRegionById(id);
        const region = mustPd(reply);
        if (region === undefined) throw new ToolError("no such region in PD");
        return regionRows(context, [region], await noteOutage(context, pd));
      });
    });
  ctl
    .command("tso")
    .description("allocates a timestamp, or decodes one")
    .argument("[timestamp]", "timestamp to decode", timestampOf)
    .action((timestamp: bigint | undefined) => {
      if (timestamp !== undefined) return context.print([tsoRow(timestamp)]);
      return context.withPd(async (pd) => [tsoRow(mustPd(await pd.getTimestamps(1)))]);
    });
}

function tsoRow(timestamp: bigint): Row {
  const physical = Number(timestamp >> LOGICAL_BITS);
  return {
    timestamp: timestamp.toString(),
    physical_ms: physical,
    logical: Number(BigInt.asUintN(Number(LOGICAL_BITS), timestamp)),
    time: timeOf(timestamp),
  };
}
