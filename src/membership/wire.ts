/** The messages of rutilepb.Hosts as plain values. Those values encode as they are. */
import { MalformedWire, type rutilepb } from "../pb/index.js";
import {
  HOST_STATES,
  type HostRecord,
  type HostReport,
  NO_ROSTER,
  type Roster,
  SEAT_KINDS,
  type Seat,
} from "./rules/roster.js";

function oneOf<T extends string>(known: readonly T[], given: string): T {
  const found = known.find((word) => word === given);
  if (found === undefined) throw new MalformedWire(`a host is ${JSON.stringify(given)}`);
  return found;
}

/** Throws MalformedWire, as the others here do. */
function hostFromPb(host: rutilepb.HostRecord): HostRecord {
  const { address, founds, hasStore, id, keyMode, memberId, name, peerAddress, storeAddress } =
    host;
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
  };
  return { ...facts, state: oneOf(HOST_STATES, host.state), seat: oneOf(SEAT_KINDS, host.seat) };
}

export function rosterFromPb(roster: rutilepb.Roster | null): Roster {
  if (roster === null) return NO_ROSTER;
  if (!/^\d{0,20}$/.test(roster.clusterId)) throw new MalformedWire("a cluster id is no number");
  return { clusterId: roster.clusterId, epoch: roster.epoch, hosts: roster.hosts.map(hostFromPb) };
}

export function rosterToPb(roster: Roster): rutilepb.IRoster {
  return { ...roster, hosts: [...roster.hosts] };
}

export function reportFromPb(report: rutilepb.HostReport | null): HostReport {
  if (report?.host == null || report.host.id === "")
    throw new MalformedWire("a report has no host");
  const { droppedMemberId, leader, leadsEtcd } = report;
  const roster = rosterFromPb(report.roster);
  return { host: hostFromPb(report.host), roster, leader, droppedMemberId, leadsEtcd };
}

export function reportToPb(report: HostReport): rutilepb.IHostReport {
  return { ...report, roster: rosterToPb(report.roster) };
}

export function seatFromPb(seat: rutilepb.Seat | null): Seat | undefined {
  if (seat === null) return undefined;
  return { memberId: seat.memberId, initialCluster: seat.initialCluster, isVoter: seat.isVoter };
}
