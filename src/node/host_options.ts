/** Maps the configuration to the settings of a host, and refuses what cannot join. */

import {
  formatAddress,
  type Host,
  hasChosenSecurity,
  initialMembersOf,
  isLoopback,
  isUnspecified,
  type Loaded,
  membershipProblem,
  type PdConfig,
  parseAddress,
  withoutScheme,
} from "../base/config/index.js";
import { type Logger, NULL_LOGGER, PD_PORT, TikvError } from "../base/index.js";
import type { HostSettings } from "../pd/membership/index.js";
import { commonNames } from "../rpc/tls/index.js";
import { type DataState, dataState, hasHostFile } from "./layout.js";
import { openTls } from "./tls.js";

export interface HostRole {
  /** PD's directory; empty in memory. */
  readonly dir: string;
  /** The flag that sets PD's address, for errors. */
  readonly flag: string;
  /** Whether the command line asks for other members. Keys that an old file has may be ignored. */
  readonly joinsByFlag: boolean;
  /** Both are undefined for a host without a store. */
  readonly whyNotKeyMode?: HostSettings["whyNotKeyMode"];
  /** It turns false when the store is removed. */
  readonly hasStore?: () => boolean;
  /** See GcLeaderDeps. */
  readonly storeDueTs?: () => bigint | undefined;
  /** See PdOptions. */
  readonly onSlowSave?: () => void;
}

function hostOf(urls: readonly string[]): Host | undefined {
  return parseAddress(withoutScheme(urls[0] ?? ""));
}

/** Returns whether the keys ask for other PDs. */
export function wantsOthers(values: PdConfig): boolean {
  const initialMembers = initialMembersOf(values["initial-cluster"]);
  return values.join.length > 0 || initialMembers === undefined || initialMembers.size > 1;
}

/** Returns why this directory cannot do what the keys of membership ask. */
function whyNotJoining(values: PdConfig, own: string, state: DataState, dir: string): string | undefined {
  const join = values.join.map(withoutScheme);
  if (!wantsOthers(values) || hasHostFile(dir)) return undefined;
  if (state === "memory") return "a PD in memory cannot be a member of a multi-host cluster; give it a --data-dir";
  // All hosts may have the same list, once the first has its cluster.
  if (state === "existing" && join.includes(own)) return undefined;
  if (state === "existing") {
    return (
      `${dir} already holds a cluster and cannot join another one; ` +
      "have the other hosts join this host, or keep this directory and join with an empty --data-dir"
    );
  }
  if (join.length > 0 && join.every((address) => address === own))
    return "join self is forbidden; list all hosts in --join, or start the first host without --join";
  return membershipProblem(values);
}

function peerAddresses(values: PdConfig, listen: Host, own: Host): Pick<HostSettings, "peerAdvertised" | "peerListen"> {
  const initialPeer = parseAddress(initialMembersOf(values["initial-cluster"])?.get(values.name) ?? "");
  const advertised = hostOf(values["advertise-peer-urls"]) ?? (wantsOthers(values) ? initialPeer : undefined);
  const port = advertised?.port ?? (listen.port === 0 ? 0 : listen.port + 1);
  const peerListen = hostOf(values["peer-urls"]) ?? { host: listen.host, port };
  const isNamed = values["peer-urls"].length > 0 && !isUnspecified(formatAddress(peerListen));
  return {
    peerListen,
    peerAdvertised: advertised ?? { host: isNamed ? peerListen.host : own.host, port: 0 },
  };
}

function hostTls(values: PdConfig): HostSettings["tls"] {
  // PD reads the same files, and reports on them.
  const tls = openTls(values, NULL_LOGGER);
  if (tls === undefined) return undefined;
  const [name = ""] = commonNames(tls.client.certificates.current().texts.cert ?? "");
  return { client: tls.client, name };
}

/** Only TLS keeps other users of the machine from etcd's peer port, so loopback is not enough for it. */
function refuseOpenEtcd(values: PdConfig): void {
  if (hasChosenSecurity(values)) return;
  throw new TikvError(
    "RUTILE:Start:Insecure",
    "as one of several hosts, this one needs a secret, or every user of the machine could reach its etcd; run " +
      "`rutile secret > secret` once and give all hosts --secret-file secret, or --insecure to stay without one",
  );
}

/** Throws RUTILE:Host:Join, RUTILE:Start:Insecure or RUTILE:Tls:Files. */
export function hostSettings({ given, values }: Loaded<"pd">, role: HostRole, logger: Logger): HostSettings {
  const { dir } = role;
  const listen = hostOf(values["client-urls"]) as Host;
  const own = hostOf(values["advertise-client-urls"]) ?? listen;
  const state = dataState("pd", dir);
  const refusal = whyNotJoining(values, formatAddress(own), state, dir);
  if (refusal !== undefined && (state !== "existing" || role.joinsByFlag))
    throw new TikvError("RUTILE:Host:Join", refusal);
  // An upgrade must not take a cluster down whose file has always had such keys.
  if (refusal !== undefined) logger.error(`join and initial-cluster have no effect: ${refusal}`);
  if (hasHostFile(dir) || (refusal === undefined && wantsOthers(values))) refuseOpenEtcd(values);
  const initialMembers = initialMembersOf(values["initial-cluster"]) ?? new Map<string, string>();
  const host = values["server.host"];
  const byHost = host === "" ? undefined : `pd-${host}${own.port === PD_PORT ? "" : `-${own.port}`}`;
  // A file that was printed with the defaults gives all hosts the same name.
  const isNamed = given.has("name") && (values.name !== "pd" || initialMembers.size > 1);
  return {
    ...peerAddresses(values, listen, own),
    dir,
    hasOwnCluster: state === "existing" && !hasHostFile(dir),
    name: isNamed ? values.name : (byHost ?? (values.join.length > 0 ? undefined : values.name)),
    hasStore: role.whyNotKeyMode !== undefined,
    whyNotKeyMode: role.whyNotKeyMode ?? (() => undefined),
    join: refusal === undefined ? values.join.map(withoutScheme) : [],
    initialMembers: initialMembers.size > 1 ? initialMembers : new Map(),
    mayBeKnown: dir !== "" && (host !== "" || !isLoopback(formatAddress(own))),
    forcesNewCluster: values["force-new-cluster"],
    etcdProgram: values["etcd.program"],
    checkEtcd: () => refuseOpenEtcd(values),
    leaseMs: Math.round(values.lease * 1000),
    tls: hostTls(values),
  };
}
