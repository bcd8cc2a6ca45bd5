/**
 * The reads of one client by one method, in order of arrival. Nobody knows the size of an answer before
 * it is read, so a read that is under way or waits counts with the size of the lane's recent answers.
 * Hot path.
 */
import { assert, KIB } from "../../../base/index.js";
import type { AwakeTimeouts } from "../../../base/timers/index.js";
import { READ_BYTES_MAX, TOO_LARGE } from "../../../rpc/link/index.js";
import type { Caller } from "../../storage/index.js";
import { isStatus, type Rpc, type Served } from "../rpc.js";
import { busyResponse } from "./reads.js";

/** What a read is expected to take before its lane has seen an answer. */
const UNKNOWN_BYTES = 64 * KIB;
/** The least that a read counts, which bounds their number. */
const READ_MIN_BYTES = 4 * KIB;
/** Answers up to this size gain much from a group. */
const SMALL_BYTES = 16 * KIB;
/** The weight of the newest answer in the mean. */
const NEWEST_WEIGHT = 1 / 8;
/** Reads of any size that may be under way together, so that they can wait for the disk together. */
const RUNNING_MIN = 8;

/** Most gets that leave the queue together. */
const GROUP_MAX = 128;

/** A command of BatchCommands, as it has arrived. */
export interface WaitingGet {
  readonly origin: { readonly cmd: number; readonly idLow: number; readonly idHigh: number };
  readonly body: Uint8Array;
}

/** Serves gets as if they had just arrived together. Those without room come to `admit` again. */
export type Regroup = (gets: readonly WaitingGet[]) => void;

/** The sums of a store; see budget.ts. */
export interface Ledger {
  /** Unsent answers, and what is expected of reads that are under way. */
  heldBytes: number;
  /** Requests that wait, and what is expected of them. */
  waitingBytes: number;
  /** What one client may hold while the budget has room. */
  readonly shareBytes: number;
  /** The part of its share that a client gets at present. */
  readonly scale: number;
  readonly isOverloaded: boolean;
  readonly stalls: AwakeTimeouts<ReadLane>;
  /** Since the last scrape. */
  readonly counts: { delayed: number; refused: number };
}

/** The account of a lane. */
export interface LaneOwner {
  /** Its share less its unsent answers; may be negative. */
  readonly freeBytes: number;
  readonly takesAnswers: boolean;
  readonly regroup?: Regroup | undefined;
  /** Asks for calls of `advance`, from the next turn of the event loop on. */
  wake(lane: ReadLane): void;
}

interface Read {
  readonly rpc: Rpc;
  readonly requestBytes: number;
  readonly caller: Caller | undefined;
  readonly get: WaitingGet | undefined;
  serve(): Served | Promise<Served>;
  answer(served: Served): void;
}

export class ReadLane {
  private readonly waiting: Read[] = [];
  /** While gets are regrouped: those that must wait on, at the head of the queue. */
  private returned: Read[] | undefined;
  private requestBytes = 0;
  private running = 0;
  /** Those of `running` that keep no other read waiting any more. */
  private stalled = 0;
  private isWatched = false;
  /** Of recent answers; 0 = there was none. */
  private meanBytes = 0;
  /** Its parts of the ledger's sums. */
  private heldBytes = 0;
  private waitingBytes = 0;

  constructor(
    private readonly ledger: Ledger,
    private readonly owner: LaneOwner,
  ) {}

  get hasWaiting(): boolean {
    return this.waiting.length > 0;
  }

  /**
   * Whether a group may read. Small gets overtake those that wait while half of the share is left for
   * these. Otherwise one burst would keep a busy client on the slow path for good.
   */
  get isOpen(): boolean {
    if (this.isFirst) return this.owner.takesAnswers;
    const { scale, shareBytes } = this.ledger;
    const leftBytes = this.owner.freeBytes - this.heldBytes;
    return this.expectedBytes <= SMALL_BYTES && 2 * leftBytes >= scale * shareBytes;
  }

  /** Reserves room for a read, if the lane is open and has any. `end` must follow. */
  tryBegin(): boolean {
    if (!this.isOpen || !this.hasRoom) return false;
    this.begin();
    return true;
  }

  /** Gives a reservation back. `answerBytes`: undefined if the read has no answer. */
  end(answerBytes: number | undefined): void {
    assert(this.running > 0, "a read ends once");
    this.running--;
    this.stalled = Math.min(this.stalled, this.running);
    if (answerBytes !== undefined) this.learn(answerBytes);
    this.book();
    if (this.isWatched) this.ledger.stalls.cancel(this);
    this.isWatched = false;
    if (this.hasWaiting) this.owner.wake(this);
  }

