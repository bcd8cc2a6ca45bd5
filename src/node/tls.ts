/** TLS of a process: its certificates by the configuration, and whom its ports admit without them. */
import { resolve } from "node:path";
import {
  hasChosenSecurity,
  isLoopback,
  ownHosts,
  type PdConfig,
  type TikvConfig,
  tlsPaths,
} from "../base/config/index.js";
import type { Logger } from "../base/index.js";
import { accessListOf } from "../engine/index.js";
import { AccessRules, localUsersGate, remedyForIdle } from "../rpc/access/index.js";
import type { ServerTls, UserGate } from "../rpc/net/index.js";
import { Certificates, type ClientTls, commonNames } from "../rpc/tls/index.js";
import type { ReadyInfo } from "./process/ready_file.js";

export interface NodeTls {
  /** For a store's port, where clients need a certificate if there is a CA. */
  readonly server: ServerTls;
  /** For PD's port and the status port: probes and scrapers need a certificate only if names are restricted. */
  readonly probed: ServerTls;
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
  const certificates = new Certificates(
    { ...files, hosts: ownHosts(config) },
    names,
    logger.child({ component: "tls" }),
  );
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
    probed: { ...shared, needsClientCertificate: allowedNames.length > 0 },
    client: { certificates, serverName: "" },
  };
}

/** Returns the files for the ready file and the terminal, and never a secret. */
export function shownTls(config: PdConfig | TikvConfig): Pick<ReadyInfo, "tls"> {
  const files = tlsPaths(config)?.files;
  if (files === undefined) return {};
  if (files.secretFile !== undefined) return { tls: { secretFile: resolve(files.secretFile) } };
  return { tls: files.secret === undefined ? files : {} };
}

/** Returns the gate of the port at `address`, as `localUsersGate` does; undefined if the port admits every user. */
export function gateOf(
  config: PdConfig | TikvConfig,
  address: string,
  dir: string,
  engine?: string,
): UserGate | undefined {
  return hasChosenSecurity(config) || !isLoopback(address) ? undefined : localUsersGate(accessListOf, dir, engine);
}
