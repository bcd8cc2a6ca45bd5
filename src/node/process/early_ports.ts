/** Answers probes on the HTTP ports of a host before its roles have opened them. */
import type { RequestListener } from "node:http";
import type { Socket } from "node:net";
import { type Loaded, parseAddress } from "../../base/config/index.js";
import { NULL_METRICS, TikvError } from "../../base/index.js";
import { FRONT_DEFAULTS, HTTP1_DEFAULTS, http1Injector, listenFront } from "../../rpc/net/index.js";
import { openTls } from "../tls.js";
import type { Environment } from "./environment.js";

/** Runs `work`. Meanwhile /live answers 200, and every other path 503 with `reason`. */
export async function whileLive(
  config: Loaded<"start">["values"],
  { clock, logger }: Environment,
  reason: string,
  work: () => Promise<void>,
): Promise<void> {
  const answer: RequestListener = ({ url = "" }, response) => {
    const isLive = url.split("?", 1)[0] === "/live";
    const headers = { "content-type": "text/plain; charset=utf-8", connection: "close" };
    response.writeHead(isLive ? 200 : 503, headers).end(isLive ? "" : reason);
  };
  const tls = openTls(config, logger);
  const ports = [
    {
      address: config["client-urls"][0] ?? "",
      key: "dashboard.allowed-hosts",
      advertised: config["advertise-client-urls"],
    },
    {
      address: config["server.status-addr"],
      key: "server.status-allowed-hosts",
      advertised: [config["server.advertise-addr"], config["server.advertise-status-addr"]],
    },
  ] as const;
  const closers: (() => Promise<void>)[] = [];
  try {
    for (const { address, advertised, key } of ports) {
      const at = parseAddress(address);
      if (at === undefined || at.port === 0) continue;
      const names = [at.host, ...advertised, ...config[key]];
      const http = http1Injector(answer, HTTP1_DEFAULTS, { names, key });
      // gRPC is refused as by a closed port, and that is not worth a line of the log.
      const handlers = { http1: http.inject, h2: (socket: Socket) => void socket.destroy() };
      const deps = { clock, logger, tls: tls?.probed, metrics: NULL_METRICS };
      try {
        const front = await listenFront({ ...FRONT_DEFAULTS, ...at }, handlers, deps);
        closers.push(() => front.destroy().finally(() => http.shutdown()));
      } catch (error) {
        // The role reports it when it needs the port, or takes another one.
        if (!(error instanceof TikvError)) throw error;
      }
    }
    await work();
  } finally {
    await Promise.all(closers.map((close) => close()));
  }
}
