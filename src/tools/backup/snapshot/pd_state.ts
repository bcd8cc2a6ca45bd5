/** What PD knows beside Regions and stores: keyspaces, configuration, schedulers, rules, labels, GC barriers. */
import { isJsonObject, type JsonObject, ToolError } from "../../../base/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import { askPd, checkOwnPd, lineageOf, PdRefusal, patiently, unlessMissing } from "../../import_export/index.js";
import type { Attempt, LeaveOut } from "./notes.js";
import { readSchedulers, restoreSchedulers, type Schedulers } from "./schedulers.js";

export interface Keyspace {
  readonly id: number;
  readonly name: string;
  readonly state: string;
  readonly config?: Readonly<Record<string, string>>;
}

/** A disabled keyspace can be enabled again; an archived one cannot. */
export function keepsKeys({ state }: Pick<Keyspace, "state">): boolean {
  return state === "ENABLED" || state === "DISABLED";
}

interface KeyspacePage {
  readonly keyspaces: readonly Keyspace[];
  readonly next_page_token?: string;
}

interface SavedBarrier {
  readonly id: string;
  readonly ts: string;
  /** Unix seconds; undefined: never. */
  readonly expires: number | undefined;
}

export interface PdState {
  readonly keyspaces: readonly Keyspace[];
  /** The permanent values of the sections "schedule" and "replication", and a changed gc.life-time. */
  readonly config: Readonly<Record<string, unknown>>;
  /** The settings that a directory keeps. Missing if PD has recorded none, and in the backups of older versions. */
  readonly kept?: JsonObject;
  /** Missing in the backups of older versions. */
  readonly schedulers?: Schedulers;
  readonly placementRules: readonly unknown[];
  readonly regionLabels: readonly unknown[];
  readonly barriers: readonly SavedBarrier[];
  /**
   * Names the clusters that a restore into the running cluster has replaced. Missing if there are none, and in the
   * backups of older versions. Those versions restore the same keys, but do not stop the replaced clusters' hosts.
   */
  readonly lineage?: readonly string[];
}

/** Barriers of running clients, of an undo and of a continuous backup; they mean nothing in another cluster. */
const OF_CLIENT = /^rutile-(client-|undo-|backup$)/;
const KEYSPACES = "/pd/api/v2/keyspaces";
const PAGE = 100;
const SECTIONS = ["schedule", "replication"] as const;
/** Tables in the configuration of TiKV's PD. One names this cluster's stores; schedulers are saved separately. */
const STORE_LIMITS = "schedule.store-limit";
const TABLES = [STORE_LIMITS, "schedule.schedulers-v2", "schedule.schedulers-payload"];
/** What TiKV's PD answers about placement rules while they are switched off. */
const RULES_OFF = 412;

const nowSeconds = (): number => Math.floor(Date.now() / 1000);

export async function keyspacesOf(pd: PdClient): Promise<readonly Keyspace[]> {
  const keyspaces: Keyspace[] = [];
  for (let from = ""; ;) {
    const path = `${KEYSPACES}?limit=${PAGE}&page_token=${from}`;
    const answer = (await askPd(pd, "GET", path)) as KeyspacePage;
    keyspaces.push(...answer.keyspaces);
    from = answer.next_page_token ?? "";
    if (from === "") return keyspaces;
  }
}

/** What GET config/layers answers. */
interface ConfigLayers {
  readonly permanent: unknown;
  readonly kept?: JsonObject;
  readonly temporary: readonly string[];
  readonly stores: readonly number[];
}

/** Returns the permanent configuration. */
async function configOf(pd: PdClient, leaveOut: LeaveOut): Promise<Pick<PdState, "config" | "kept">> {
  const layers = (await unlessMissing(askPd(pd, "GET", "config/layers"))) as ConfigLayers | undefined;
  if (layers === undefined) {
    leaveOut("which settings are temporary (ttlSecond), since this PD does not say: all count as permanent");
  }
  for (const key of layers?.temporary ?? []) leaveOut(`the temporary value (ttlSecond) of ${key}`);
  for (const id of layers?.stores ?? []) leaveOut(`the weights and limits of store ${id}`);
  const all = layers?.permanent ?? (await askPd(pd, "GET", "config"));
  const config: Record<string, unknown> = {};
  for (const section of SECTIONS) {
    const values = isJsonObject(all) ? all[section] : undefined;
    if (!isJsonObject(values)) throw new ToolError(`PD's config has no section ${section}`);
    for (const [key, value] of Object.entries(values)) config[`${section}.${key}`] = value;
  }
  if (STORE_LIMITS in config) leaveOut("the weights and limits of stores");
  for (const key of TABLES) delete config[key];
  const gc = isJsonObject(layers?.permanent) ? layers.permanent.gc : undefined;
  if (isJsonObject(gc) && "life-time" in gc) config["gc.life-time"] = gc["life-time"];
  const kept = layers?.kept ?? {};
  return { config, ...(Object.keys(kept).length > 0 && { kept }) };
}

/** What GET gc/state answers, as far as it is used here. */
interface GcOverview {
  readonly leader: string;
  readonly global_gc_barriers: readonly { readonly service_id: string }[];
}

