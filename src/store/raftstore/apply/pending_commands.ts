/**
 * Proposals that wait for their entries, matched by (index, term). A proposal is stale if another
 * entry took its place in the log: its command never will be in the log. Bounded by the peer's
 * limit on proposals. Hot path.
 * Source: tikv raftstore/store/fsm/apply.rs PendingCmdQueue.
 */

import { assert, err } from "../../../base/index.js";
import { STALE, undetermined } from "../../../format/region/index.js";
import type { Proposal, ProposalDone } from "../types/messages.js";

/** Index and term of a log entry. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/**
 * Returns the answer to a proposal whose entry is not applied here, because the peer or the store
 * stops or a snapshot replaced the log. `committed` is an entry known to be committed: no entry of
 * an older term can follow it. The outcome of every other proposal is unknown.
 */
export function abandonedAnswer(
  { index, term }: LogPosition,
  committed: LogPosition,
  why: string,
): Parameters<ProposalDone>[0] {
  const isReplaced = term < committed.term && index > committed.index;
  return err(isReplaced ? STALE : undetermined(why));
}

/** Removed elements after which the array is shortened. */
const SHRINK_AT = 1024;

export class PendingCommands {
  /** Invariant: ascending by term, then by index; elements from `head` on are waiting. */
  private queue: Proposal[] = [];
  private head = 0;

  get length(): number {
    return this.queue.length - this.head;
  }

  /** Appends proposals in the order in which the peer proposed them. */
  push(proposals: readonly Proposal[]): void {
    for (const proposal of proposals) {
      const last = this.length === 0 ? undefined : this.queue[this.queue.length - 1];
      assert(
        last === undefined || isBefore(last, proposal.term, proposal.index),
        "proposals come in the order of the log",
      );
      this.queue.push(proposal);
    }
  }

  /**
   * Returns the proposal of the entry that is being applied, if this peer proposed it. Passes
   * proposals that can no longer get an entry to `stale`.
   */
  take(index: number, term: number, stale: (proposal: Proposal) => void): Proposal | undefined {
    for (;;) {
      const front = this.front();
      if (front === undefined) return undefined;
      const matches = front.index === index && front.term === term;
      if (!matches && !isBefore(front, term, index)) return undefined;
      this.shift();
      if (matches) return front;
      stale(front);
    }
  }

  /**
   * Passes all proposals of terms below `term` to `stale`; called when a leader of `term` has taken
   * over.
   */
  takeOlderTerms(term: number, stale: (proposal: Proposal) => void): void {
    for (let front = this.front(); front !== undefined; front = this.front()) {
      if (front.term >= term) return;
      this.shift();
      stale(front);
    }
  }

  /** Empties the queue and returns what waited. */
  drain(): readonly Proposal[] {
    const rest = this.queue.slice(this.head);
    this.queue = [];
    this.head = 0;
    return rest;
  }

  private front(): Proposal | undefined {
    return this.queue[this.head];
  }

  private shift(): void {
    this.head++;
    if (this.head < SHRINK_AT && this.head < this.queue.length) return;
    this.queue = this.queue.slice(this.head);
    this.head = 0;
  }
}

function isBefore(proposal: Proposal, term: number, index: number): boolean {
  return proposal.term < term || (proposal.term === term && proposal.index < index);
}
