/**
 * What the routes of PD's HTTP API share: dependencies, request and answer, parsing of ids and
 * keys.
 */

import type { RequestListener } from "node:http";
import type { LogLevel } from "../../../base/config/index.js";
import { fromHex, type JsonObject, type Logger, rethrowAssertion, utf8 } from "../../../base/index.js";
import { parseId, type Refusal, type StoreInfo } from "../../core/index.js";
import type { Verdict } from "../../tolerance/index.js";
import type { BackupLedger } from "../backup/ledger.js";
import type { RestoringMark } from "../backup/restoring.js";
import type { RaftCluster } from "../cluster.js";
import type { GcManager } from "../gc_manager.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import type { MarkMessenger } from "../marks/messenger.js";
import type { Membership } from "../member.js";
import type { LabelManager } from "../rules/label_manager.js";
import type { PlacementManager } from "../rules/placement_manager.js";
import type { SettingsKeeper } from "../scheduling/kept_settings.js";
import type { SchedulerManager } from "../scheduling/scheduler_manager.js";
import type { StoreSettings } from "../scheduling/store_settings.js";
import type { MinResolvedTs } from "../timestamps.js";
import type { StoreSurvey } from "../tolerance/store_survey.js";
import type { TsoService } from "../tso.js";
import type { Json } from "./json.js";

export interface HttpDeps {
  readonly cluster: RaftCluster;
  readonly tso: TsoService;
  readonly gc: GcManager;
  readonly restoring: RestoringMark;
  readonly messenger: Pick<MarkMessenger, "tellAll">;
  readonly backupLedger: BackupLedger;
  readonly kept: SettingsKeeper | undefined;
  readonly keyspaces: KeyspaceManager;
  readonly placement: PlacementManager;
  readonly labels: LabelManager;
  readonly schedulers: SchedulerManager;
  readonly storeSettings: StoreSettings;
  readonly resolvedTs: MinResolvedTs;
  readonly membership: Membership;
  /** Whether any one host may fail now. */
  readonly verdict: () => Promise<Verdict>;
  readonly stores: Pick<StoreSurvey, "regionMax">;
  readonly nowMs: () => number;
  /** The clock that measures the ages of operators. */
  readonly monotonicMs: () => number;
  readonly startedSeconds: number;
  /** What /config shows. */
  readonly config: () => Json;
  /** See PdDeps. */
  readonly runGc: (() => Promise<string | undefined>) | undefined;
  readonly setLogLevel: ((level: LogLevel) => void) | undefined;
  /** The text of /metrics; without it that path is 404. */
  readonly metricsText: (() => Promise<string>) | undefined;
  /** Serves what is not below /pd/api/; undefined: nothing does. */
  readonly page: RequestListener | undefined;
  readonly logger: Logger;
}

export interface Answer {
  readonly status: number;
  readonly body: Json;
}

/** A request as its route receives it. */
export interface RouteRequest {
  /** Parts of the path where the route has "{}". */
  readonly args: readonly string[];
  readonly query: URLSearchParams;
  /** The query as sent: keys in it are any bytes, see `queryKey`. */
  readonly rawQuery: string;
  /** The body as JSON; an empty object without one. */
  readonly body: JsonObject;
}

export type Handle = (deps: HttpDeps, request: RouteRequest) => Answer | Promise<Answer>;

/** A route whose body may be any JSON, such as a list, and long; undefined without a body. */
export interface JsonRoute {
  readonly json: (deps: HttpDeps, request: RouteRequest, body: unknown) => Answer | Promise<Answer>;
}

export type Route = Handle | JsonRoute;
/** Handlers by method and path, such as "GET store/{}". */
export type Routes = Readonly<Record<string, Route>>;

const NOT_BOOTSTRAPPED = "[PD:cluster:ErrNotBootstrapped]TiKV cluster not bootstrapped, please start TiKV first";

export function ok(body: Json): Answer {
  return { status: 200, body };
}

export function fail(status: number, body: string): Answer {
  return { status, body };
}

/** Returns the answer to a refused change of the store whose id is `text`. */
export function refused({ kind, message }: Refusal, text: string): Answer {
  if (kind === "unknown") return noStore(text);
  if (kind === "early") return fail(503, message);
  return fail(kind === "tombstone" ? 410 : 400, message);
}

/** Returns `routes` with a check before them that the cluster is bootstrapped. */
export function bootstrapped(routes: Routes): Routes {
  const guard =
    <Rest extends readonly unknown[]>(run: (deps: HttpDeps, ...rest: Rest) => Answer | Promise<Answer>) =>
    (deps: HttpDeps, ...rest: Rest) =>
      deps.cluster.bootstrapped ? run(deps, ...rest) : fail(500, NOT_BOOTSTRAPPED);
  const guarded: Record<string, Route> = {};
  for (const [path, route] of Object.entries(routes))
    guarded[path] = typeof route === "function" ? guard(route) : { json: guard(route.json) };
  return guarded;
}

export function badId(text: string): Answer {
  return fail(400, `strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`);
}

/** Returns the answer to an id, as `parseId` accepts it, that no region has. */
export function noRegion(given: unknown): Answer {
  return fail(404, `region ${BigInt(given as string | number)} not found`);
}

/** Returns the answer to an id, as `parseId` accepts it, that no store has. */
export function noStore(given: unknown): Answer {
  return fail(404, `[PD:core:ErrStoreNotFound]store ${BigInt(given as string | number)} not found`);
}

/** Returns the store that a path or body names, or the answer that there is none. */
export function storeOf({ cluster }: HttpDeps, given: unknown): StoreInfo | Answer {
  const id = parseId(given);
  if (id === undefined) return badId(String(given));
  return cluster.basic.getStore(id) ?? noStore(given);
}

/** Returns the bytes of a key in a path: percent-encoded bytes, or hex with ?format=hex. */
export function parseKey(text: string, format: string | null): Uint8Array | undefined {
  try {
    if (format === "hex") return fromHex(decodeURIComponent(text));
    return percentDecoded(text);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/**
 * Returns the key in a parameter of the query, empty without it; undefined for a bad one. Not read through
 * URLSearchParams, which replaces bytes that are not UTF-8.
 */
export function queryKey(request: RouteRequest, name: string): Uint8Array | undefined {
  const found = request.rawQuery.split("&").find((part) => part.startsWith(`${name}=`)) ?? "";
  return parseKey(found.slice(name.length + 1), request.query.get("format"));
}

/** Returns a name in a path, such as that of a rule; undefined for a bad escape. */
export function parseName(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

/** Decodes %XX to bytes, not to text: keys are any bytes. Throws for a bad escape. */
function percentDecoded(text: string): Uint8Array {
  const bytes: number[] = [];
  for (const part of text.match(/%[0-9a-fA-F]{2}|[^%]+|%/g) ?? []) {
    if (part === "%") throw new RangeError("bad escape");
    if (part.startsWith("%")) bytes.push(Number.parseInt(part.slice(1), 16));
    else bytes.push(...utf8(part.replaceAll("+", " ")));
  }
  return Uint8Array.from(bytes);
}