/** Names the parts of keyspaces and of GC that a backup does not hold. */
async function noteOthers(pd: PdClient, keyspaces: readonly Keyspace[], leaveOut: LeaveOut): Promise<void> {
  for (const { config, name, state } of keyspaces) {
    if (state === "ARCHIVED") leaveOut(`the keys of the archived keyspace ${name}`);
    if (keepsKeys({ state }) && config?.gc_management_type === "keyspace_level") {
      leaveOut(`the GC barriers of the keyspace ${name}`);
    }
  }
  const gc = (await unlessMissing(askPd(pd, "GET", "gc/state"))) as GcOverview | undefined;
  for (const { service_id: id } of gc?.global_gc_barriers ?? []) leaveOut(`the global GC barrier ${id}`);
  if (gc?.leader === "external") {
    leaveOut("that a client leads GC; after a restore PD leads it until a client takes over");
  }
}

async function placementRulesOf(pd: PdClient, leaveOut: LeaveOut): Promise<readonly unknown[]> {
  try {
    return (await askPd(pd, "GET", "config/placement-rule")) as unknown[];
  } catch (error) {
    if (!(error instanceof PdRefusal) || error.status !== RULES_OFF) throw error;
    leaveOut("placement rules, which this PD does not show while they are switched off");
    return [];
  }
}

/** Reads the state. */
export async function readPdState(pd: PdClient, leaveOut: LeaveOut): Promise<PdState> {
  const keyspaces = await keyspacesOf(pd);
  await noteOthers(pd, keyspaces, leaveOut);
  const { barriers } = await patiently(() => pd.getGcState());
  const lineage = await lineageOf(pd);
  return {
    ...(lineage.length > 0 && { lineage }),
    keyspaces,
    ...(await configOf(pd, leaveOut)),
    schedulers: await readSchedulers(pd, leaveOut),
    placementRules: await placementRulesOf(pd, leaveOut),
    regionLabels: (await askPd(pd, "GET", "config/region-label/rules")) as unknown[],
    barriers: barriers
      .filter(({ id }) => !OF_CLIENT.test(id))
      .map(({ id, ts, ttlSeconds }) => ({
        id,
        ts: `${ts}`,
        expires: ttlSeconds === undefined ? undefined : nowSeconds() + Number(ttlSeconds),
      })),
  };
}

/** The states that a keyspace goes through, one after the other; see partsOf for their data. */
const STATES = ["ENABLED", "DISABLED", "ARCHIVED", "TOMBSTONE"];

/** Throws ToolError if a keyspace of the backup is missing, and PD cannot make it with its id. */
export async function checkKeyspaces(pd: PdClient, { keyspaces }: PdState): Promise<void> {
  const known = await keyspacesOf(pd);
  const missing = keyspaces.find(({ name }) => !known.some((keyspace) => keyspace.name === name));
  if (missing === undefined) return;
  const instead = `create the keyspace first, with POST ${KEYSPACES}`;
  await checkOwnPd(pd, `restoring the keyspace ${missing.name} with its id`, instead);
}

/**
 * Makes the keyspaces that are missing, with their ids: no id may come to mean another one. One that is there
 * is enabled or disabled as it was, and never archived: that could not be undone.
 */
export async function restoreKeyspaces(pd: PdClient, { keyspaces }: PdState): Promise<void> {
  const known = new Map((await keyspacesOf(pd)).map((keyspace) => [keyspace.name, keyspace]));
  for (const { config = {}, id, name, state } of keyspaces) {
    const path = `${KEYSPACES}/${encodeURIComponent(name)}`;
    const setState = (next: string) => askPd(pd, "PUT", `${path}/state`, { state: next });
    const present = known.get(name);
    if (present === undefined) {
      await askPd(pd, "POST", `${KEYSPACES}/id`, { id, name, config });
      for (const next of STATES.slice(1, STATES.indexOf(state) + 1)) await setState(next);
    } else if (keepsKeys(present)) {
      if (Object.keys(config).length > 0) await askPd(pd, "PATCH", `${path}/config`, { config });
      if (keepsKeys({ state }) && present.state !== state) await setState(state);
    }
  }
}

/** Writes everything else. Returns what PD has not taken, with its reason. */
export async function restorePdState(pd: PdClient, state: PdState): Promise<readonly string[]> {
  const problems: string[] = [];
  const attempt: Attempt = async (what, work) => {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      problems.push(`${what}: ${error.message}`);
    }
  };
  const { kept } = state;
  if (kept !== undefined) await attempt(Object.keys(kept).join(", "), () => askPd(pd, "POST", "backup/kept", kept));
  const { config: now } = await configOf(pd, () => {});
  for (const [key, value] of Object.entries(state.config)) {
    if (JSON.stringify(now[key]) === JSON.stringify(value)) continue;
    await attempt(`config ${key}`, () => askPd(pd, "POST", "config", { [key]: value }));
  }
  if (state.schedulers !== undefined) await restoreSchedulers(pd, state.schedulers, attempt);
  if (state.placementRules.length > 0) {
    await attempt("placement rules", () => askPd(pd, "POST", "config/placement-rule", state.placementRules));
  }
  if (state.regionLabels.length > 0) {
    const patch = { sets: state.regionLabels, deletes: [] };
    await attempt("region labels", () => askPd(pd, "PATCH", "config/region-label/rules", patch));
  }
  for (const { expires, id, ts } of state.barriers) {
    const left = expires === undefined ? undefined : BigInt(expires - nowSeconds());
    if (left !== undefined && left <= 0n) continue;
    await attempt(`GC barrier ${id}`, () => patiently(() => pd.setGcBarrier(id, BigInt(ts), left)));
  }
  return problems;
}
