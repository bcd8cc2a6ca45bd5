/**
 * The status server of a store, with TiKV's content types and error texts; README.md lists its paths.
 * Only POST /config changes anything. It gets its answers from functions, so it can listen
 * before the store exists; the store needs the port to register with PD.
 * Source: tikv src/server/status_server/mod.rs.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { TLSSocket } from "node:tls";
import { errorMessage, isJsonObject, type JsonObject, KIB, type Logger } from "../../base/index.js";
import { type AccessRules, gatedListener, guardedListener, httpNeed } from "../../rpc/access/index.js";
import {
  type FrontDeps,
  forbid,
  HTTP1_DEFAULTS,
  http1Injector,
  isCertified,
  listenFront,
  readBody,
} from "../../rpc/net/index.js";
import { type HomeFacts, homePage } from "./home.js";
import { NOT_STARTED, obstacleOf, type Readiness, readinessJson } from "./readiness.js";

export interface StatusOptions {
  readonly host: string;
  /** 0 = any free port. */
  readonly port: number;
  /** Further names by which browsers may reach it. */
  readonly hostNames?: readonly string[];
}

/** A configuration key that can change while the store runs. */
export interface OnlineKey {
  readonly key: string;
  /** As /config shows it. */
  readonly value: unknown;
  /** "changed" outlasts a restart. */
  readonly source: "configured" | "changed" | "until restart";
}

export interface OnlineConfig {
  onlineKeys(): readonly OnlineKey[];
  /** Applies all of {"dotted.key": value}, or nothing and returns why. */
  change(request: JsonObject, persist: boolean): Promise<string | undefined>;
}

/** The further stores of a host, for which the port of its first store speaks too. */
export interface OtherStores {
  /** Returns why one of them is not ready. */
  obstacle(): Promise<string | undefined>;
  /** Returns the text of `own` with their series in it. */
  addMetrics(own: string): Promise<string>;
}

/** Functions that provide the answers. If one throws, the client gets 500 with the message. */
export interface StatusSources {
  /** Returns what GET / names. */
  home(): HomeFacts;
  readiness(): Readiness;
  readonly others?: OtherStores | undefined;
  /** Prometheus text format, of the named metrics only if there are names. */
  metrics(names: readonly string[]): string | Promise<string>;
  /** Returns the configuration in TiKV's form: {"storage": {"api-version": 1, ...}, ...}. */
  config(): unknown;
  /** Without it, the configuration cannot change. */
  readonly online?: OnlineConfig;
  /** Returns the ids of the regions on this store, ascending; none until the store has started. */
  regionIds(): readonly number[];
  /** Returns the ids of the regions whose replica here knows no leader; undefined until the store has started. */
  leaderless(): readonly number[] | undefined;
  /** Returns how the disk is; undefined until the store has started. */
  disk(): { readonly isStalled: boolean; readonly slowScore: number } | undefined;
  /** Returns how full the disk is, under TiKV's names; undefined until the store has started. */
  diskUsage(): string | undefined;
  /** Returns the bytes of received snapshots that are not applied yet; undefined until the store has started. */
  incomingBytes(): number | undefined;
  /** Returns the part of them that is in the engine. */
  appliedBytes?(): number | undefined;
  /** Returns the JSON of the sampled keys of the last hour, or of the last `lastMs` of it. */
  keyLoad(direction: "read" | "written", lastMs: number): unknown;
  /** Returns the JSON of a region, or undefined if it is not on this store. */
  regionMeta(id: number): unknown;
  /** Returns the JSON of the state of transactions; undefined until the store has started. */
  txn(): unknown;
  /** Returns the JSON of the newest slow commands; undefined until the store has started. */
  slow(): unknown;
}

export interface StatusServer {
  /** The port that was actually bound. */
  readonly port: number;
  /** Stops listening and ends open connections. Idempotent. */
  close(): Promise<void>;
}

const CONNECTIONS_MAX = 256;
const BODY_MAX_BYTES = 64 * KIB;

