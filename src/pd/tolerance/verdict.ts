/** May any one host fail now? The one function behind `rutile ctl status`, the dashboard and the metric. */
import { majorityOf } from "../../base/index.js";
import { type EtcdFacts, type Facts, hostsOf, isWell, type MemberFacts } from "./facts.js";
import {
  backupFindings,
  crowdedEtcdFinding,
  ETCD_QUOTA,
  type Finding,
  hostFindings,
  majorityFindings,
  ownFindings,
  type Role,
  regionsText,
  replicaFindings,
  soleEndpointFinding,
  solePdFinding,
  UNKNOWN_ETCD,
} from "./findings.js";
import { countReplicas } from "./replicas.js";

export type HostVerdict = {
  readonly host: string;
  readonly roles: readonly string[];
  readonly state: "up" | "impaired" | "down";
  /** What would stop without it: "3 Regions", "PD", "etcd". */
  readonly needed_for: readonly string[];
};

/** The JSON of GET /pd/api/v1/tolerance. */
export type Verdict = {
  readonly may_fail: boolean;
  /** Invariant: not empty if no host may fail. Otherwise they name losses that leave enough. */
  readonly findings: readonly Finding[];
  readonly hosts: readonly HostVerdict[];
};

/** The others would have to take over a host's work, with parts that are giving out. */
const WORN: readonly Finding["kind"][] = ["disk", "certificate", "link", "clock"];

function rolesOf({ etcd, pds, stores }: Facts): Role[] {
  const isExternal = etcd?.isOwn === false;
  // A learner of etcd counts for nothing, so neither does its state.
  const voters = etcd?.members.filter(({ isLearner }) => !isLearner) ?? [];
  return [
    ...stores.map((store) => ({
      title: `store ${store.id}${store.isLeaving ? " (leaving)" : ""}`,
      ...store,
    })),
    ...pds.map((pd) => ({ title: `PD ${pd.name}${pd.isLeader ? " (leader)" : ""}`, ...pd })),
    ...voters.map((member) => ({
      title: isExternal ? `etcd ${member.name}` : "etcd",
      isExternal,
      ...member,
    })),
  ];
}

/** Returns the hosts without which fewer than `least` of `members` are left. */
function neededAmong(members: readonly MemberFacts[], least: number): string[] {
  const leftWithout = (failed: string): number => members.filter(({ host }) => host !== failed).length;
  return [...hostsOf(members)].filter((host) => leftWithout(host) < least);
}

/** How PD or etcd stands the failure of a host. */
interface Service {
  readonly needed: readonly string[];
  readonly isSafe: boolean;
  /** What would be wrong even if all its members were well. */
  readonly layout: readonly Finding[];
}

function pdService(facts: Facts): Service {
  const well = facts.pds.filter(isWell);
  const layout = neededAmong(facts.pds, 1).map((host) => solePdFinding(host, facts));
  return { needed: neededAmong(well, 1), isSafe: hostsOf(well).size > 1, layout };
}

function etcdService({ endpoints, isOwn, members }: EtcdFacts, others: readonly string[]): Service {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const well = voters.filter(isWell);
  const majority = majorityOf(voters.length);
  const outvoted = neededAmong(well, majority);
  const entryPoints = neededAmong(endpoints.filter(isWell), 1).filter(
    (host) => others.includes(host) && !outvoted.includes(host),
  );
  const needed = [...outvoted, ...entryPoints];
  const layout = [
    ...neededAmong(voters, majority).map((host) => crowdedEtcdFinding(host, isOwn)),
    ...entryPoints.map(soleEndpointFinding),
  ];
  return { needed, isSafe: well.length >= majority && needed.length === 0, layout };
}

function stateOf(roles: readonly Role[], findings: readonly Finding[]): HostVerdict["state"] {
  if (roles.every(({ isDown }) => isDown)) return "down";
  return findings.length === 0 ? "up" : "impaired";
}

/** Returns whether all keys could still be read and written after the failure of any one host. */
export function verdictOf(facts: Facts): Verdict {
  const roles = rolesOf(facts);
  const names = [...hostsOf(roles)].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const replicas = countReplicas(facts);
  const pd = pdService(facts);
  // An endpoint on the leader's host fails with the leader, and the next one has its own.
  // One on no member's host is a balancer, of which nothing is known.
  const leaderHost = facts.pds.find(({ isLeader }) => isLeader)?.host;
  const others = names.filter((host) => host !== leaderHost);
  const etcd = facts.etcd && etcdService(facts.etcd, others);
  const findings = majorityFindings(replicas);
  const hosts = names.map((host): HostVerdict => {
    const own = roles.filter((role) => role.host === host);
    const said = facts.hosts?.filter((it) => it.host === host) ?? [];
    const found = [...hostFindings(host, own, facts.nowMs, replicas), ...said.flatMap((it) => ownFindings(it, facts))];
    findings.push(...found);
    const regions = replicas.needing.get(host);
    const needed = [
      ...(regions === undefined ? [] : [regionsText(regions)]),
      ...(pd.needed.includes(host) ? ["PD"] : []),
      ...(etcd?.needed.includes(host) ? ["etcd"] : []),
    ];
    const titles = own.map(({ title }) => title);
    return { host, roles: titles, state: stateOf(own, found), needed_for: needed };
  });
  findings.push(...replicaFindings(facts, replicas));
  // Below three hosts, the advice to add some says it all.
  if (names.length > 2 || replicas.crowded === 0) findings.push(...pd.layout, ...(etcd?.layout ?? []));
  if (facts.etcd?.members.length === 0) findings.push(UNKNOWN_ETCD);
  if (facts.etcd?.isNearQuota) findings.push(ETCD_QUOTA);
  findings.push(...backupFindings(facts));
  const isWorn = findings.some(({ kind }) => WORN.includes(kind));
  const hasSpare = facts.regions.length > 0 && replicas.atRisk === 0;
  return { may_fail: hasSpare && pd.isSafe && etcd?.isSafe !== false && !isWorn, findings, hosts };
}
