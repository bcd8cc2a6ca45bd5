/** The admin commands of a merge as raft_cmdpb messages, and back; see cmd_codec.ts. */
import { assert } from "../../../base/index.js";
import { eraftpb, omitZero, raft_cmdpb, toNumber, type Wire64 } from "../../../format/pb/index.js";
import { regionFromPb, regionToPb } from "../../../format/region/index.js";
import { type Entry, entryFromWire, entryToWire } from "../../raft/index.js";
import type { AdminCommand } from "../types/commands.js";

export type MergeCommand = Extract<AdminCommand, { readonly kind: "prepareMerge" | "commitMerge" | "rollbackMerge" }>;

export function mergeToPb(command: MergeCommand): raft_cmdpb.IAdminRequest {
  const { AdminCmdType } = raft_cmdpb;
  switch (command.kind) {
    case "prepareMerge": {
      const { minIndex, target } = command;
      return {
        cmdType: AdminCmdType.PrepareMerge,
        prepareMerge: { minIndex: omitZero(minIndex), target: regionToPb(target) },
      };
    }
    case "commitMerge": {
      const { commit, entries, source } = command;
      return {
        cmdType: AdminCmdType.CommitMerge,
        commitMerge: {
          source: regionToPb(source),
          commit: omitZero(commit),
          entries: entries.map(entryToWire),
        },
      };
    }
    case "rollbackMerge":
      return {
        cmdType: AdminCmdType.RollbackMerge,
        rollbackMerge: { commit: omitZero(command.commit) },
      };
  }
}

/** Returns the merge command in a request; undefined if it holds none. */
export function mergeFromPb(request: raft_cmdpb.IAdminRequest): MergeCommand | undefined {
  const { AdminCmdType } = raft_cmdpb;
  switch (request.cmdType) {
    case AdminCmdType.PrepareMerge: {
      const { minIndex, target } = request.prepareMerge ?? {};
      assert(target != null, "PrepareMerge names its target");
      return {
        kind: "prepareMerge",
        minIndex: toNumber((minIndex ?? 0) as Wire64),
        target: regionFromPb(target),
      };
    }
    case AdminCmdType.CommitMerge: {
      const { commit, entries, source } = request.commitMerge ?? {};
      assert(source != null, "CommitMerge names its source");
      return {
        kind: "commitMerge",
        source: regionFromPb(source),
        commit: toNumber((commit ?? 0) as Wire64),
        entries: (entries ?? []).map(entryOf),
      };
    }
    case AdminCmdType.RollbackMerge:
      return {
        kind: "rollbackMerge",
        commit: toNumber((request.rollbackMerge?.commit ?? 0) as Wire64),
      };
    default:
      return undefined;
  }
}

/** Returns an entry with bytes of its own: it goes into another log. */
function entryOf(wire: eraftpb.IEntry): Entry {
  const entry = entryFromWire(eraftpb.Entry.create(wire));
  assert(entry !== undefined, "the entries of a merge parse");
  const { context, data } = entry;
  return { ...entry, data: new Uint8Array(data), context: new Uint8Array(context) };
}