  /** Runs a read, queues it, or refuses it. A lane with little in its queue refuses none. */
  admit(read: Read): void {
    const { ledger } = this;
    if (this.isFirst && this.tryBegin()) this.run(read);
    else if (this.returned !== undefined) this.returned.push(read);
    else if (ledger.isOverloaded && this.waitingBytes > ledger.scale * ledger.shareBytes) {
      ledger.counts.refused++;
      read.answer(busyResponse(read.rpc));
    } else {
      ledger.counts.delayed++;
      this.waiting.push(read);
      this.requestBytes += read.requestBytes;
      this.book();
      this.owner.wake(this);
    }
  }

  /** Begins the oldest waiting reads, or drops one whose client has gone. Returns how many; 0 if they must wait on. */
  advance(): number {
    if (this.waiting[0]?.caller?.cancelled === true) {
      this.refuseOldest();
      return 1;
    }
    if (!this.owner.takesAnswers) return 0;
    if (!this.hasRoom) {
      if (!this.isWatched) this.ledger.stalls.start(this);
      this.isWatched = true;
      return 0;
    }
    const { regroup } = this.owner;
    // Without a measure of the answers, a group could read far more than its share.
    if (regroup !== undefined && this.waiting[0]?.get !== undefined && this.meanBytes > 0)
      return this.runGroup(regroup);
    this.begin();
    this.run(this.takeOldest());
    return 1;
  }

  /** No read has ended for long. Long queries, or a Region without a quorum, must not stop the lane. */
  onStall(): void {
    this.isWatched = false;
    this.stalled = this.running;
    this.owner.wake(this);
  }

  refuseAll(): void {
    while (this.hasWaiting) this.refuseOldest();
  }

  /** Whether a read that comes now has no other in front of it. */
  private get isFirst(): boolean {
    return (this.returned ?? this.waiting).length === 0;
  }

  private runGroup(regroup: Regroup): number {
    const { owner, running, waiting } = this;
    const { freeBytes } = owner;
    const room = Math.min(GROUP_MAX, Math.max(1, freeBytes / this.expectedBytes - running + this.stalled));
    const gets: WaitingGet[] = [];
    while (gets.length < room && waiting[0]?.get !== undefined) gets.push(this.takeOldest().get as WaitingGet);
    const returned: Read[] = [];
    this.returned = returned;
    regroup(gets);
    this.returned = undefined;
    waiting.unshift(...returned);
    for (const { requestBytes } of returned) this.requestBytes += requestBytes;
    const answered = gets.length - returned.length - (this.running - running);
    if (answered > 0) this.learn((freeBytes - owner.freeBytes) / answered);
    this.book();
    return gets.length;
  }

  private learn(answerBytes: number): void {
    const weight = this.meanBytes === 0 ? 1 : NEWEST_WEIGHT;
    this.meanBytes += Math.floor(weight * (Math.max(answerBytes, READ_MIN_BYTES) - this.meanBytes));
  }

  private get expectedBytes(): number {
    return this.meanBytes || UNKNOWN_BYTES;
  }

  private get hasRoom(): boolean {
    const counted = this.running - this.stalled;
    if (counted < this.ledger.scale * RUNNING_MIN) return true;
    return counted * this.expectedBytes < this.owner.freeBytes;
  }

  private begin(): void {
    this.running++;
    this.book();
  }

  private run(read: Read): void {
    const served = read.serve();
    if (served instanceof Promise) void served.then((later) => this.finish(read, later));
    else this.finish(read, served);
  }

  private finish(read: Read, served: Served): void {
    read.answer(served);
    // That answer is one byte. Its client will now ask for the values one by one, and they must not be taken for small.
    if (served === TOO_LARGE) this.end(READ_BYTES_MAX);
    else this.end(isStatus(served) ? undefined : served.length);
  }

  private refuseOldest(): void {
    const read = this.takeOldest();
    read.answer(busyResponse(read.rpc));
  }

  private takeOldest(): Read {
    const read = this.waiting.shift();
    assert(read !== undefined, "a read waits");
    this.requestBytes -= read.requestBytes;
    this.book();
    return read;
  }

  /** Brings the ledger up to date. */
  private book(): void {
    const { ledger } = this;
    const held = this.running * this.expectedBytes;
    // A mere guess must not get reads refused.
    const waiting = this.requestBytes + this.waiting.length * (this.meanBytes || READ_MIN_BYTES);
    ledger.heldBytes += held - this.heldBytes;
    ledger.waitingBytes += waiting - this.waitingBytes;
    this.heldBytes = held;
    this.waitingBytes = waiting;
  }
}
