/** What a leader checks and adds when it proposes a step of a merge; see prepare.ts for the rules. */
import { assert, type Result } from "../../../base/index.js";
import type { RegionError } from "../../../format/region/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { AdminCommand } from "../types/commands.js";
import { checkNeighbours, checkTarget, minIndexOf } from "./prepare.js";

type MergeStep = Extract<AdminCommand, { readonly kind: "prepareMerge" | "commitMerge" }>;

/** Share of the largest entry that the gap may take, because CommitMerge holds it. */
const GAP_SHARE = 0.9;

/** Returns why a step of a merge is not proposed now, or undefined. */
export function checkMergeCommand(peer: Peer, ctx: PeerContext, command: MergeStep): RegionError | undefined {
  if (command.kind === "commitMerge") return checkNeighbours(peer.region, command.source);
  const local = ctx.peers.get(command.target.id);
  const problem = checkTarget(peer.region, command.target, local?.region);
  if (problem !== undefined) return problem;
  const minIndex = logGapOf(peer, ctx);
  return minIndex.ok ? undefined : minIndex.error;
}

/** Adds to PrepareMerge what the leader's log says now; other commands stay as they are. */
export function withMinIndex(peer: Peer, ctx: PeerContext, command: LoggedAdmin): LoggedAdmin {
  if (command.kind !== "prepareMerge") return command;
  const minIndex = logGapOf(peer, ctx);
  assert(minIndex.ok, "the log gap was checked");
  return { ...command, minIndex: minIndex.value };
}

function logGapOf({ rawNode, snapshotIndex }: Peer, { options }: PeerContext): Result<number, RegionError> {
  const { lastIndex, progress } = rawNode.status();
  return minIndexOf({
    lastIndex,
    progress,
    snapshotIndex,
    logGapMax: options.mergeMaxLogGap,
    gapBytesMax: options.raftEntryMaxSizeBytes * GAP_SHARE,
    entries: (start) => rawNode.entries(start, lastIndex + 1),
  });
}
