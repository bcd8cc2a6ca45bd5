/**
 * Collects what the apply rounds of one lane write: a single write batch with the records of all
 * its regions in order, followed by each region's apply state, so that data and applied index are
 * written atomically. Hot path. Source: tikv raftstore/store/fsm/apply.rs ApplyContext.
 *
 * No save points are needed: exec functions check an entry first, and append records only when
 * nothing can fail any more.
 */
import { assert, MIB } from "../../../base/index.js";
import { WRITE_BATCH_HEADER } from "../../../base/kernel/index.js";
import type { BatchRecords, WriteBatch } from "../../../engine/index.js";
import type { RoundBatch } from "../log/round_batch.js";
import type { ApplyRes, ProposalDone } from "../types/messages.js";
import type { ApplyMetrics } from "./metrics.js";
import { type ApplyWriter, type Completion, newCompletion, type ProposalResult } from "./writer.js";

/** A batch is written before it grows beyond this, bytes; TiKV's APPLY_WB_SHRINK_SIZE. */
export const APPLY_BATCH_BYTES_MAX = MIB;

/** The delegate of a region, as a flush needs it. */
interface AppliedRegion {
  writeApplyState(batch: WriteBatch): void;
  takeResult(): ApplyRes;
}

export class ApplyContext {
  /** Takes the applied writes, and the states of their regions. */
  readonly batch: WriteBatch;
  /** Delegates that have applied entries since the last flush. */
  private readonly touched = new Set<AppliedRegion>();
  private completion: Completion = newCompletion();

  constructor(
    private readonly writer: ApplyWriter,
    private readonly round: RoundBatch,
    readonly metrics: ApplyMetrics,
  ) {
    this.batch = round.records;
  }

  /** Bytes that the next flush writes, not counting apply states. */
  get sizeBytes(): number {
    return this.round.partBytes;
  }

  /** Appends the records of a write. */
  appendData({ bytes, index }: BatchRecords): void {
    this.batch.addAll(bytes, index);
  }

  /** Notes that a delegate's applied index has moved. */
  touch(delegate: AppliedRegion): void {
    this.touched.add(delegate);
  }

  /** Answers a proposal once everything applied so far is written. */
  answer(done: ProposalDone, result: ProposalResult): void {
    this.completion.answers.push({ done, result });
  }

  /**
   * Calls back once everything applied so far is written, after its results were sent to the peers.
   */
  afterWritten(callback: () => void): void {
    this.completion.after.push(callback);
  }

  /** Submits what was collected as one part of the round's batch. */
  flush(): void {
    const completion = this.completion;
    this.completion = newCompletion();
    if (this.touched.size === 0) {
      assert(this.sizeBytes === WRITE_BATCH_HEADER, "an entry's changes are written with its applied index");
      this.writer.follow(completion);
      return;
    }
    for (const delegate of this.touched) {
      delegate.writeApplyState(this.batch);
      completion.results.push(delegate.takeResult());
    }
    this.touched.clear();
    this.writer.submit(completion);
  }
}
