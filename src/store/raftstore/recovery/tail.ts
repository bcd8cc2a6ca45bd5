/** How much of a replica's uncommitted log can be applied without its group. */
import { assert } from "../../../base/index.js";
import { ConfChangeType, confChangeOfEntry, type Entry, EntryType } from "../../raft/index.js";
import { decodeCommand, hasContext, type LoggedAdmin, PROPOSAL_CONTEXT } from "../log/cmd_codec.js";
import type { PeerTable } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";

export interface Tail {
  /** The last index before an entry that removes this peer, and so would delete its data. */
  readonly lastIndex: number;
  /** Up to where it can be applied: not beyond a merge whose source is not ready on this store. */
  readonly commitIndex: number;
  readonly hasCommitMerge: boolean;
}

type CommitMerge = Extract<LoggedAdmin, { readonly kind: "commitMerge" }>;

/** Returns the change of peers or the merge in an entry, unless its epoch has passed. */
function adminOf(entry: Entry, { region }: Peer): LoggedAdmin | undefined {
  const isMerge = hasContext(entry, PROPOSAL_CONTEXT.CommitMerge);
  if (entry.type === EntryType.Normal && !isMerge) return undefined;
  const logged = decodeCommand(isMerge ? entry.data : (confChangeOfEntry(entry)?.context as Uint8Array));
  assert(logged.kind === "admin", "type or context name an admin command");
  const { confVer, version } = logged.header;
  return confVer < region.confVer || (isMerge && version < region.version) ? undefined : logged.command;
}

function removes(command: LoggedAdmin | undefined, { peerId }: Peer): boolean {
  if (command?.kind !== "changePeer") return false;
  return command.changes.some(({ peer, type }) => type === ConfChangeType.RemoveNode && peer.id === peerId);
}

/** Whether the source here has prepared this merge, or the entries in the command lead it there. */
function canFollow(source: Peer | undefined, { commit, entries }: CommitMerge): boolean {
  if (source?.recovery.isFrozen !== true || !source.dataReady) return false;
  const { committed, lastIndex } = source.rawNode;
  if (committed >= commit) return source.merge.prepared?.commit === commit;
  const shared = entries.find(({ index }) => index === committed);
  if (shared !== undefined) return shared.term === source.rawNode.termAt(committed);
  return lastIndex + 1 >= (entries[0]?.index ?? commit + 1);
}

export function tailOf(peer: Peer, peers: Pick<PeerTable, "get">): Tail {
  const { rawNode } = peer;
  let lastIndex = rawNode.committed;
  let commitIndex: number | undefined;
  let hasCommitMerge = false;
  for (const entry of rawNode.entries(lastIndex + 1, rawNode.lastIndex + 1) ?? []) {
    const command = adminOf(entry, peer);
    if (removes(command, peer)) break;
    if (command?.kind === "commitMerge" && commitIndex === undefined) {
      if (canFollow(peers.get(command.source.id), command)) hasCommitMerge = true;
      else commitIndex = lastIndex;
    }
    lastIndex = entry.index;
  }
  return { lastIndex, commitIndex: commitIndex ?? lastIndex, hasCommitMerge };
}
