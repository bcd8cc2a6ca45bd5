/**
 * Tells a leader which followers still apply a snapshot. Pure.
 *
 * A follower acknowledges a snapshot and later entries as soon as they are durable, so it counts for
 * the quorum at once. But it cannot campaign before the data is in its engine. A leader that handed
 * over to it would refuse writes until it gave up, after an election timeout. So the leader treats
 * such a follower as pending: it does not hand over to it, and PD does not promote it. The followers
 * on a store that is about to stop say the same, to the same end.
 *
 * The follower says so in each answer, in `rejectHint`, which Raft reads only in a rejection. A lost
 * message therefore does no harm, and stores that know nothing of this ignore the field.
 */
import { type Message, MessageType } from "../../raft/index.js";

/** PERSISTED: other stores read it. */
const APPLYING = 1;

/** Returns whether the message is an answer that says whether its sender applies a snapshot. */
export function reportsApplying({ type, reject }: Message): boolean {
  return type === MessageType.HeartbeatResponse || (type === MessageType.AppendResponse && !reject);
}

/** Marks an outgoing message of a peer that applies a snapshot. */
export function markApplying(message: Message): void {
  if (reportsApplying(message)) message.rejectHint = APPLYING;
}

/** Returns whether the sender of an answer applies a snapshot. */
export function isMarkedApplying({ rejectHint }: Message): boolean {
  return rejectHint === APPLYING;
}
