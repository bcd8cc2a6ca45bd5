/** Serves PD's dashboard on loopback, for a browser that cannot reach PD or has no certificate for it. */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { errorMessage, rethrowAssertion, ToolError } from "../../base/index.js";
import { startInterval } from "../../base/timers/index.js";
import { HTTP1_DEFAULTS, webGuard } from "../../rpc/net/index.js";
import { type ClientTls, openHttp } from "../../rpc/tls/index.js";
import type { PageSource } from "./leader.js";

export const PAGE_PATH = "/dashboard/";
const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** How often a request that waits looks whether another PD leads. */
const FOLLOW_MS = 1000;
/** What a follower answers: the browser could not open the address that it names. */
const TO_LEADER = 307;

export interface Upstream {
  find(): Promise<PageSource>;
  readonly tls: ClientTls | undefined;
}

function refuse(response: ServerResponse, status: number, error: string): void {
  if (response.headersSent) response.destroy();
  else response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ error }));
}

async function passOn(
  { find, tls }: Upstream,
  method: string | undefined,
  path: string,
  response: ServerResponse,
): Promise<void> {
  const { address, deposed, detour } = await find();
  if (response.destroyed) return;
  const following = startInterval(() => void find().catch(rethrowAssertion), FOLLOW_MS);
  response.once("close", () => following.stop());
  const ask = (at: string, next?: string): void => {
    const asked = openHttp(at, path, { method, signal: deposed }, tls);
    response.once("close", () => asked.destroy());
    asked.on("error", (error) => {
      const isOver = response.headersSent || response.destroyed || deposed?.aborted === true;
      if (next === undefined || isOver) refuse(response, 502, errorMessage(error));
      else ask(next);
    });
    asked.on("response", (answer) => {
      const { headers, statusCode = 502 } = answer;
      if (statusCode === TO_LEADER) refuse(response, 503, "another PD has just become the leader");
      else pipeline(answer, response.writeHead(statusCode, headers), () => {});
    });
    asked.end();
  };
  ask(address, detour);
}

/** Serves until a signal. Every user of the machine reaches the port, so its paths begin with a secret. */
export async function servePage(upstream: Upstream, port: number, show: (url: string) => void): Promise<void> {
  const root = `/${randomBytes(16).toString("hex")}/`;
  // PD sees a request of this program, and cannot tell which site has caused it.
  const guard = webGuard();
  const relay = ({ headers, method, url = "" }: IncomingMessage, response: ServerResponse) => {
    const { pathname, search } = new URL(`http://pd${PAGE_PATH}${url.slice(root.length)}`);
    const given = Buffer.from(url.padEnd(root.length)).subarray(0, root.length);
    const refusal = guard(headers);
    if (refusal !== undefined) return refuse(response, 403, refusal);
    // Nothing else of PD is passed on.
    if (!timingSafeEqual(given, Buffer.from(root)) || !pathname.startsWith(PAGE_PATH))
      return refuse(response, 404, "open the full URL printed by rutile ctl dashboard");
    passOn(upstream, method, pathname + search, response).catch((error: unknown) => {
      rethrowAssertion(error);
      refuse(response, 502, errorMessage(error));
    });
  };
  const server = createServer({ maxHeaderSize: HTTP1_DEFAULTS.headerSizeMaxBytes }, relay).listen(port, "127.0.0.1");
  await once(server, "listening").catch((error: unknown) => {
    throw new ToolError(`${errorMessage(error)}; choose another --port`);
  });
  const served = new AbortController();
  const stopped = Promise.race(SIGNALS.map((name) => once(process, name, served)));
  show(`http://127.0.0.1:${(server.address() as AddressInfo).port}${root}`);
  await stopped;
  served.abort();
  server.close().closeAllConnections();
}
