/** What the only PD of a cluster makes of a host that calls it. Pure. */
import { type HostReport, present, removeCommand } from "./roster.js";

export type SoleVerdict =
  | { readonly kind: "move" | "ignore" }
  /** It serves in the place of a host of several, and must stop before clients take it for them. */
  | { readonly kind: "stop"; readonly text: string };

export function judgeCaller(own: HostReport, caller: HostReport, isJoining: boolean): SoleVerdict {
  const { clusterId } = caller.roster;
  if (clusterId === "") return { kind: isJoining ? "move" : "ignore" };
  const { address } = own.host;
  const former = present(caller.roster).find((host) => host.address === address);
  const retire =
    former === undefined ? "" : `run \`${removeCommand(former, caller.roster)}\` there, and `;
  const advice = `move this directory aside, ${retire}start with --join ${caller.host.address}`;
  if (clusterId !== own.roster.clusterId) {
    const text =
      `${address} belongs to cluster ${clusterId}, whose host ${caller.host.address} is back, ` +
      `but this directory has a cluster of its own; ${advice}`;
    return former === undefined ? { kind: "ignore" } : { kind: "stop", text };
  }
  // A host without a vote and without a leader has lost all PDs, and this one was rebuilt for it.
  if (caller.leader === "" && caller.host.seat !== "voter") return { kind: "move" };
  const text = `this directory is a copy from before ${caller.host.address} joined its cluster; ${advice}`;
  return { kind: "stop", text };
}
