/** The messages of rutilepb.Hosts as plain values. Those values encode as they are. */

import { MalformedWire, type rutilepb } from "../../format/pb/index.js";
import { STRETCHED_MAX_MS } from "../index.js";
import {
  ETCD_ROLES,
  HOST_STATES,
  type HostRecord,
  type HostReport,
  type JoinVerdict,
  type LossVerdict,
  lineageField,
  type Meeting,
  type MemberAssignment,
  NO_ROSTER,
  type Roster,
} from "./rules/roster.js";

function oneOf<T extends string>(known: readonly T[], given: string): T {
  const found = known.find((word) => word === given);
  if (found === undefined) throw new MalformedWire(`a host is ${JSON.stringify(given)}`);
  return found;
}

/** Throws MalformedWire, as the others here do. */
function hostFromPb(host: rutilepb.HostRecord): HostRecord {
  const { address, founds, hasStore, id, keyMode, memberId, name, peerAddress, storeAddress } = host;
  const facts = {
    id,
    name,
    address,
    peerAddress,
    hasStore,
    storeAddress,
    keyMode,
    founds,
    memberId,
    etcdMinor: host.etcdMinor || undefined,
  };
  return { ...facts, state: oneOf(HOST_STATES, host.state), seat: oneOf(ETCD_ROLES, host.seat) };
}

const listOrNone = (list: readonly string[]): readonly string[] | undefined => (list.length === 0 ? undefined : list);

export function verdictFromPb(verdict: rutilepb.LossVerdict | null): LossVerdict | undefined {
  return verdict === null ? undefined : { lostIds: verdict.lostIds, lines: verdict.lines };
}

export function verdictToPb(verdict: LossVerdict | undefined): rutilepb.ILossVerdict | undefined {
  return verdict && { lostIds: [...verdict.lostIds], lines: [...verdict.lines] };
}

export function rosterFromPb(roster: rutilepb.Roster | null): Roster {
  if (roster === null) return NO_ROSTER;
  const { clusterId, epoch, lineage, origin } = roster;
  const isId = (id: string): boolean => /^\d{0,20}$/.test(id);
  if (![clusterId, ...lineage].every(isId)) throw new MalformedWire("a cluster id is not a number");
  return {
    clusterId,
    epoch,
    hosts: roster.hosts.map(hostFromPb),
    origin: origin === null ? undefined : { founderId: origin.founderId, atMs: origin.atMs },
    verdict: verdictFromPb(roster.verdict),
    silentIds: listOrNone(roster.silentIds),
    ...lineageField(lineage.map(BigInt)),
  };
}

export function rosterToPb(roster: Roster): rutilepb.IRoster {
  const { hosts, lineage = [], silentIds = [], verdict } = roster;
  return {
    ...roster,
    hosts: [...hosts],
    lineage: [...lineage],
    silentIds: [...silentIds],
    verdict: verdictToPb(verdict),
  };
}

export function reportFromPb(report: rutilepb.HostReport | null): HostReport {
  if (report?.host == null || report.host.id === "") throw new MalformedWire("a report has no host");
  const { droppedMemberId, isMisplaced, leader, leadsEtcd, revision, wallMs } = report;
  if (!Number.isFinite(wallMs + revision)) throw new MalformedWire("a time is not a number");
  return {
    ...{ leader, droppedMemberId, leadsEtcd, isMisplaced },
    host: hostFromPb(report.host),
    roster: rosterFromPb(report.roster),
    wallMs: wallMs || undefined,
    revision: revision || undefined,
    stretchedMs: Math.min(report.stretchedMs, STRETCHED_MAX_MS) || undefined,
    foundingList: listOrNone(report.foundingList),
    soleList: listOrNone(report.soleList),
    seen: listOrNone(report.seen),
  };
}

export function reportToPb(report: HostReport): rutilepb.IHostReport {
  const { foundingList = [], roster, seen = [], soleList = [] } = report;
  return {
    ...report,
    roster: rosterToPb(roster),
    foundingList: [...foundingList],
    soleList: [...soleList],
    seen: [...seen],
  };
}

export function meetingFromPb(answer: rutilepb.MeetResponse): Meeting {
  const { isAdmitted, isRefused, obstacle: text, reachedIds, report, seat, unreached } = answer;
  const obstacle = text === "" ? undefined : { text, isFinal: isRefused };
  const admission: JoinVerdict = isAdmitted ? { isAdmitted, seat: assignmentFromPb(seat) } : { isAdmitted, obstacle };
  return { report: reportFromPb(report), admission, links: { reachedIds, unreached } };
}

export function meetingToPb({ admission, links, report }: Meeting): rutilepb.IMeetResponse {
  const { reachedIds = [], unreached = [] } = links ?? {};
  const told = {
    report: reportToPb(report),
    reachedIds: [...reachedIds],
    unreached: [...unreached],
  };
  if (admission.isAdmitted) return { ...told, isAdmitted: true, seat: admission.seat };
  return { ...told, obstacle: admission.obstacle?.text, isRefused: admission.obstacle?.isFinal };
}

export function assignmentFromPb(seat: rutilepb.Seat | null): MemberAssignment | undefined {
  if (seat === null) return undefined;
  return { memberId: seat.memberId, initialCluster: seat.initialCluster, isVoter: seat.isVoter };
}
