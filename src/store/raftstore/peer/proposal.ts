/**
 * Queues of a peer: writes that are not proposed yet, and proposals that are not committed yet.
 * Pure.
 */
import { assert, lowerBound } from "../../../base/index.js";
import type { EncodedHeader } from "../log/cmd_codec.js";
import type { WriteCommand } from "../types/commands.js";
import type { Proposal } from "../types/messages.js";

function isAfter(proposal: Proposal, term: number, index: number): boolean {
  return proposal.term > term || (proposal.term === term && proposal.index > index);
}

/** Proposals whose entries are not committed. Invariant: ascending by term, then by index. */
export class ProposalQueue {
  private queue: Proposal[] = [];
  /** Ticks for which proposals have waited since their peer stopped leading. */
  orphanedTicks = 0;

  get length(): number {
    return this.queue.length;
  }

  push(proposal: Proposal): void {
    const last = this.queue.at(-1);
    assert(last === undefined || isAfter(proposal, last.term, last.index), "proposals come in the order of the log");
    this.queue.push(proposal);
  }

  /** Returns the proposal of an entry, if it is here. */
  find(term: number, index: number): Proposal | undefined {
    const found = this.queue[lowerBound(this.queue, (it) => !isAfter(it, term, index - 1))];
    return found?.term === term && found.index === index ? found : undefined;
  }

  /**
   * Removes and returns the proposals that the commit of entry (term, index) decides: those up to
   * it, and those of older terms after it, whose entries can never be committed.
   */
  takeUpTo(term: number, index: number): readonly Proposal[] {
    const queue = this.queue;
    let count = 0;
    while (count < queue.length && !isAfter(queue[count] as Proposal, term, index)) count++;
    if (count === 0) return [];
    this.queue = queue.slice(count);
    return queue.slice(0, count);
  }

  drain(): readonly Proposal[] {
    const queue = this.queue;
    this.queue = [];
    return queue;
  }
}

/**
 * Most bytes and commands in one log entry. A guess: an entry of this size is cheap to send again,
 * and large enough to make the fixed costs of a round negligible.
 */
const ENTRY_BYTES_MAX = 256 * 1024;
const ENTRY_WRITES_MAX = 1024;

/** Writes that go into one log entry: those of one poll, or of several while the peer holds them. */
export class WriteBuffer {
  /** The header of the last entry. */
  head: EncodedHeader | undefined;
  private writes: WriteCommand[] = [];
  private bytes = 0;

  get isEmpty(): boolean {
    return this.writes.length === 0;
  }

  /** Whether a write still fits. An empty buffer takes a write of any size. */
  hasRoom(bytes: number): boolean {
    if (this.isEmpty) return true;
    return this.writes.length < ENTRY_WRITES_MAX && this.bytes + bytes <= ENTRY_BYTES_MAX;
  }

  add(write: WriteCommand): void {
    this.writes.push(write);
    this.bytes += write.data.length;
  }

  take(): readonly WriteCommand[] {
    const writes = this.writes;
    this.writes = [];
    this.bytes = 0;
    return writes;
  }
}
