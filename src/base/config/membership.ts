/** The keys by which PDs and hosts find each other, and the two that stand for several others. */
import { join } from "node:path";
import { err, ok, PD_PORT, type Result, STATUS_PORT, STORE_PORT } from "../index.js";
import {
  addresses,
  bool,
  type Field,
  type Fields,
  field,
  filePath,
  formatAddress,
  isUnspecified,
  parseAddress,
  pdAddresses,
  quote,
  type TomlValue,
  text,
  type Values,
} from "./schema.js";
import type { FlagValue } from "./validate.js";

const HOST_NAME = /^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?$|^[0-9A-Fa-f.]*(:[0-9A-Fa-f.]*){2,}$/;

/** Returns a name or IP without the brackets of IPv6; undefined for anything else. */
function hostNameOf(given: string): string | undefined {
  const host = given.trim().replace(/^\[(.*)\]$/, "$1");
  return HOST_NAME.test(host) ? host : undefined;
}

function hostField(doc: string): Field<string> {
  const parse = (value: TomlValue): Result<string, string> => {
    const host = typeof value === "string" && value !== "" ? hostNameOf(value) : undefined;
    const isReachable = host !== undefined && !isUnspecified(formatAddress({ host, port: 0 }));
    if (value === "" || isReachable) return ok(host ?? "");
    return err('the name or IP by which others reach this host, without a port, such as "10.0.0.1"');
  };
  return field({ parse, format: quote }, "", doc);
}

/** Both stand for other keys (`spellOut`). */
export const SHORTHAND_FIELDS = {
  "server.host": hostField("Name or IP of this host: it sets all addresses, with their default ports."),
  "security.certs-dir": filePath("A directory written by `rutile cert`: it sets the CA, certificate and key."),
} as const;

export const MEMBERSHIP_FIELDS = {
  join: pdAddresses(
    [],
    "Hosts or PDs of the cluster to join. Hosts without data bootstrap a cluster only if all of them have this list.",
    "urls",
  ),
  "peer-urls": addresses([], "Listen URL for etcd peer traffic; empty = the port of client-urls plus one.", "urls"),
  "advertise-peer-urls": addresses(
    [],
    "Peer URL advertised to the other etcd members; empty = the peer port at the host of advertise-client-urls.",
    "urls",
  ),
  "initial-cluster": text("", "PDs that bootstrap a cluster together: NAME=PEER-URL, separated by commas."),
  "force-new-cluster": bool(
    false,
    "Whether this PD removes the other members if it finds no quorum. Set it for one start only.",
  ),
  "etcd.program": text("etcd", "Path of the etcd binary; a bare name is looked up in PATH."),
} as const;

function spelledOut({ key, value }: FlagValue): Readonly<Record<string, string>> {
  const shorthands: Readonly<Record<string, Field<string>>> = SHORTHAND_FIELDS;
  const parsed = shorthands[key]?.parse(value);
  if (parsed?.ok !== true || parsed.value === "") return {};
  if (key === "security.certs-dir") {
    const file = (name: string): string => join(parsed.value, `${name}.pem`);
    const authority = { "security.ca-path": file("ca"), "security.cacert-path": file("ca") };
    return {
      ...authority,
      "security.cert-path": file("server"),
      "security.key-path": file("server-key"),
    };
  }
  const at = (port: number): string => formatAddress({ host: parsed.value, port });
  return {
    ...{
      "client-urls": at(PD_PORT),
      "server.addr": at(STORE_PORT),
      "server.status-addr": at(STATUS_PORT),
    },
    ...{
      "advertise-client-urls": "",
      "server.advertise-addr": "",
      "server.advertise-status-addr": "",
    },
  };
}

/** Returns what the shorthands among `values` stand for. The caller puts it below the source that has them. */
export function spellOut(values: readonly FlagValue[], fields: Fields): FlagValue[] {
  return values.flatMap((shorthand) =>
    Object.entries(spelledOut(shorthand))
      .filter(([key]) => key in fields)
      .map(([key, value]) => ({ flag: shorthand.flag, key, value })),
  );
}

/** Returns the peer addresses of `initial-cluster` by name; undefined if it is malformed. */
export function initialMembersOf(given: string): Map<string, string> | undefined {
  const initialMembers = new Map<string, string>();
  for (const entry of given.split(",").filter((it) => it.trim() !== "")) {
    const [, name, peer = ""] = /^\s*([^=\s]+)\s*=\s*(?:https?:\/\/)?(\S+?)\/?\s*$/.exec(entry) ?? [];
    if (name === undefined || parseAddress(peer) === undefined) return undefined;
    // A member with several URLs is listed once for each.
    if (!initialMembers.has(name)) initialMembers.set(name, peer);
  }
  return initialMembers;
}

type MembershipValues = Values<typeof MEMBERSHIP_FIELDS>;

/** Returns what keeps these keys from starting a new PD. One that has data needs none of them. */
export function membershipProblem(values: MembershipValues & { readonly name: string }): string | undefined {
  const given = values["initial-cluster"];
  const initialMembers = initialMembersOf(given);
  if (initialMembers === undefined)
    return `initial-cluster: given ${quote(given)}, expected NAME=http://HOST:PORT, separated by commas`;
  if (initialMembers.size > 0 && values.join.length > 0)
    return "join and initial-cluster are both set; keep one of them";
  if (initialMembers.size > 1 && !initialMembers.has(values.name))
    return `initial-cluster does not list this PD; give it one of those names with --name, or use --join`;
  return undefined;
}