const TEXT = "text/plain; charset=utf-8";
const HTML = "text/html; charset=utf-8";
const JSON_TYPE = "application/json";
/** Content type of Prometheus' text format; scrapers check the version. */
const METRICS_TYPE = "text/plain; version=0.0.4";

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

const text = (status: number, body: string): Answer => ({ status, type: TEXT, body });
const json = (value: unknown): Answer => ({
  status: 200,
  type: JSON_TYPE,
  body: JSON.stringify(value),
});

const U64_MAX_DIGITS = 20;

function regionAnswer(path: string, sources: StatusSources): Answer {
  if (path === "/region" || path === "/region/") return json(sources.regionIds());
  const digits = /^\/region\/(\d+)$/.exec(path)?.[1];
  if (digits === undefined) return text(404, `path ${path} not found`);
  if (digits.length > U64_MAX_DIGITS || BigInt(digits) >= 1n << 64n) {
    return text(400, "invalid region id: number too large to fit in target type");
  }
  // Rounding never ends below 2^53, where the ids of regions are.
  const meta = sources.regionMeta(Number(digits));
  return meta === undefined ? text(404, `region(${BigInt(digits)}) not found`) : json(meta);
}

/** Returns what the store says of itself, once it has started. */
function storeAnswer(value: unknown): Answer {
  return value === undefined ? text(503, NOT_STARTED) : json(value);
}

/** PD judges each store by itself, so it asks with `own`. */
async function readyAnswer(query: URLSearchParams, sources: StatusSources): Promise<Answer> {
  const otherObstacle = query.has("own") ? undefined : await sources.others?.obstacle();
  const readiness = { ...sources.readiness(), otherObstacle };
  const obstacle = obstacleOf(readiness);
  const status = obstacle === undefined ? 200 : 503;
  return query.has("verbose") ? { ...json(readinessJson(readiness)), status } : text(status, obstacle ?? "");
}

/** The dashboard asks each store for metrics by name, so those are of this store alone. */
async function metricsAnswer(names: readonly string[], sources: StatusSources): Promise<Answer> {
  const own = await sources.metrics(names);
  const all = names.length === 0 ? await sources.others?.addMetrics(own) : undefined;
  return { status: 200, type: METRICS_TYPE, body: all ?? own };
}

function isRead(method: string | undefined): boolean {
  return method === "GET" || method === "HEAD";
}

/** As in TiKV, every refusal is a 500 with a text. */
async function changeAnswer(request: IncomingMessage, query: URLSearchParams, online: OnlineConfig): Promise<Answer> {
  const persist = query.get("persist") ?? "true";
  if (persist !== "true" && persist !== "false") return text(400, "persist: expected true or false");
  const body = await readBody(request, BODY_MAX_BYTES);
  if (body === undefined) return text(413, `the body has at most ${BODY_MAX_BYTES} bytes`);
  let changes: unknown;
  try {
    changes = JSON.parse(body);
  } catch (error) {
    return text(500, `failed to decode: ${errorMessage(error)}`);
  }
  if (!isJsonObject(changes)) return text(500, 'failed to decode: expected an object such as {"log.level": "info"}');
  const wrong = await online.change(changes, persist === "true");
  return wrong === undefined ? text(200, "") : text(500, wrong);
}

