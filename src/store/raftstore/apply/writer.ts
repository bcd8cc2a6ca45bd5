/**
 * Submits the writes of both lanes' apply rounds to the engine. After each write it answers
 * proposals, then sends results to the peers, then runs the callbacks that wait for it. The writes
 * are not synced: after a crash the synced raft log replays what was lost, and the applied index is
 * in the same batch as its data. A write may end up in the synced batch of a Raft round
 * (raftstore/fsm/apply_ahead.ts); in any case its entries are durable when it has ended.
 * Only a change of peers is synced: a peer that forgot its commit could wait for the vote of one that is gone.
 *
 * Bounded: above APPLY_PENDING_BYTES_MAX, delegates stop applying entries until writes are done.
 */

import { assert, type Clock, err } from "../../../base/index.js";
import { undetermined } from "../../../format/region/index.js";
import type { RoundBatch } from "../log/round_batch.js";
import type { ApplyRes, Notify, ProposalDone } from "../types/messages.js";
import type { ApplyMetrics } from "./metrics.js";

/** Most bytes submitted and not yet written. A guess: a few dozen rounds of a busy store. */
const APPLY_PENDING_BYTES_MAX = 32 << 20;

export type ProposalResult = Parameters<ProposalDone>[0];

/** What to do after one engine write: first `answers`, then `results`, then `after`. */
export interface Completion {
  readonly answers: { readonly done: ProposalDone; readonly result: ProposalResult }[];
  readonly results: ApplyRes[];
  readonly after: (() => void)[];
}

/** Returns an empty completion. */
export function newCompletion(): Completion {
  return { answers: [], results: [], after: [] };
}

function changesPeers({ results }: ApplyRes): boolean {
  return results.some(({ kind }) => kind === "changePeer");
}

export interface ApplyWriterDeps {
  readonly round: RoundBatch;
  readonly notify: Notify;
  /** Wakes a delegate that left the batch to wait for room. */
  readonly resume: (regionId: number) => void;
  readonly clock: Clock;
  readonly metrics: ApplyMetrics;
}

export class ApplyWriter {
  private readonly deps: ApplyWriterDeps;
  /** The completions of the writes under way, in the order in which they will end. */
  private readonly underWay: Completion[] = [];
  private waiting = new Set<number>();
  /** While it is set, it gets the truncated index of each region whose apply state is submitted. */
  truncated: Map<number, number> | undefined;

  constructor(deps: ApplyWriterDeps) {
    this.deps = deps;
  }

  get isFull(): boolean {
    return this.deps.metrics.pendingBytes.value >= APPLY_PENDING_BYTES_MAX;
  }

  /** Resumes the region's delegate once there is room again. */
  waitForRoom(regionId: number): void {
    assert(this.isFull, "a delegate waits for room only when there is none");
    this.waiting.add(regionId);
  }

  /** Ends the delegates' part of the round's batch; runs `completion` once it is written. */
  submit(completion: Completion): void {
    const { metrics, clock, round } = this.deps;
    const bytes = round.partBytes;
    const startMs = clock.turnMs();
    metrics.pendingBytes.value += bytes;
    metrics.writtenBytes.value += bytes;
    metrics.writes.value++;
    metrics.regions.value += completion.results.length;
    for (const { regionId, applyState } of completion.results) {
      this.truncated?.set(regionId, applyState.truncatedIndex);
    }
    this.underWay.push(completion);
    const onWritten = (): void => {
      assert(this.underWay.shift() === completion, "writes end in the order of submission");
      metrics.pendingBytes.value -= bytes;
      metrics.logSeconds.observe((clock.turnMs() - startMs) / 1000);
      this.carryOut(completion);
      if (this.waiting.size > 0 && !this.isFull) this.wake();
    };
    round.endPart("apply", completion.results.some(changesPeers), onWritten);
  }

  /** Runs a completion that needs no write of its own, after the writes under way. */
  follow(completion: Completion): void {
    assert(completion.results.length === 0, "what was applied is written");
    const last = this.underWay.at(-1);
    if (last === undefined) {
      this.carryOut(completion);
    } else {
      last.answers.push(...completion.answers);
      last.after.push(...completion.after);
    }
  }

  /**
   * Answers the proposals whose write has not ended, so that a stuck disk cannot hold up a stop. The
   * write may still end, so their outcome is unknown.
   */
  abandon(why: string): void {
    for (const { answers } of this.underWay) {
      for (const { done } of answers.splice(0)) done(err(undetermined(why)));
    }
  }

  private carryOut(completion: Completion): void {
    for (const { done, result } of completion.answers) done(result);
    for (const result of completion.results) {
      this.deps.notify(result.regionId, { kind: "applyRes", result });
    }
    for (const after of completion.after) after();
  }

  private wake(): void {
    const waiting = this.waiting;
    this.waiting = new Set();
    for (const regionId of waiting) this.deps.resume(regionId);
  }
}
