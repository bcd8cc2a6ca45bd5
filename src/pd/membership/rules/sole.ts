/** What the only PD of a cluster makes of a host that calls it. Pure. */
import { rejoinAdvice, secondClusterText } from "./lineage.js";
import type { HostReport } from "./roster.js";

export type SoleVerdict =
  | { readonly kind: "move" | "ignore" }
  /** It serves in the place of a host of several, and must stop before clients take it for them. */
  | { readonly kind: "stop"; readonly text: string };

export function judgeCaller(own: HostReport, caller: HostReport, isJoining: boolean): SoleVerdict {
  const { clusterId, hosts } = caller.roster;
  if (!isJoining) return { kind: "ignore" };
  if (clusterId === "") return { kind: "move" };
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
