/**
 * Tracks this leader's admin commands that will change the region's epoch, or begin a flashback, and
 * are not applied yet. A later command that checks the same would be refused when it is applied. So it
 * is held back instead of proposed, and refused with the new region once that is known. Pure.
 * Source: tikv raftstore/store/peer.rs CmdEpochChecker.
 */
import { assert } from "../../../base/index.js";
import { type EpochCommand, holdsOthers, mayFollow } from "../region/epoch.js";

/** Refuses a held command: its epoch is outdated, or this leader's term has ended. */
export type Held = (outcome: "epochNotMatch" | "staleCommand") => void;

/** Most commands that one peer holds; further ones are answered ServerIsBusy. A guess. */
export const HELD_MAX = 4096;

interface Change {
  readonly index: number;
  readonly kind: EpochCommand;
  readonly held: Held[];
}

/** Invariant: changes ascend by index and belong to one term. */
export class EpochBarrier {
  private term = 0;
  private changes: Change[] = [];
  private held = 0;

  get isEmpty(): boolean {
    return this.changes.length === 0;
  }

  /** Notes that an admin command was proposed at `index`. */
  onProposed(kind: EpochCommand, term: number, index: number): void {
    if (!holdsOthers(kind)) return;
    this.enterTerm(term);
    const last = this.changes.at(-1);
    assert(last === undefined || last.index < index, "changes come in the order of the log");
    this.changes.push({ index, kind, held: [] });
  }

  /** Whether a command must wait for a change to be applied. */
  conflicts(kind: EpochCommand, term: number): boolean {
    this.enterTerm(term);
    return this.changes.some((change) => !mayFollow(kind, change.kind));
  }

  /** Holds a conflicting command; returns false if too many are held. */
  hold(kind: EpochCommand, answer: Held): boolean {
    const change = this.changes.findLast((pending) => !mayFollow(kind, pending.kind));
    assert(change !== undefined, "only what conflicts is held");
    if (this.held >= HELD_MAX) return false;
    change.held.push(answer);
    this.held++;
    return true;
  }

  /**
   * Releases the commands held by changes up to the applied index; the peer's region now includes
   * these changes.
   */
  onApplied(index: number): void {
    while (this.changes.length > 0 && (this.changes[0] as Change).index <= index) {
      this.release(this.changes.shift() as Change, "epochNotMatch");
    }
  }

  /** Releases everything held in earlier terms. */
  enterTerm(term: number): void {
    if (term === this.term) return;
    this.term = term;
    for (const change of this.changes.splice(0)) this.release(change, "staleCommand");
  }

  private release({ held }: Change, outcome: "epochNotMatch" | "staleCommand"): void {
    this.held -= held.length;
    assert(this.held >= 0, "a held command is answered once");
    for (const answer of held) answer(outcome);
  }
}
