/** Why a host may not fail, and what to do about it, in words for people. */
import { CERTIFICATE_ENDS_SOON_MS, clockGapText, HOUR_MS } from "../../base/index.js";
import {
  type DiskTrouble,
  type Facts,
  type HostFacts,
  hostsOf,
  type MemberEndpoint,
  type MemberFacts,
} from "./facts.js";
import type { ReplicaCount } from "./replicas.js";

/** Values of the label `kind` of rutile_host_findings. */
export const FINDING_KINDS = [
  "majority",
  "down",
  "unready",
  "behind",
  "layout",
  "disk",
  "certificate",
  "backup",
  "link",
  "clock",
] as const;

export type Finding = {
  readonly kind: (typeof FINDING_KINDS)[number];
  readonly text: string;
  /** Commands stand between backticks. */
  readonly advice: string;
};

/** A member under the name by which people know it. */
export interface Role extends MemberFacts {
  readonly title: string;
  /** Whether it is a member of an etcd that Rutile does not run. */
  readonly isExternal?: boolean;
  readonly disk?: DiskTrouble | undefined;
}

/** The fewest hosts of which any one can be outvoted. */
const HOSTS_MIN = 3;
const ADD_HOSTS = "with `rutile start --host ADDRESS --join FIRST`";
const MAKE_ROOM = "Free space on it, enlarge it, or add a host.";
const DISK_ADVICE: Readonly<Record<DiskTrouble, string>> = {
  stalled: "Check the device and the kernel's log, or replace the disk.",
  slow: "Look for what else uses the disk, or replace it.",
  full: MAKE_ROOM,
  "nearly full": MAKE_ROOM,
};

export function regionsText(count: number): string {
  return count === 1 ? "1 Region" : `${count} Regions`;
}

function titlesOf(roles: readonly Role[]): string {
  return roles.map(({ title }) => title).join(", ");
}

function downFindings(host: string, roles: readonly Role[], mayRetire: boolean): Finding[] {
  const down = roles.filter(({ isDown }) => isDown);
  if (down.length === 0) return [];
  const isWhole = down.length === roles.length;
  const text = isWhole
    ? `Host ${host} does not answer (${titlesOf(down)}).`
    : `On ${host}, ${titlesOf(down)} ${down.length === 1 ? "does" : "do"} not answer.`;
  let advice = isWhole || down.length === 1 ? "Start it again with its data." : "Start them again with their data.";
  if (down.every(({ isExternal }) => isExternal))
    advice = "Start it, or replace it with `etcdctl member remove` and `etcdctl member add`.";
  else if (isWhole && mayRetire) advice = `Start it, or retire it with \`rutile ctl host remove ${host}\`.`;
  return [{ kind: "down", text, advice }];
}

function certificateFindings(host: string, roles: readonly Role[], nowMs: number): Finding[] {
  const endOf = ({ certificateEndMs }: Role): number => certificateEndMs ?? Infinity;
  const ending = roles.filter((role) => endOf(role) - nowMs < CERTIFICATE_ENDS_SOON_MS);
  if (ending.length === 0) return [];
  const endMs = Math.min(...ending.map(endOf));
  const hours = Math.ceil((endMs - nowMs) / HOUR_MS);
  const left = hours > 48 ? `${Math.ceil(hours / 24)} days` : `${hours} h`;
  const when = endMs <= nowMs ? "has ended" : `ends within ${left}`;
  const text = `A certificate on ${host} ${when} (${titlesOf(ending)}).`;
  const advice = ending.every(({ isExternal }) => isExternal)
    ? "Renew it with etcd's certificate authority."
    : "Renew it, as `rutile cert` does, and copy the new files over the old ones.";
  return [{ kind: "certificate", text, advice }];
}

function roleFindings({ disk, host, isDown, obstacle, title }: Role): Finding[] {
  const found: Finding[] = [];
  if (disk !== undefined) {
    const text = `The disk of ${title} on ${host} is ${disk}.`;
    found.push({ kind: "disk", text, advice: DISK_ADVICE[disk] });
  }
  // A stalled disk is also the store's reason for not being ready.
  if (obstacle !== undefined && !isDown && disk !== "stalled") {
    const text = `On ${host}, ${title} is not ready: ${obstacle}.`;
    found.push({ kind: "unready", text, advice: "If this persists, read its log." });
  }
  return found;
}

/** Returns what is wrong on one host. No host can be retired while Regions lack a majority. */
export function hostFindings(host: string, roles: readonly Role[], nowMs: number, { lost }: ReplicaCount): Finding[] {
  return [
    ...downFindings(host, roles, lost === 0),
    ...roles.flatMap(roleFindings),
    ...certificateFindings(host, roles, nowMs),
  ];
}

