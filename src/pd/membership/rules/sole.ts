/** How the only PD of a cluster handles a host that calls it, or that answers its call. Pure. */
import { isReplacement, rejoinAdvice, SET_ASIDE, secondClusterText } from "./lineage.js";
import { type HostReport, present } from "./roster.js";

export type SoleVerdict =
  | { readonly kind: "move" | "ignore" }
  /** It has the address of a host of a larger cluster, and must stop before clients mistake it for that. */
  | { readonly kind: "stop"; readonly text: string };

export function judgeCaller(own: HostReport, caller: HostReport, isJoining: boolean): SoleVerdict {
  const { clusterId, hosts } = caller.roster;
  if (!isJoining) return { kind: "ignore" };
  if (clusterId === "") return { kind: "move" };
  // A host of the original cluster that is not serving yields to the restored one.
  if (caller.leader === "" && isReplacement(own, caller)) return { kind: "ignore" };
  // A member calls the address of a removed host only if its --join names it.
  if (clusterId !== own.roster.clusterId)
    return hosts.some(({ address }) => address === own.host.address)
      ? { kind: "stop", text: secondClusterText(own, caller) }
      : { kind: "ignore" };
  // A host without a vote and without a leader has lost all PDs, and this one was rebuilt for it.
  if (caller.leader === "" && caller.host.seat !== "voter") return { kind: "move" };
  const text = `this directory is a copy from before ${caller.host.address} joined its cluster`;
  return { kind: "stop", text: `${text}; ${rejoinAdvice(own, caller)}` };
}

/** Whether a host has data, and has yet to find out if it may serve. */
export function isChecking({ roster, soleList }: HostReport): boolean {
  return soleList !== undefined && roster.clusterId === "";
}

/**
 * Returns why a single host with data must yield to another host of its --join. A serving host wins over one that is
 * still checking; ties go to the lower address. Both hosts reach the same decision.
 */
export function whyGivingWay(own: HostReport, other: HostReport): string | undefined {
  const isSole = other.roster.clusterId !== "" && other.roster.epoch === 0;
  // A host whose --join lacks this one would never yield.
  const isFirst = other.host.address < own.host.address || !other.soleList?.includes(own.host.address);
  const winsAlone = isChecking(own) ? isSole || (isChecking(other) && isFirst) : isSole && isFirst;
  if (other.leader === "" && !winsAlone) return undefined;
  return (
    `${other.host.address} has data too, and only one host of --join may bring data into a cluster; to serve this ` +
    `directory, stop the other hosts, move theirs aside and keep them, and delete the file CONFLICT; ` +
    `otherwise ${rejoinAdvice(own, other)}`
  );
}

/** Returns why a host that checks cannot decide yet. */
export function whyUndecided(own: HostReport, other: HostReport): string | undefined {
  const { address, seat } = other.host;
  if (isChecking(other)) return `${address} has data too, and has not yielded; fix the network from it to this host`;
  // A cluster that has this address calls it, and judgeCaller() decides.
  const isKnown = present(other.roster).some((it) => it.address === own.host.address);
  if (seat !== "voter" || isKnown) return undefined;
  const advice = `stop that host, or ${SET_ASIDE}, and start this host again`;
  return `${address} belongs to a cluster that has no leader; ${advice}`;
}
