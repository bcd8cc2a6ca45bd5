/**
 * PD's HTTP API on the client port: for pd-ctl, dashboards and people. Errors are a JSON string, as
 * in PD. The other files of this folder hold the routes. Source: pd server/api/router.go.
 */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { errorMessage, isJsonObject, type JsonObject, MIB } from "../../../base/index.js";
import { readBody } from "../../../rpc/net/index.js";
import { BACKUP_ROUTES } from "../backup/routes.js";
import { ADMIN_ROUTES } from "./admin.js";
import { CONFIG_ROUTES } from "./config.js";
import { GC_ROUTES } from "./gc.js";
import { HOTSPOT_ROUTES } from "./hotspot.js";
import { type Json, jsonText } from "./json.js";
import { KEYSPACE_ROUTES } from "./keyspaces.js";
import { LABEL_ROUTES } from "./labels.js";
import { MEMBER_ROUTES } from "./members.js";
import { OPERATOR_ROUTES } from "./operators.js";
import { PLACEMENT_ROUTES } from "./placement.js";
import { READ_ROUTES } from "./read.js";
import { RECOVERY_ROUTES } from "./recovery.js";
import { REGION_LIST_ROUTES } from "./region_lists.js";
import { REGION_ROUTES } from "./regions.js";
import { type Answer, type HttpDeps, ok, type Route, type Routes } from "./route.js";
import { SCHEDULER_ROUTES } from "./schedulers.js";
import { STORE_LIST_ROUTES } from "./store_lists.js";
import { STORE_ROUTES } from "./stores.js";

/** Whether any one host may fail now. Rutile only. */
const TOLERANCE_ROUTES: Routes = {
  "GET tolerance": async ({ verdict }) => ok(await verdict()),
};

/** Longest request bodies that are accepted: an object with settings, and lists of rules. */
const BODY_MAX_BYTES = 256 * 1024;
const JSON_MAX_BYTES = 32 * MIB;

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"];

export const V1_ROUTES: Routes = {
  ...READ_ROUTES,
  ...MEMBER_ROUTES,
  ...REGION_ROUTES,
  ...REGION_LIST_ROUTES,
  ...STORE_ROUTES,
  ...STORE_LIST_ROUTES,
  ...OPERATOR_ROUTES,
  ...CONFIG_ROUTES,
  ...SCHEDULER_ROUTES,
  ...GC_ROUTES,
  ...ADMIN_ROUTES,
  ...RECOVERY_ROUTES,
  ...PLACEMENT_ROUTES,
  ...LABEL_ROUTES,
  ...HOTSPOT_ROUTES,
  ...TOLERANCE_ROUTES,
  ...BACKUP_ROUTES,
};

interface Found {
  readonly methods: ReadonlyMap<string, Route>;
  readonly args: readonly string[];
}

interface Pattern {
  readonly parts: readonly string[];
  readonly methods: ReadonlyMap<string, Route>;
}

function fixedParts({ parts }: Pattern): number {
  return parts.filter((part) => part !== "{}").length;
}

/** Returns the patterns of `routes` as lists of parts: those with the most fixed parts first. */
function patternsOf(routes: Routes): readonly Pattern[] {
  const paths = new Set(Object.keys(routes).map((key) => key.split(" ")[1] as string));
  const patterns = [...paths].map((path): Pattern => {
    const methods = METHODS.flatMap((method) => {
      const route = routes[`${method} ${path}`];
      return route === undefined ? [] : [[method, route] as const];
    });
    return { parts: path.split("/"), methods: new Map(methods) };
  });
  return patterns.sort((a, b) => fixedParts(b) - fixedParts(a) || b.parts.length - a.parts.length);
}

const APIS = [
  { prefix: "/pd/api/v1/", patterns: patternsOf(V1_ROUTES) },
  { prefix: "/pd/api/v2/", patterns: patternsOf(KEYSPACE_ROUTES) },
];