/** Returns what a host finds wrong. A member that is down or gone is not for its links to report. */
export function ownFindings({ clockGapMs, host, unreached }: HostFacts, facts: Facts): Finding[] {
  const { etcd, pds, stores } = facts;
  const members = { PD: pds, etcd: etcd?.members ?? [], store: stores };
  const runs = (link: MemberEndpoint): boolean => members[link.role].some((it) => it.host === link.host && !it.isDown);
  const broken = unreached.filter(runs).map(({ address, role }) => `${role} at ${address}`);
  const found: Finding[] = [];
  if (broken.length > 0) {
    const text = `Host ${host} cannot reach ${broken.join(", ")}.`;
    found.push({ kind: "link", text, advice: "Fix the network or the firewall between them." });
  }
  if (clockGapMs !== 0) {
    const text = `The clock of ${host} is ${clockGapText(clockGapMs)}.`;
    found.push({
      kind: "clock",
      text,
      advice: "Set the clock, for example with NTP. Until then, the host's PD does not lead.",
    });
  }
  return found;
}

export function majorityFindings({ lost }: ReplicaCount): Finding[] {
  if (lost === 0) return [];
  const text = `Keys cannot be read or written: no majority of replicas runs for ${regionsText(lost)}.`;
  const advice =
    "Start the hosts that are down, or fix the network. If they are permanently lost, run `rutile ctl host recover`.";
  return [{ kind: "majority", text, advice }];
}

function crowdedFinding(
  { hosts: asked = [], replicasMax, stores }: Facts,
  { crowded, uncopied }: ReplicaCount,
): Finding {
  const staying = stores.filter(({ isLeaving }) => !isLeaving);
  const hosts = hostsOf(staying).size;
  if (hosts < HOSTS_MIN) {
    // A second host has its store long before it has the data.
    const lacksPd = asked.length > 0 && hostsOf(asked.filter((it) => it.hasPdCopy)).size < 2;
    const lack = uncopied > 0 ? regionsText(uncopied) : lacksPd ? "PD's data" : undefined;
    const onTwo =
      lack === undefined
        ? "The data is on two hosts"
        : `No second host is known to have a current copy of ${lack}. There are two hosts`;
    const where = ["No host has a store", "All data is on one host", onTwo];
    const text = `${where[hosts]}, and it takes three hosts to tolerate the loss of one.`;
    const more = ["three hosts", "two hosts", "a host"][hosts];
    return { kind: "layout", text, advice: `Add ${more} ${ADD_HOSTS}.` };
  }
  const text = `One host has half of the voting replicas, or more, of ${regionsText(crowded)}.`;
  let advice = "Wait while PD adds and moves replicas: `rutile ctl operator` lists that work.";
  if (replicasMax < HOSTS_MIN) advice = "Run `rutile ctl config set replication.max-replicas=3`.";
  else if (staying.length > hosts)
    advice += " Stores that share a host need a label for it, named in `location-labels`.";
  return { kind: "layout", text, advice };
}

export function replicaFindings(facts: Facts, count: ReplicaCount): Finding[] {
  const { behind, crowded } = count;
  const found: Finding[] = [];
  if (facts.regions.length === 0) {
    const advice = "Start a store with `rutile store`.";
    found.push({ kind: "layout", text: "No store has joined yet.", advice });
  }
  if (crowded > 0) found.push(crowdedFinding(facts, count));
  if (behind > 0) {
    const text = `Replicas of ${regionsText(behind)} are not known to have caught up.`;
    const advice = "Wait. If this persists, check that the stores can reach each other.";
    found.push({ kind: "behind", text, advice });
  }
  const { copyProgress } = facts;
  const waiting = copyProgress && found.find(({ advice }) => advice.startsWith("Wait"));
  return found.map((it) => (it === waiting ? { ...it, advice: `${it.advice} ${copyProgress}` } : it));
}

export function solePdFinding(host: string, { etcd }: Facts): Finding {
  const advice =
    etcd?.isOwn === false
      ? "Start a PD on another host, with the same `--etcd-endpoints`."
      : `Add hosts ${ADD_HOSTS}, or wait for those that are joining.`;
  return { kind: "layout", text: `PD runs only on ${host}.`, advice };
}

export function crowdedEtcdFinding(host: string, isOwn: boolean): Finding {
  const advice = isOwn
    ? `Add hosts ${ADD_HOSTS}, or wait for those that are joining.`
    : "Run etcd members on three hosts.";
  return { kind: "layout", text: `etcd has no majority without ${host}.`, advice };
}

export function soleEndpointFinding(host: string): Finding {
  const text = `PD reaches etcd only on ${host}.`;
  return { kind: "layout", text, advice: "List all etcd members in `--etcd-endpoints`." };
}

export function backupFindings({ backup }: Facts): Finding[] {
  if (backup === undefined) return [];
  if (backup === "orphaned") {
    const text = "The continuous backup has stopped, because the leading PD has no backup.continuous.";
    const advice = 'Set it on every host: to the target, or to "" to end the backup.';
    return [{ kind: "backup", text, advice }];
  }
  const text = `The continuous backup is ${Math.round(backup.lagMs / 1000)} s behind: ${backup.reason}.`;
  const advice = "`rutile ctl backup status TARGET` shows what can be restored.";
  return [{ kind: "backup", text, advice }];
}

export const UNKNOWN_ETCD: Finding = {
  kind: "unready",
  text: "etcd does not report its members.",
  advice: "If this persists, read the logs of PD and etcd.",
};

export const ETCD_QUOTA: Finding = {
  kind: "disk",
  text: "etcd nears its quota, at which PD stops serving.",
  advice: 'Compact and defragment it: see "When etcd fills up" in docs/operate/recovery.md.',
};
