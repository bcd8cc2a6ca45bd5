/** rutilepb.Hosts on PD's port. */
import { status } from "@grpc/grpc-js";
import { TikvError } from "../../base/index.js";
import { type HostHooks, statusError } from "../index.js";
import type { HostAgent } from "./agent.js";
import type { RosterKeeper } from "./keeper.js";
import type { HostDeps, HostPorts } from "./ports.js";
import { hasMachinePerHost, present, removeCommand } from "./rules/roster.js";
import { meetingToPb, reportFromPb, rosterToPb, verdictFromPb, verdictToPb } from "./wire.js";

const POLL_MS = 100;

/** Returns the keeper once it can tell silent hosts from those that have not reported yet. */
async function keeperOf(agent: HostAgent, { sleep }: Pick<HostPorts, "sleep">): Promise<RosterKeeper> {
  while (agent.leading?.hasHeardAll === false) await sleep(POLL_MS);
  const keeper = agent.leading;
  if (keeper === undefined) throw statusError(status.UNAVAILABLE, "not leader");
  return keeper;
}

/** Maps errors to gRPC statuses. */
async function answering<T>(work: () => Promise<T>, { onFatal }: Pick<HostDeps, "onFatal">): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof TikvError)) throw error;
    if (error.code === "RUTILE:Engine:Io") onFatal(error);
    const isFinal = error.code === "RUTILE:Host:Recover";
    throw statusError(isFinal ? status.FAILED_PRECONDITION : status.UNAVAILABLE, error.message);
  }
}

/** Returns what PD's port serves for the host. `memberName` is the common name of all members' certificates. */
export function hostHooks(
  agent: HostAgent,
  memberName: string | undefined,
  deps: Pick<HostDeps, "onFatal"> & Pick<HostPorts, "sleep">,
): HostHooks {
  return {
    handlers: {
      Meet: (request, callerName) =>
        answering(async () => {
          // Access rules do not help here: they are optional, and TiDB has all rights.
          if (memberName !== undefined && callerName?.() !== memberName) {
            const text = `only a certificate named "${memberName}" may join; give all hosts the same secret or --certs`;
            throw statusError(status.PERMISSION_DENIED, text);
          }
          const { isJoining, isProbing, probeMs, report } = request;
          const call = { report: reportFromPb(report), isJoining, isProbing, probeMs };
          return meetingToPb(await agent.receive(call));
        }, deps),
      Remove: ({ ids, isCheck, verdict }) =>
        answering(async () => {
          // The only PD has no roster in etcd.
          const { roster } = agent.report();
          if (roster.epoch === 0 && roster.clusterId !== "" && ids.length === 0) return { roster: rosterToPb(roster) };
          if (roster.epoch === 0 && roster.clusterId !== "")
            throw statusError(status.FAILED_PRECONDITION, "it runs the only PD; let another host join first");
          const keeper = await keeperOf(agent, deps);
          const refusal = await keeper.remove(ids, isCheck, verdictFromPb(verdict));
          if (refusal !== undefined) throw statusError(status.FAILED_PRECONDITION, refusal);
          return { roster: rosterToPb(keeper.roster) };
        }, deps),
      Recover: ({ hasLooked, isConfirmed, isLook, lostIds }) =>
        answering(async () => {
          const hostId = agent.id;
          if (isLook) return { hostId };
          // It may wait to replace a host, and then the command asks the next.
          if (agent.report().roster.clusterId === "") throw statusError(status.UNAVAILABLE, "this host has no cluster");
          const silentIds = hasLooked ? lostIds : undefined;
          const { isForced, lost, survivors } = await agent.recover(isConfirmed, silentIds);
          const verdict = verdictToPb(agent.report().roster.verdict);
          return { hostId, isForced, lost: [...lost], survivors: [...survivors], verdict };
        }, deps),
    },
    timeline: () => {
      const { host, roster, soleList } = agent.report();
      return { epoch: roster.epoch, soleAddress: soleList === undefined ? "" : host.address };
    },
    hasMachinePerHost: () => hasMachinePerHost(agent.report().roster),
    mayLead: () => agent.mayLead(),
    facts: (patience) => agent.facts(patience),
    meetAll: () => agent.meetAll(),
    clockGapMs: (wallMs) => agent.clockGapMs(wallMs),
    removeMember: async (name) => {
      const keeper = await keeperOf(agent, deps);
      const host = present(keeper.roster).find((it) => it.name === name);
      if (host === undefined) return undefined;
      if (host.hasStore) return `it has a store too; retire both with \`${removeCommand(host, keeper.roster)}\``;
      return keeper.remove([host.id], false);
    },
  };
}
