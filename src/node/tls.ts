/** TLS of a process: its certificates by the configuration, and a warning where there are none. */
import { isIPv4 } from "node:net";
import { type PdConfig, parseAddress, type TikvConfig, tlsPaths } from "../base/config/index.js";
import type { Logger } from "../base/index.js";
import { AccessRules, remedyForIdle } from "../rpc/access/index.js";
import type { ServerTls } from "../rpc/net/index.js";
import { Certificates, type ClientTls, commonNames } from "../rpc/tls/index.js";
import type { ReadyInfo } from "./process/ready_file.js";

export interface NodeTls {
  /** For ports of the protocol, where clients need a certificate if there is a CA. */
  readonly server: ServerTls;
  /** For the status port: as in TiKV, probes and scrapers need a certificate only if names are restricted. */
  readonly status: ServerTls;
  /** For connections to other members, which show the same certificate. */
  readonly client: ClientTls;
  /** Undefined without rules: then every client may do everything. */
  readonly access: AccessRules | undefined;
}

/** Reads the certificates. Throws RUTILE:Tls:Files. Returns undefined without TLS. */
export function openTls(config: PdConfig | TikvConfig, logger: Logger): NodeTls | undefined {
  const paths = tlsPaths(config);
  if (paths === undefined) return undefined;
  const { allowedNames, files, names } = paths;
  const certificates = new Certificates(files, names, logger.child({ component: "tls" }));
  const shared = { certificates, allowedNames };
  const rules = config["security.access-rules"];
  const isStore = "storage.api-version" in config;
  // PD serves no keys, but must know the clients of rules for keyspaces too.
  const isV2 = !isStore || config["storage.api-version"] === 2;
  for (const [at, rule] of rules.entries()) {
    const remedy = isStore ? remedyForIdle(rule, isV2) : undefined;
    if (remedy !== undefined) logger.warn("an access rule covers no key", { rule: at + 1, remedy });
  }
  // Members have the same certificate, or a rule.
  const members = commonNames(certificates.current().texts.cert ?? "");
  return {
    access: rules.length === 0 ? undefined : new AccessRules(rules, members, isV2),
    server: { ...shared, needsClientCertificate: true },
    status: { ...shared, needsClientCertificate: allowedNames.length > 0 },
    client: { certificates, serverName: "" },
  };
}

/** Returns the certificates for the ready file and the terminal. */
export function shownTls(config: PdConfig | TikvConfig): Pick<ReadyInfo, "tls"> {
  const files = tlsPaths(config)?.files;
  return files === undefined ? {} : { tls: files };
}

export function isLoopback(address: string): boolean {
  const host = parseAddress(address)?.host ?? "";
  // Node needs milliseconds to compile its pattern for IPv6.
  return host === "localhost" || host === "::1" || (host.startsWith("127.") && isIPv4(host));
}

/** Warns once if somebody on the network can read and change everything. */
export function warnOfOpenPorts(config: Partial<PdConfig & TikvConfig>, logger: Logger): void {
  if (config["security.cert-path"] !== "") return;
  const { "client-urls": urls = [], "server.addr": store, "server.status-addr": status } = config;
  const open = [...urls, store, status].filter(
    (address) => address !== undefined && address !== "" && !isLoopback(address),
  );
  if (open.length === 0) return;
  logger.warn("anybody on the network can read and change all data: there is no TLS", {
    addresses: open,
    remedy: "set security.ca-path, cert-path and key-path, or listen on 127.0.0.1",
  });
}
