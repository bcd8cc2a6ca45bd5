/** Where a member listens, and under which names others reach it. */
import { isIP, isIPv4 } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { domainToASCII } from "node:url";
import { initialMembersOf } from "./membership.js";
import type { PdConfig } from "./pd.js";
import { isUnspecified, parseAddress, withoutScheme } from "./schema.js";
import type { TikvConfig } from "./tikv.js";
import { hasChosenSecurity } from "./tls.js";

type Config = Partial<PdConfig & TikvConfig>;

function listenAddresses(config: Config): string[] {
  const all = [config["client-urls"], config["peer-urls"], config["server.addr"], config["server.status-addr"]];
  return all.flatMap((given) => given || []).map(withoutScheme);
}

/** Returns the names in the certificate that a member signs for itself. TiDB, etcd and curl check them. */
export function ownHosts(config: Config): string[] {
  const listening = listenAddresses(config);
  const advertised = [
    config["advertise-client-urls"],
    config["advertise-peer-urls"],
    initialMembersOf(config["initial-cluster"] ?? "")?.get(config.name ?? ""),
    config["server.advertise-addr"],
    config["server.advertise-status-addr"],
  ].flatMap((given) => given || []);
  const named = [...listening, ...advertised.map(withoutScheme)].filter((address) => !isUnspecified(address));
  const interfaces = listening.some(isUnspecified) ? Object.values(networkInterfaces()).flat() : [];
  const hosts = [
    ...["localhost", "127.0.0.1", "::1", hostname()],
    ...named.map((address) => parseAddress(address)?.host),
    ...interfaces.map((found) => found?.address),
    ...(config["dashboard.allowed-hosts"] ?? []),
    ...(config["server.status-allowed-hosts"] ?? []),
  ];
  // A certificate has neither the zone of an IPv6 address nor letters outside ASCII.
  const plain = hosts.map((host = "") => (isIP(host) === 0 ? domainToASCII(host) : host.replace(/%.*/, "")));
  return [...new Set(plain)].filter((host) => host !== "");
}

export function isLoopback(address: string): boolean {
  const host = parseAddress(address)?.host ?? "";
  // Node needs milliseconds to compile its pattern for IPv6.
  return host === "localhost" || host === "::1" || (host.startsWith("127.") && isIPv4(host));
}

/** Returns the addresses at which anybody on the network could read and change everything, unless that is wanted. */
export function openAddresses(config: PdConfig | TikvConfig): string[] {
  if (hasChosenSecurity(config)) return [];
  return listenAddresses(config).filter((address) => !isLoopback(address));
}
