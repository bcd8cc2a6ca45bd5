/** Which stores `rutile start` runs beside its first, and with which keys. */
import { resolve } from "node:path";
import {
  type Fields,
  formatAddress,
  type Loaded,
  parseAddress,
  shareMemory,
  TIKV_FIELDS,
  type TikvConfig,
  usableMemoryBytes,
  type Variables,
  variableOf,
} from "../../base/config/index.js";
import { clusterVersionIn, formatSize, HOSTS_CLUSTER_VERSION, MIB, TikvError } from "../../base/index.js";
import { GROUP_LABEL } from "../../format/region/index.js";
import { PdClient } from "../../pd_client/index.js";
import { connects } from "../../rpc/tls/index.js";
import { keysOfMode } from "../key_mode.js";
import { extraStoreDir, extraStoresIn, type NodeDirs, storeName } from "../layout.js";
import type { PdNode } from "../pd_node.js";
import type { TikvNode } from "../tikv_node.js";
import { memberFile } from "./child.js";
import { inheritedKeys } from "./inherited_keys.js";

/** With less, the kernel would kill stores under load. */
const SHARE_MIN_BYTES = 256 * MIB;
const CONNECT_LIMIT_MS = 5000;

export interface PlannedStore {
  /** The first store is number 1. */
  readonly number: number;
  readonly name: string;
  readonly dir: string;
  /** A store that --stores no longer counts must still run, to hand its data over. */
  readonly fate: "new" | "stays" | "leaves";
}

function refusal(count: number, why: string): TikvError {
  return new TikvError("RUTILE:Start:Unsupported", `--stores ${count}: ${why}`);
}

/**
 * Returns every extra store of the directory, and new ones up to `count` stores in all. Divides the memory among them
 * and this process. Throws RUTILE:Start:Unsupported if new ones cannot run.
 */
export function planStores({ base, store }: NodeDirs, count: number | undefined): PlannedStore[] {
  const found = extraStoresIn(base);
  const wanted = count ?? found.length + 1;
  const planned = (number: number, fate: PlannedStore["fate"]): PlannedStore => {
    return { number, fate, name: storeName(number - 1), dir: resolve(extraStoreDir(base, number)) };
  };
  const plan = found.map((number, at) => planned(number, at + 1 < wanted ? "stays" : "leaves"));
  for (let number = 2; plan.length + 1 < wanted; number++)
    if (!found.includes(number)) plan.push(planned(number, "new"));
  shareMemory(plan.length + 1);
  if (plan.length === found.length) return plan;
  if (base === "") throw refusal(wanted, "a store in memory could not be restarted; omit --memory, or use rutile up");
  // Whoever deletes the directory of a removed first store would delete the others with it.
  if (base === store) throw refusal(wanted, "PD and the store have separate directories; give one --data-dir for both");
  if (usableMemoryBytes() >= SHARE_MIN_BYTES) return plan;
  const what = `each store would have less than ${formatSize(SHARE_MIN_BYTES)} of memory`;
  throw refusal(wanted, `${what}; run fewer stores, or raise the memory limit`);
}

export type OwnPd = Pick<PdNode, "advertisedAddress" | "clientTls">;

/** The running parts of the parent that an extra store depends on. */
export interface Beside {
  readonly pdEndpoints: readonly string[];
  /** Undefined if it was removed from the cluster. */
  readonly first: Pick<TikvNode, "id" | "address" | "keyMode"> | undefined;
}

/** Returns why extra stores cannot join yet: any host may lead PD, and 0.8.0 would give each store a vote. */
async function whyNotUpgraded({ advertisedAddress, clientTls }: OwnPd): Promise<string | undefined> {
  const pd = new PdClient({ endpoints: [advertisedAddress], tls: clientTls });
  const stores = await pd.getAllStores().finally(() => pd.close());
  if (!stores.ok) return `PD does not list the stores (${stores.error.message}); try again`;
  // A rebuilt PD knows no version of a store until that registers.
  const known = stores.value.filter(({ gitHash, removed }) => !removed && gitHash !== "");
  const old = known.find(({ gitHash }) => clusterVersionIn(gitHash) < HOSTS_CLUSTER_VERSION);
  return old && `store ${old.id} has not run this version yet; omit --stores until it is upgraded or removed`;
}

async function whyUnreachable(address: string): Promise<string | undefined> {
  if (await connects(address, CONNECT_LIMIT_MS)) return undefined;
  const what = `the stores call each other at the advertised addresses, but ${address} cannot be reached from here`;
  return `${what}; advertise addresses that can (in Docker, use --network host), or omit --stores`;
}

/**
 * Throws RUTILE:Start:Unsupported if new stores could not reach the parent, as behind mapped ports, or must not join
 * yet. Their folders must not be made then: a store that cannot reach PD cannot leave either.
 */
export async function checkJoin(plan: readonly PlannedStore[], pd: OwnPd, first: Beside["first"]): Promise<void> {
  if (first === undefined || plan.every(({ fate }) => fate !== "new")) return;
  const why =
    (await whyUnreachable(pd.advertisedAddress)) ?? (await whyUnreachable(first.address)) ?? (await whyNotUpgraded(pd));
  if (why !== undefined) throw refusal(plan.length + 1, why);
}

const ADDRESS_KEYS = [
  "server.addr",
  "server.advertise-addr",
  "server.status-addr",
  "server.advertise-status-addr",
] as const;

function shifted(address: string, by: number): string {
  const at = parseAddress(address);
  return at === undefined || at.port === 0 ? address : formatAddress({ ...at, port: at.port + by });
}

/**
 * Returns the configuration of a store. It is passed in variables because it may hold the secret: a file would outlast
 * a killed parent, and only the data directory need be writable, whose copies must admit nobody.
 */
export function variablesOf(store: PlannedStore, config: Loaded<"start">, { first, pdEndpoints }: Beside): Variables {
  const { given, values } = inheritedKeys(config);
  const logFile = values["log.file.filename"];
  const own: Partial<TikvConfig> = {
    ...Object.fromEntries(ADDRESS_KEYS.map((key) => [key, shifted(values[key], store.number - 1)])),
    ...(first && keysOfMode(first.keyMode)),
    ...(first && { "server.labels": { ...values["server.labels"], [GROUP_LABEL]: `${first.id}` } }),
    "pd.endpoints": [...new Set(pdEndpoints)],
    "storage.data-dir": store.dir,
    "log.level": values["log.level"],
    "log.file.filename": logFile && memberFile(logFile, store.name),
  };
  const all: Readonly<Record<string, unknown>> = { ...values, ...own };
  const fields: Fields = TIKV_FIELDS;
  const passed = Object.entries(fields).filter(([key]) => given.has(key) || key in own);
  return Object.fromEntries(passed.map(([key, field]) => [variableOf(key), field.format(all[key])]));
}
