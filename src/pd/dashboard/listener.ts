/** Serves the dashboard: its files, its JSON and the metrics of queues. GET only. PD's port refuses other web sites. */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { errorMessage, type Logger, rethrowAssertion } from "../../base/index.js";
import { isPassing } from "../../client/internal.js";
import { jsonText } from "../index.js";
import { API, type ApiDeps, BadRequest, queueMetrics } from "./api.js";
import { type PageFile, readPageFiles } from "./files.js";

export interface PageDeps extends ApiDeps {
  readonly logger: Logger;
}

/** As TiDB Dashboard's place on PD. */
const PAGE_PATH = "/dashboard/";
const API_PATH = `${PAGE_PATH}api/`;
const QUEUE_METRICS_PATH = "/metrics/queues";
const METRICS_HEADERS = { "content-type": "text/plain; version=0.0.4; charset=utf-8", "cache-control": "no-store" };
/** Requests for JSON or metrics at a time; some ask all stores. */
const RUNNING_MAX = 64;

const PAGE_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'; trusted-types 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
} as const;

function send(response: ServerResponse, status: number, headers: object, body: string | Buffer) {
  const length = { "content-length": Buffer.byteLength(body) };
  response.writeHead(status, { ...PAGE_HEADERS, ...headers, ...length }).end(body);
}

class PageServer {
  /** Read when the first browser comes: PD does not depend on them. */
  private files: ReadonlyMap<string, PageFile> | undefined;
  private running = 0;

  constructor(private readonly deps: PageDeps) {}

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = "/", query = ""] = (request.url ?? "/").split("?", 2);
    if (request.method !== "GET" && request.method !== "HEAD") {
      this.fail(response, 405, "the dashboard is read-only: GET is the only method");
    } else if (path === "/" || path === PAGE_PATH.slice(0, -1)) {
      send(response, 302, { location: PAGE_PATH }, "");
    } else if (path.startsWith(API_PATH)) {
      await this.answer(response, path.slice(API_PATH.length), new URLSearchParams(query));
    } else if (path === QUEUE_METRICS_PATH) {
      await this.counted(response, path, async () =>
        send(response, 200, METRICS_HEADERS, await queueMetrics(this.deps, new URLSearchParams(query))),
      );
    } else this.sendFile(request, response, path);
  }

  private sendFile(request: IncomingMessage, response: ServerResponse, path: string): void {
    const name = path.startsWith(PAGE_PATH) ? path.slice(PAGE_PATH.length) : undefined;
    this.files ??= readPageFiles();
    const file = name === undefined ? undefined : this.files.get(name || "index.html");
    if (file === undefined) {
      this.fail(response, 404, `404 page not found: ${path}`);
      return;
    }
    const { body, etag, type } = file;
    const headers = { etag, "cache-control": "no-cache", "content-type": type };
    if (request.headers["if-none-match"] === etag) {
      response.writeHead(304, { ...PAGE_HEADERS, ...headers }).end();
    } else send(response, 200, headers, body);
  }

  private async answer(response: ServerResponse, name: string, query: URLSearchParams): Promise<void> {
    const ask = Object.hasOwn(API, name) ? API[name] : undefined;
    if (ask === undefined) {
      this.fail(response, 404, `404 page not found: ${API_PATH}${name}`);
      return;
    }
    await this.counted(response, name, async () => this.sendJson(response, 200, await ask(this.deps, query)));
  }

  /** Runs `respond` unless too many requests are running, and reports its error. */
  private async counted(response: ServerResponse, name: string, respond: () => Promise<void>): Promise<void> {
    if (this.running >= RUNNING_MAX) {
      this.fail(response, 503, "too many requests at a time");
      return;
    }
    this.running++;
    try {
      await respond();
    } catch (error) {
      rethrowAssertion(error);
      const status = error instanceof BadRequest ? error.status : 502;
      if (status === 502) this.deps.logger.info("page request failed", { name }, error);
      // A client's error lists its attempts, and names options that the reader cannot set. The log has it.
      this.fail(response, status, isPassing(error) ? "the keys cannot be read at the moment" : errorMessage(error));
    } finally {
      this.running--;
    }
  }

  private fail(response: ServerResponse, status: number, error: string): void {
    this.sendJson(response, status, { error });
  }

  private sendJson(response: ServerResponse, status: number, value: unknown): void {
    const headers = { "content-type": "application/json", "cache-control": "no-store" };
    send(response, status, headers, jsonText(value as Parameters<typeof jsonText>[0]));
  }
}

/** Returns the listener for requests to PD's port that are not PD's API. */
export function pageListener(deps: PageDeps): RequestListener {
  const server = new PageServer(deps);
  return (request, response) => {
    server.serve(request, response).catch((error: unknown) => {
      // Assertions: an error in the log, and status 500.
      deps.logger.error("page failed", { path: request.url?.split("?")[0] }, error);
      const headers = { "content-type": "text/plain; charset=utf-8" };
      if (response.headersSent) response.destroy();
      else send(response, 500, headers, errorMessage(error));
    });
  };
}
