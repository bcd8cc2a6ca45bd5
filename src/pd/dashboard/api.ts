/** GET /dashboard/api/NAME: what the dashboard shows, as JSON. Its types are web/types.ts. */
import { fromHex, rethrowAssertion } from "../../base/index.js";
import type { Client } from "../../client/index.js";
import type { TxnAdmin } from "../../client/internal.js";
import type { KeyKind, KeyPart } from "../../format/codec/index.js";
import { FLOW_KINDS, type Json, type PdView } from "../index.js";
import { DIVIDED_ROWS, dividedHeat, HOT_MS, hottestOf, mayBeCut, regionHeat, withCutsMarked } from "./heat.js";
import { withKeyNames } from "./key_names.js";
import type { KeyQuery } from "./key_search.js";
import type { KeyPlace, KeyReader } from "./keys.js";
import { LOAD_PATH, loadOf } from "./load.js";
import { overview } from "./overview.js";
import { PAGE_MAX, type RegionSort, regionsPage } from "./regions.js";
import { type StoreHttp, survey } from "./stores.js";
import { typedArray } from "./typed_keys.js";
import type {
  ChangedJson,
  ConfigJson,
  HeatJson,
  JobsJson,
  KeyLoadJson,
  KeyspacesJson,
  LoadJson,
  RegionsJson,
  Settings,
  ToleranceJson,
} from "./web/types.js";
import { jobsOf, locksOf, QUEUES_MAX, queueCountsOf, queueMetricsOf, queuesOf, usageOf } from "./work.js";

export interface ApiDeps {
  readonly view: PdView;
  readonly http: StoreHttp;
  /** Absent where `dashboard.enable-key-browser` is off. */
  readonly keys: KeyReader | undefined;
  readonly nowMs: () => number;
  readonly startedMs: number;
}

/** A request that cannot be answered as it is: 400, or `status`. */
export class BadRequest extends Error {
  constructor(
    message: string,
    readonly status = 400,
  ) {
    super(message);
  }
}

type Ask = (deps: ApiDeps, query: URLSearchParams) => unknown;

const KEYS_DEFAULT = 50;

function numberIn(query: URLSearchParams, name: string, byDefault: number, max: number): number {
  const text = query.get(name) ?? String(byDefault);
  const number = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (number <= max) return number;
  throw new BadRequest(`${name}: expected a whole number up to ${max}`);
}

function oneOf<T extends string>(query: URLSearchParams, name: string, all: readonly T[]): T {
  const text = query.get(name) ?? all[0];
  const found = all.find((each) => each === text);
  if (found === undefined) throw new BadRequest(`${name}: expected one of ${all.join(", ")}`);
  return found;
}

function bytesIn(query: URLSearchParams, name: string): Uint8Array {
  try {
    return fromHex(query.get(name) ?? "");
  } catch (error) {
    rethrowAssertion(error);
    throw new BadRequest(`${name}: expected hex`);
  }
}

function keyReader({ keys }: ApiDeps): KeyReader {
  if (keys !== undefined) return keys;
  throw new BadRequest("the key browser is disabled: dashboard.enable-key-browser = false", 403);
}

const KINDS: readonly KeyKind[] = ["raw", "txn"];
const ORDERS: readonly RegionSort[] = ["key", "size", "read", "written"];

async function heat({ http, keys, view }: ApiDeps, query: URLSearchParams): Promise<HeatJson> {
  const kind = oneOf(query, "of", FLOW_KINDS);
  const isHour = oneOf(query, "last", ["hour", "day"]) === "hour";
  const whole = regionHeat(view.heatMap(kind));
  // Samples are keys, which the dashboard must not show where the browser of keys is off.
  if (keys === undefined || whole.keys.length === 0) return whole;
  const isDivided = isHour && whole.keys.length < DIVIDED_ROWS;
  // Many Regions mean many stores, and an hour of their samples would hold up PD's event loop.
  const path = `/key-load?of=${kind.startsWith("read") ? "read" : "written"}${isDivided ? "" : `&last_ms=${HOT_MS}`}`;
  const { stores } = await http.all<KeyLoadJson>(view.stores(), path);
  const versions = stores.some(({ value }) => value?.samples.some(mayBeCut))
    ? await keys.clusterVersions?.()
    : undefined;
  const loads = stores.map(({ id, value }) => value && withCutsMarked(value, versions?.get(id) ?? 0));
  return { ...(isDivided ? dividedHeat(whole, kind, loads) : whole), ...hottestOf(kind, loads) };
}

async function regions({ view }: ApiDeps, query: URLSearchParams): Promise<RegionsJson> {
  const wanted = {
    order: oneOf(query, "order", ORDERS),
    from: numberIn(query, "from", 0, Number.MAX_SAFE_INTEGER),
    count: numberIn(query, "count", PAGE_MAX / 4, PAGE_MAX),
    store: query.get("store") ? numberIn(query, "store", 0, Number.MAX_SAFE_INTEGER) : undefined,
    problem: query.get("problem") ?? "",
    find: query.get("find") ?? "",
  };
  return regionsPage(view, (await survey(view)).liveness, wanted);
}

function placeIn(query: URLSearchParams): KeyPlace {
  const kind = query.has("kind") ? oneOf(query, "kind", KINDS) : undefined;
  return { kind, keyspace: query.get("keyspace") || undefined };
}

function pageIn(query: URLSearchParams): Pick<KeyQuery, "page"> {
  if (query.has("before")) return { page: { before: bytesIn(query, "before") } };
  return query.has("at") ? { page: { at: bytesIn(query, "at") } } : {};
}

