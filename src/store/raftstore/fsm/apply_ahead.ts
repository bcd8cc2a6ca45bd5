/**
 * Applies the writes of a region with one replica in the synced batch of the round that proposes
 * them, where they take the place of their log entries. Hot path.
 *
 * Normally an entry is written, then committed, then applied by a second write. A leader that is the
 * only replica needs nobody's answer, so its entry is committed at the moment it is durable. It may
 * therefore hand the entry at once to its delegate, which applies the region's entries. That is safe for three reasons:
 *
 * 1. The delegate's write is part of the round's write or follows it, and the engine keeps the order
 *    of writes. So a crash never keeps the effects of an entry without a Raft state that counts it.
 * 2. The engine shows a synced batch only when it is durable, and later batches only after it. So no
 *    read sees what a crash could take back.
 * 3. Proposals are answered when the delegate's write has ended, which by 1 is after the entry is durable. The caller
 *    must not report them as committed when it hands them out, because that can answer a client.
 *
 * Nobody will read such an entry again, since a replica that is added later begins with a snapshot. So
 * the delegate compacts the log up to it, and the round writes no record for an entry that its own batch
 * compacts. If the delegate is busy, the entry gets its record, which is deleted later.
 *
 * Raft commits the entry when it learns that the log write is durable, and does not hand it out
 * again. Everything that is not an ordinary write takes the normal way, and so do the
 * entries behind it until it is committed.
 */
import { assert } from "../../../base/index.js";
import { type Entry, Role } from "../../raft/index.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";

/**
 * Whether the peer is the only replica, and will be until further entries are committed.
 *
 * A learner has no vote, but it counts here too. The engine shows a batch a moment before Raft learns
 * of it, and in that moment the leader would give a learner a read index below what a reader of the
 * leader has already seen.
 *
 * `region` shows only applied changes of membership. While one is committed but not yet applied, it may list one peer
 * although the following entries belong to a group of two: hence the check of `confChangeIndex`. Likewise, a new leader
 * knows that `region` reflects the log of earlier terms only when it has applied an entry of its own.
 */
export function decidesAlone({ applied, rawNode, ready, region, storage }: Peer): boolean {
  return (
    region.peers.length === 1 &&
    ready.confChangeIndex <= applied &&
    rawNode.role === Role.Leader &&
    storage.appliedTerm === rawNode.term
  );
}

/**
 * Whether new writes should wait in the peer until its log write has ended. The engine runs one write at
 * a time, so they would wait anyway, and together they need only one entry. The message that reports the
 * end polls the peer again. With other replicas, the leader's pace decides.
 */
export function holdsWrites(peer: Peer): boolean {
  const { applied, pace, rawNode, ready, time } = peer;
  if (decidesAlone(peer)) return ready.unpersisted.length > 0;
  return rawNode.role === Role.Leader && pace?.holds(rawNode, applied, time.pollMs) === true;
}

/**
 * A range delete is no ordinary write: the bundled engine deletes most of a large range before it writes
 * the batch, so the entry that completes the deletion after a crash must be durable first.
 */
function isOrdinaryWrite({ proposals }: Peer, { index, term }: Entry): boolean {
  return proposals.find(term, index)?.batchIndex?.hasRanges === false;
}

/**
 * Returns the entries that are on their way to the disk and may be applied now. They follow the last
 * one that the delegate has got.
 */
export function entriesAhead(peer: Peer, { options }: PeerContext): readonly Entry[] {
  const { lastApplyingIndex, unpersisted } = peer.ready;
  const ahead: Entry[] = [];
  if (unpersisted.length === 0 || !decidesAlone(peer)) return ahead;
  // Applying ahead compacts the log, but the source of a merge must keep its entries for CommitMerge.
  if (peer.isMerging) return ahead;
  const indexMax = peer.rawNode.committed + options.maxApplyUnpersistedLogLimit;
  for (const { write } of unpersisted) {
    for (const entry of write?.entries ?? []) {
      if (entry.index <= lastApplyingIndex) continue;
      const isNext = entry.index === lastApplyingIndex + ahead.length + 1;
      // Stop rather than skip: entries are applied in log order, and one that has to wait may be a split or a change of
      // membership, which decides whether the writes after it are valid or need a quorum.
      if (!isNext || entry.index > indexMax || !isOrdinaryWrite(peer, entry)) return ahead;
      // Raft commits an entry by counting its durable copies only if it is of the leader's term.
      assert(entry.term === peer.rawNode.term, "only entries of the current term are applied ahead");
      ahead.push(entry);
    }
  }
  return ahead;
}
