/** The verbs of the control server: their parameters, and the methods of Cluster that they call. */
import { HOUR_MS, parseBytes } from "../base/index.js";
import type { KeyLike } from "../client/index.js";
import { type KeyKind, parseArrayKey, printWireKey, textOrHex, wireKeyOf } from "../format/codec/index.js";
import type { Party } from "./network.js";
import { ClusterError } from "./options.js";
import { REGION_ERROR_KINDS, type RegionErrorKind } from "./region_errors.js";
import type { ClusterRegion, ClusterStore, LinkFilter, RequestFilter, SplitOptions } from "./types.js";

/** The part of a Cluster that the verbs use; cluster.ts documents each member. */
export interface ClusterControls {
  readonly pdEndpoints: readonly string[];
  readonly stores: readonly ClusterStore[];
  readonly deaths: readonly string[];
  readonly faultsHit: number;
  ready(limitMs?: number): Promise<void>;
  regions(): Promise<ClusterRegion[]>;
  splitAt(key: KeyLike, options: SplitOptions): Promise<ClusterRegion>;
  transferLeader(regionId: number, store: number, limitMs?: number): Promise<void>;
  injectRegionError(store: number, error: RegionErrorKind, filter: RequestFilter): void;
  delayRequests(ms: number, filter: RequestFilter): void;
  dropRequests(fraction: number, filter: RequestFilter): void;
  clearRequestFaults(): void;
  delayLink(ms: number, filter: LinkFilter): void;
  dropRaft(fraction: number, filter: LinkFilter): void;
  cut(filter: LinkFilter): void;
  refuse(filter: LinkFilter): void;
  isolate(store: number): void;
  heal(): void;
  kill(store: number): Promise<void>;
  stopStore(store: number): Promise<void>;
  pause(store: number): void;
  resume(store: number): void;
  restart(store: number): Promise<void>;
  addStore(labels?: string): Promise<ClusterStore>;
  removeStore(store: number, limitMs?: number): Promise<void>;
  killPd(): Promise<void>;
  startPd(): Promise<void>;
}

/** The JSON object of a request. */
export type Body = Readonly<Record<string, unknown>>;

export interface Verb {
  /** The fields that the request body may have. */
  readonly takes: readonly string[];
  run(cluster: ClusterControls, body: Body): Promise<unknown> | unknown;
}

const FILTER = ["store", "method", "count"];
const LINK = ["from", "to", "one_way"];

function wrong(name: string, given: unknown, expected: string): never {
  throw new ClusterError(`${name}: given ${JSON.stringify(given) ?? "nothing"}, expected ${expected}`);
}

function number(body: Body, name: string, max: number): number {
  const given = body[name];
  if (typeof given === "number" && given >= 0 && given <= max) return given;
  return wrong(name, given, `a number from 0 to ${max}`);
}

function whole(body: Body, name: string): number {
  const given = number(body, name, Number.MAX_SAFE_INTEGER);
  return Number.isInteger(given) ? given : wrong(name, given, "a whole number");
}

function optional<T>(body: Body, name: string, read: (body: Body, name: string) => T): T | undefined {
  return body[name] === undefined ? undefined : read(body, name);
}

function text(body: Body, name: string): string {
  const given = body[name];
  return typeof given === "string" ? given : wrong(name, given, "a string");
}

function party(body: Body, name: string): Party {
  const given = body[name];
  if (given === "pd" || given === "clients") return given;
  return typeof given === "number" ? whole(body, name) : wrong(name, given, 'a store, "pd" or "clients"');
}

function key(body: Body, name: string): KeyLike {
  // The cluster checks the parts.
  if (Array.isArray(body[name])) return body[name];
  const given = text(body, name);
  return parseArrayKey(given) ?? parseBytes(given);
}

function keyKind(body: Body, name: string): KeyKind {
  const given = body[name];
  return given === "raw" || given === "txn" ? given : wrong(name, given, '"raw" or "txn"');
}

function filterOf(body: Body): RequestFilter {
  return {
    store: optional(body, "store", whole),
    method: optional(body, "method", text),
    count: optional(body, "count", whole),
  };
}

function linkOf(body: Body): LinkFilter {
  const oneWay = body.one_way;
  if (oneWay !== undefined && typeof oneWay !== "boolean") wrong("one_way", oneWay, "true or false");
  return {
    from: optional(body, "from", party),
    to: optional(body, "to", party),
    oneWay: oneWay as boolean | undefined,
  };
}

const limitOf = (body: Body): number | undefined => optional(body, "timeout_ms", whole);

function errorKind(body: Body): RegionErrorKind {
  const given = text(body, "error");
  const found = REGION_ERROR_KINDS.find((kind) => kind === given);
  return found ?? wrong("error", given, `one of ${REGION_ERROR_KINDS.join(", ")}`);
}