async function changed(deps: ApiDeps, query: URLSearchParams): Promise<ChangedJson> {
  const keys = keyReader(deps);
  const since = query.get("since") ?? "";
  if (!/^\d{1,20}$/.test(since)) throw new BadRequest("since: expected a timestamp");
  const range = {
    start: bytesIn(query, "start"),
    end: bytesIn(query, "end"),
    prefix: bytesIn(query, "prefix"),
  };
  return (await keys.changed?.(placeIn(query), range, BigInt(since))) ?? { hasChanged: false };
}

function reading<T>(deps: ApiDeps, query: URLSearchParams, read: (client: Client) => Promise<T>): Promise<T> {
  return keyReader(deps).withClient(placeIn(query).keyspace, read);
}

function administering<T>(
  deps: ApiDeps,
  query: URLSearchParams,
  read: (client: Client, admin: TxnAdmin) => Promise<T>,
): Promise<T> {
  return reading(deps, query, (client) =>
    keyReader(deps).withAdmin(placeIn(query).keyspace, (admin) => read(client, admin)),
  );
}

function queueName(text: string | null): KeyPart[] {
  if (!text) throw new BadRequest("queue: expected a name");
  return typedArray(text) ?? [text];
}

function queueNamesIn(query: URLSearchParams): KeyPart[][] {
  const names = query.getAll("queue").map(queueName);
  if (names.length > QUEUES_MAX) throw new BadRequest(`queue: expected at most ${QUEUES_MAX} names in one request`);
  return names;
}

/** Answers GET /metrics/queues. It is apart from /metrics, because it reads keys and shows the names of queues. */
export function queueMetrics(deps: ApiDeps, query: URLSearchParams): Promise<string> {
  const names = queueNamesIn(query);
  return reading(deps, query, (client) => queueMetricsOf(client, names, placeIn(query).keyspace));
}

function jobs(deps: ApiDeps, query: URLSearchParams): Promise<JobsJson> {
  const name = queueName(query.get("queue"));
  const state = oneOf(query, "state", ["waiting", "delayed", "active", "failed"] as const);
  const wanted = {
    name,
    state,
    after: query.get("after") ?? undefined,
  };
  return administering(deps, query, (client, admin) => jobsOf(client, admin, wanted));
}

async function load({ http, nowMs, view }: ApiDeps): Promise<LoadJson> {
  const { stores } = await http.all(view.stores(), LOAD_PATH, loadOf);
  const shown = stores.map(({ id, problem, value }) => {
    const none = { commands: {}, cpuSeconds: 0, memoryBytes: 0 };
    return { id, ...(problem === undefined ? undefined : { problem }), ...(value ?? none) };
  });
  return { atMs: nowMs(), stores: shown };
}

async function config({ http, view }: ApiDeps): Promise<ConfigJson> {
  const stores = await http.all<Settings>(view.stores(), "/config");
  return { pd: view.config() as Settings, ...stores };
}

/** Returns the keys that a status page names, at any depth. */
function keysIn(json: unknown): unknown[] {
  if (typeof json !== "object" || json === null) return [];
  return Object.entries(json).flatMap(([name, value]) =>
    name === "key" || name === "first_key" ? [value] : keysIn(value),
  );
}

async function storePages({ http, nowMs, view }: ApiDeps, path: string): Promise<object> {
  const pages = await http.all(view.stores(), path);
  return withKeyNames({ ...pages, atMs: nowMs() }, keysIn(pages));
}

export const API: Readonly<Record<string, Ask>> = {
  overview: async ({ keys, nowMs, startedMs, view }) => {
    const answer = await overview(view, { nowMs, startedMs, keyBrowser: keys !== undefined });
    const ranges = answer.regions.unavailable?.ranges ?? [];
    return withKeyNames(
      answer,
      ranges.flatMap(({ end, start }) => [start, end]),
    );
  },
  tolerance: ({ view }): Promise<ToleranceJson> => view.verdict(),
  heat,
  load,
  config,
  regions,
  raft: ({ http, view }, query) =>
    http.all(view.stores(), `/region/${numberIn(query, "region", 0, Number.MAX_SAFE_INTEGER)}`),
  operators: ({ view }): Json => view.operators(),
  txn: (deps) => storePages(deps, "/txn"),
  slow: (deps) => storePages(deps, "/slow"),
  keyspaces: async ({ view }): Promise<KeyspacesJson> => ({ names: await view.keyspaces() }),
  keys: (deps, query) =>
    keyReader(deps).list(placeIn(query), {
      start: bytesIn(query, "start"),
      prefix: bytesIn(query, "prefix"),
      contains: bytesIn(query, "contains"),
      limit: Math.max(1, numberIn(query, "count", KEYS_DEFAULT, PAGE_MAX)),
      ...pageIn(query),
    }),
  changed,
  queues: (deps, query) => reading(deps, query, (client) => queuesOf(client, bytesIn(query, "from"))),
  "queue-counts": (deps, query) => reading(deps, query, (client) => queueCountsOf(client, queueNamesIn(query))),
  jobs,
  usage(deps, query) {
    const prefix = bytesIn(query, "prefix");
    const within = { start: bytesIn(query, "start"), end: bytesIn(query, "end") };
    return administering(deps, query, (client, admin) => usageOf(client, admin, prefix, within));
  },
  locks: (deps, query) => reading(deps, query, locksOf),
  value: (deps, query) => keyReader(deps).value(placeIn(query), bytesIn(query, "key")),
};
