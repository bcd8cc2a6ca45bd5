/** One client's part of the budget: the answers that it has not taken, and its lanes. Hot path. */
import { assert } from "../../../base/index.js";
import type { Caller } from "../../storage/index.js";
import type { Rpc, Served } from "../rpc.js";
import { type LaneOwner, type Ledger, ReadLane, type Regroup, type WaitingGet } from "./lane.js";
import { isBudgeted } from "./reads.js";

/** Unsent answers of any size that a read may overtake, where answers have no order. */
const OVERTAKEN_MAX = 8;
/** Waiting reads that begin in one turn of the event loop. */
const TURN_READS_MAX = 256;

export class ReadAccount implements LaneOwner {
  private readonly lanes: (ReadLane | undefined)[] = [];
  /** The lanes in which reads wait, in the order in which they are served. */
  private readonly queued = new Set<ReadLane>();
  private unsentBytes = 0;
  private unsentAnswers = 0;
  private isScheduled = false;
  private isClosed = false;

  constructor(
    private readonly ledger: Ledger,
    private readonly isUnordered: boolean,
    readonly regroup?: Regroup | undefined,
  ) {}

  get freeBytes(): number {
    return this.ledger.scale * this.ledger.shareBytes - this.unsentBytes;
  }

  get takesAnswers(): boolean {
    if (this.freeBytes >= 0) return true;
    return this.isUnordered && this.unsentAnswers <= this.ledger.scale * OVERTAKEN_MAX;
  }

  /** Whether every lane is open, which is the usual case. */
  get isClear(): boolean {
    return this.queued.size === 0 && this.takesAnswers;
  }

  /** Returns the lane of a read command. */
  lane(cmd: number): ReadLane {
    this.lanes[cmd] ??= new ReadLane(this.ledger, this);
    return this.lanes[cmd];
  }

  /**
   * Calls `answer` once: with what `serve` gives, or with ServerIsBusy. Only reads wait or are refused.
   * `answer` must `hold` a large response before it returns. A `get` that has waited may go to `regroup`
   * instead, and then neither is called.
   */
  admit(
    rpc: Rpc,
    requestBytes: number,
    caller: Caller | undefined,
    serve: () => Served | Promise<Served>,
    answer: (served: Served) => void,
    get?: WaitingGet,
  ): void {
    if (isBudgeted(rpc)) {
      this.lane(rpc.cmd).admit({ rpc, requestBytes, caller, serve, answer, get });
      return;
    }
    const served = serve();
    if (served instanceof Promise) void served.then(answer);
    else answer(served);
  }

  /** Counts an answer until `release`. */
  hold(bytes: number): void {
    if (this.isClosed) return;
    this.unsentBytes += bytes;
    this.unsentAnswers++;
    this.ledger.heldBytes += bytes;
  }

  release(bytes: number): void {
    if (this.isClosed) return;
    this.unsentBytes -= bytes;
    this.unsentAnswers--;
    this.ledger.heldBytes -= bytes;
    assert(this.unsentBytes >= 0 && this.unsentAnswers >= 0, "an answer is released once");
    if (this.queued.size > 0) this.schedule();
  }

  /** The client has gone: releases its answers, and refuses the reads that wait. */
  close(): void {
    this.isClosed = true;
    this.ledger.heldBytes -= this.unsentBytes;
    this.unsentBytes = 0;
    for (const lane of this.queued) lane.refuseAll();
  }

  wake(lane: ReadLane): void {
    this.queued.add(lane);
    this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(() => this.turn());
  }

  /** Begins waiting reads, one or a group of each lane in rotation. */
  private turn(): void {
    this.isScheduled = false;
    let left = TURN_READS_MAX;
    for (const lane of this.queued) {
      const begun = lane.hasWaiting ? lane.advance() : 1;
      if (begun === 0) continue;
      // The loop visits a lane again that is added again.
      this.queued.delete(lane);
      if (lane.hasWaiting) this.queued.add(lane);
      left -= begun;
      if (left > 0) continue;
      this.schedule();
      return;
    }
  }
}