/** Returns a boundary and, where that reads otherwise, the key that it stands for. */
function boundaryJson(boundary: Uint8Array, name: string, keyName: string): object {
  const [bytes, key] = [textOrHex(boundary), printWireKey(wireKeyOf(boundary))];
  return { [name]: bytes, ...(key !== bytes && { [keyName]: key }) };
}

function regionJson(cluster: ClusterControls, region: ClusterRegion): object {
  const indexOf = (id: number | undefined): number | null =>
    cluster.stores.find((store) => store.id === id)?.index ?? null;
  return {
    id: region.id,
    ...boundaryJson(region.startKey, "start_key", "from"),
    ...boundaryJson(region.endKey, "end_key", "to"),
    conf_ver: region.confVer,
    version: region.version,
    leader: indexOf(region.leader?.storeId),
    stores: region.peers.map(({ storeId }) => indexOf(storeId)),
  };
}

/** Returns the response to GET /cluster. */
export function clusterJson(cluster: ClusterControls): object {
  return {
    pd: cluster.pdEndpoints[0],
    stores: cluster.stores.map(({ address, id, index, pid, state, statusAddress }) => ({
      store: index,
      id,
      address,
      status: statusAddress,
      pid,
      state,
    })),
    deaths: cluster.deaths,
    faults_hit: cluster.faultsHit,
  };
}

/** Returns the response to GET /regions. */
export async function regionsJson(cluster: ClusterControls): Promise<object[]> {
  return (await cluster.regions()).map((region) => regionJson(cluster, region));
}

/** Returns a verb whose only parameter is a store. */
function onStore(run: (cluster: ClusterControls, store: number) => Promise<void> | void): Verb {
  return { takes: ["store"], run: (cluster, body) => run(cluster, whole(body, "store")) };
}

/** The verbs by the last part of the request's path. */
export const VERBS: Readonly<Record<string, Verb>> = {
  ready: { takes: ["timeout_ms"], run: (cluster, body) => cluster.ready(limitOf(body)) },
  split: {
    takes: ["key", "kind", "timeout_ms"],
    run: async (cluster, body) => {
      const options = { kind: optional(body, "kind", keyKind), limitMs: limitOf(body) };
      return regionJson(cluster, await cluster.splitAt(key(body, "key"), options));
    },
  },
  "transfer-leader": {
    takes: ["region", "store", "timeout_ms"],
    run: (cluster, body) => cluster.transferLeader(whole(body, "region"), whole(body, "store"), limitOf(body)),
  },
  "inject-region-error": {
    takes: [...FILTER, "error"],
    run: (cluster, body) => cluster.injectRegionError(whole(body, "store"), errorKind(body), filterOf(body)),
  },
  "delay-requests": {
    takes: [...FILTER, "ms"],
    run: (cluster, body) => cluster.delayRequests(number(body, "ms", HOUR_MS), filterOf(body)),
  },
  "drop-requests": {
    takes: [...FILTER, "fraction"],
    run: (cluster, body) => cluster.dropRequests(number(body, "fraction", 1), filterOf(body)),
  },
  "clear-request-faults": { takes: [], run: (cluster) => cluster.clearRequestFaults() },
  "delay-link": {
    takes: [...LINK, "ms"],
    run: (cluster, body) => cluster.delayLink(number(body, "ms", HOUR_MS), linkOf(body)),
  },
  "drop-raft": {
    takes: [...LINK, "fraction"],
    run: (cluster, body) => cluster.dropRaft(number(body, "fraction", 1), linkOf(body)),
  },
  cut: { takes: LINK, run: (cluster, body) => cluster.cut(linkOf(body)) },
  refuse: { takes: LINK, run: (cluster, body) => cluster.refuse(linkOf(body)) },
  isolate: onStore((cluster, store) => cluster.isolate(store)),
  heal: { takes: [], run: (cluster) => cluster.heal() },
  kill: onStore((cluster, store) => cluster.kill(store)),
  "stop-store": onStore((cluster, store) => cluster.stopStore(store)),
  pause: onStore((cluster, store) => cluster.pause(store)),
  resume: onStore((cluster, store) => cluster.resume(store)),
  restart: onStore((cluster, store) => cluster.restart(store)),
  "add-store": {
    takes: ["labels"],
    run: async (cluster, body) => {
      const { index } = await cluster.addStore(optional(body, "labels", text));
      return { store: index };
    },
  },
  "remove-store": {
    takes: ["store", "timeout_ms"],
    run: (cluster, body) => cluster.removeStore(whole(body, "store"), limitOf(body)),
  },
  "kill-pd": { takes: [], run: (cluster) => cluster.killPd() },
  "start-pd": { takes: [], run: (cluster) => cluster.startPd() },
};