async function answerOf(
  request: IncomingMessage,
  path: string,
  query: URLSearchParams,
  sources: StatusSources,
): Promise<Answer> {
  const { online } = sources;
  if (request.method === "POST" && path === "/config" && online !== undefined)
    return changeAnswer(request, query, online);
  if (!isRead(request.method)) return text(404, "path not found");
  if (path === "/") return { status: 200, type: HTML, body: homePage(sources.home()) };
  if (path === "/live") return text(200, "");
  // TiKV opens this port last, so those who ask for /status take 200 for a store that serves.
  if (path === "/status") return sources.readiness().isStarted ? text(200, "") : text(503, NOT_STARTED);
  if (path === "/ready") return readyAnswer(query, sources);
  if (path === "/metrics") return metricsAnswer(query.getAll("name[]"), sources);
  if (path === "/config") return json(sources.config());
  if (path === "/config/online") return json(online?.onlineKeys() ?? []);
  if (path === "/txn") return storeAnswer(sources.txn());
  if (path === "/slow") return storeAnswer(sources.slow());
  if (path === "/leaderless") return storeAnswer(sources.leaderless());
  if (path === "/disk") {
    const disk = sources.disk();
    return storeAnswer(
      disk && {
        stalled: disk.isStalled,
        slow_score: disk.slowScore,
        usage: sources.diskUsage(),
        incoming_snapshot_bytes: sources.incomingBytes(),
        applied_snapshot_bytes: sources.appliedBytes?.(),
      },
    );
  }
  if (path === "/key-load") {
    const direction = query.get("of") ?? "written";
    const lastMs = Number(query.get("last_ms") ?? Number.POSITIVE_INFINITY);
    if (!(lastMs > 0)) return text(400, "last_ms: expected a positive number");
    if (direction === "read" || direction === "written") return json(sources.keyLoad(direction, lastMs));
    return text(400, "of: expected read or written");
  }
  if (path.startsWith("/region")) return regionAnswer(path, sources);
  return text(404, "path not found");
}

async function handle(
  request: IncomingMessage,
  response: ServerResponse,
  sources: StatusSources,
  logger: Logger,
): Promise<void> {
  const [path = "/", query = ""] = (request.url ?? "/").split("?", 2);
  let answer: Answer;
  try {
    answer = await answerOf(request, path, new URLSearchParams(query), sources);
  } catch (error) {
    // Assertions: an error in the log, and status 500.
    // A client that hangs up in the middle of its body is no fault of the store.
    if (!request.readableAborted) logger.error("status request failed", { path }, error);
    answer = text(500, errorMessage(error));
  }
  const headers: Record<string, string | number> = {
    "content-type": answer.type,
    "content-length": Buffer.byteLength(answer.body),
    "content-security-policy": "default-src 'none'",
    "x-content-type-options": "nosniff",
  };
  // To reuse the connection, the request's body would have to be read, also when it is refused.
  if (!isRead(request.method)) headers.connection = "close";
  response.writeHead(answer.status, headers).end(answer.body);
}

export interface StatusDeps extends FrontDeps {
  readonly sources: StatusSources;
  /** Without them, every client with a certificate may see every page. */
  readonly access?: AccessRules | undefined;
}

const UNCERTIFIED =
  "only probes and /metrics are served without a client certificate; use one that the cluster's CA has signed";

function needsCertificate({ method = "", url = "" }: IncomingMessage, { access, tls }: StatusDeps): boolean {
  if (tls?.certificates.hasCa !== true || httpNeed(method, url) === "nothing") return false;
  // Rules have checked a reader already, and may have admitted it by its token.
  return access === undefined || !isRead(method);
}

/** Listens. Throws RUTILE:Net:AddressInUse or RUTILE:Net:Listen. */
export async function listenStatus(options: StatusOptions, deps: StatusDeps): Promise<StatusServer> {
  const listener = gatedListener(deps.gate, (request, response) => {
    if (needsCertificate(request, deps) && !isCertified(request.socket as TLSSocket)) forbid(response, UNCERTIFIED);
    else void handle(request, response, deps.sources, deps.logger);
  });
  const { access } = deps;
  const http = http1Injector(access === undefined ? listener : guardedListener(access, listener), HTTP1_DEFAULTS, {
    names: [options.host, ...(options.hostNames ?? [])],
    key: "server.status-allowed-hosts",
  });
  const limits = {
    connectionsMax: CONNECTIONS_MAX,
    // Browsers connect before they know what to ask.
    sniffTimeoutMs: HTTP1_DEFAULTS.headersTimeoutMs,
  };
  const front = await listenFront({ ...options, ...limits }, { http1: http.inject }, deps);
  return {
    port: front.port,
    close: async () => {
      http.shutdown();
      await front.destroy();
    },
  };
}