/**
 * Returns the handlers of a path by method, and its arguments in place of "{}"; a key may contain
 * slashes.
 */
function find(whole: string): Found | undefined {
  const api = APIS.find(({ prefix }) => whole.startsWith(prefix));
  const given = whole.slice(api?.prefix.length).split("/");
  for (const { methods, parts } of api?.patterns ?? []) {
    const isOpen = parts.at(-1) === "{}";
    if (given.length < parts.length || (!isOpen && given.length > parts.length)) continue;
    const rest = given.slice(parts.length - 1).join("/");
    const values = [...given.slice(0, parts.length - 1), rest];
    if (!parts.every((part, at) => part === "{}" || part === values[at])) continue;
    return { methods, args: values.filter((_, at) => parts[at] === "{}") };
  }
  return undefined;
}

/** Returns the JSON in a body; undefined if it is none. */
export function parsed(text: string | undefined): { readonly value: unknown } | undefined {
  try {
    return text === undefined ? undefined : { value: JSON.parse(text) };
  } catch {
    return undefined;
  }
}

async function run(
  deps: HttpDeps,
  route: Route,
  args: readonly string[],
  rawQuery: string,
  text: string | undefined,
): Promise<Answer> {
  const query = new URLSearchParams(rawQuery);
  const request = (body: JsonObject) => ({ args, query, rawQuery, body });
  const body = text === "" ? { value: undefined } : parsed(text);
  if (typeof route === "function") {
    const object = text === "" ? {} : body?.value;
    if (isJsonObject(object)) return route(deps, request(object));
    return { status: 400, body: "the body must be a JSON object of at most 256 KiB" };
  }
  if (body !== undefined) return route.json(deps, request({}), body.value);
  return { status: 400, body: `the body must be JSON of at most ${JSON_MAX_BYTES / MIB} MiB` };
}

export function send(response: ServerResponse, status: number, type: string, body: string): void {
  response.writeHead(status, {
    "content-type": type,
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
}

export function sendJson(response: ServerResponse, status: number, body: Json): void {
  send(response, status, "application/json; charset=UTF-8", `${jsonText(body)}\n`);
}

export async function sendMetrics(response: ServerResponse, text: () => Promise<string>): Promise<void> {
  send(response, 200, "text/plain; version=0.0.4; charset=utf-8", await text());
}

async function handle(deps: HttpDeps, request: IncomingMessage, response: ServerResponse) {
  const json = (status: number, body: Json): void => sendJson(response, status, body);
  const [path = "/", rawQuery = ""] = (request.url ?? "/").split("?", 2);
  if (deps.page !== undefined && !path.startsWith("/pd/") && path !== "/metrics") {
    deps.page(request, response);
    return;
  }
  const found = find(path);
  const route = found?.methods.get(request.method === "HEAD" ? "GET" : (request.method ?? "GET"));
  const max = typeof route === "object" ? JSON_MAX_BYTES : BODY_MAX_BYTES;
  const text = await readBody(request, max);
  if (path === "/metrics" && deps.metricsText !== undefined) {
    await sendMetrics(response, deps.metricsText);
  } else if (found === undefined) json(404, `404 page not found: ${path}`);
  else if (route === undefined) json(405, `method ${request.method} is not allowed for ${path}`);
  else {
    const answer = await run(deps, route, found.args, rawQuery, text);
    json(answer.status, answer.body);
  }
}

/** Returns the listener of PD's HTTP server. */
export function httpApi(deps: HttpDeps): RequestListener {
  return (request, response) => {
    handle(deps, request, response).catch((error: unknown) => {
      // Assertions: an error in the log, and status 500.
      deps.logger.error(
        "http handler failed",
        { method: request.method, path: request.url?.replace(/\?.*|(?<=\/key\/).*/, "") },
        error,
      );
      if (!response.headersSent) {
        send(response, 500, "application/json", jsonText(errorMessage(error)));
      } else response.destroy();
    });
  };
}
