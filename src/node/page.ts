/** The dashboard that PD's port serves: its parts and their configuration. */
import type { RequestListener } from "node:http";
import type { PdConfig } from "../base/config/index.js";
import { ClientKeyReader, pageListener, StoreHttp } from "../pd/dashboard/index.js";
import type { PdView } from "../pd/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import type { Environment } from "./process/environment.js";

/** Returns the listener; `endpoint` returns where PD serves clients, once it does. */
export function clusterPage(
  config: PdConfig,
  view: PdView,
  endpoint: () => string,
  tls: ClientTls | undefined,
  { clock, logger }: Environment,
): RequestListener {
  const http = new StoreHttp(tls);
  return pageListener({
    view,
    http,
    keys: config["dashboard.enable-key-browser"] ? new ClientKeyReader({ endpoint, tls }) : undefined,
    nowMs: () => clock.nowMs(),
    startedMs: clock.nowMs(),
    logger: logger.child({ component: "page" }),
  });
}
