/**
 * Timestamps over one stream. Callers that ask in the same turn, or while too many requests are in
 * flight, share one request; its answer is the largest of as many timestamps as were asked for.
 * When a stream breaks, its callers do not fail at once: unanswered requests go to the next stream,
 * because a lost timestamp does no harm.
 */

import { Metadata, status } from "@grpc/grpc-js";
import { assert, err, errorMessage, ok } from "../../base/index.js";
import { monotonicMs, setImmediate, startDeadline, type Timer } from "../../base/timers/index.js";
import type { PdFailure, PdReply } from "../../format/region/index.js";
import { DirectCall } from "../../rpc/grpc/index.js";
import { Link, leadingU64, TIMESTAMPS_PATH, u64Bytes } from "../../rpc/link/index.js";
import { callFailure, isLeaderChange, unavailable } from "../failure.js";
import type { Leader, PdMembers } from "../members.js";
import type { PdClientOptions } from "../options.js";
import { LINK_WIRE, TSO_WIRE, type TsoReply } from "./wires.js";

/** Requests that may wait for their answer; a guess, more would only shrink the batches. */
const IN_FLIGHT_MAX = 4;
/** Most timestamps of one request: a quarter of what PD has for a millisecond. */
const BATCH_MAX = 65_536;
/** Streams that may break before waiting callers fail. */
const RETRIES_MAX = 1;

interface Waiter {
  readonly count: number;
  readonly deadline: number;
  readonly resolve: (reply: PdReply<bigint>) => void;
}

interface Batch {
  readonly waiters: readonly Waiter[];
  readonly count: number;
}

export class TsoClient {
  private readonly members: PdMembers;
  private readonly options: PdClientOptions;
  private waiting: Waiter[] = [];
  private readonly inFlight: Batch[] = [];
  private stream: DirectCall | undefined;
  private leader: Leader | undefined;
  private wire = TSO_WIRE;
  /** The leader that has refused the link. It is tried again once PD has been found anew, as after an upgrade. */
  private linkless: Leader | undefined;
  private pumping = false;
  private retries = 0;
  private last = 0n;
  private timer: Timer | undefined;
  private closed = false;

  constructor(members: PdMembers, options: PdClientOptions) {
    this.members = members;
    this.options = options;
    // A frozen PD leaves the stream open, and the next caller would have to notice the silence anew.
    members.onLeader.push(({ member }) => {
      const { stream } = this;
      if (stream === undefined || member === this.leader?.member) return;
      stream.cancel();
      this.retries = 0;
      this.onEnd(stream, unavailable("another PD leads"));
    });
  }

  /**
   * Returns the largest of `count` new timestamps (1 ≤ count ≤ 65,536); the others are the ones just
   * below it. Refuses when tsoWaitersMax callers wait already.
   */
  get(count: number): Promise<PdReply<bigint>> {
    if (this.closed) return Promise.resolve(err(unavailable("the PD client is closed")));
    if (this.waiting.length >= this.options.tsoWaitersMax) {
      return Promise.resolve(err(unavailable("too many callers wait for a timestamp")));
    }
    if (!Number.isInteger(count) || count < 1 || count > BATCH_MAX) {
      const message = `count must be 1 to ${BATCH_MAX}, not ${count}`;
      return Promise.resolve(err({ kind: "refused", message }));
    }
    const { link, requestTimeoutMs } = this.options;
    if (link !== undefined) {
      return link
        .call(TIMESTAMPS_PATH, u64Bytes(BigInt(count)), requestTimeoutMs)
        .then((reply) => (reply.ok ? ok(leadingU64(reply.value)) : err(callFailure(reply.error))));
    }
    return new Promise((resolve) => {
      const deadline = monotonicMs() + requestTimeoutMs;
      this.waiting.push({ count, deadline, resolve });
      this.arm();
      if (this.pumping) return;
      this.pumping = true;
      setImmediate(() => void this.pump());
    });
  }

  /** Ends the stream, unless somebody waits. */
  endIdleStream(): void {
    if (this.waiting.length > 0 || this.inFlight.length > 0) return;
    const { stream } = this;
    this.stream = undefined;
    stream?.cancel();
    this.arm();
  }

  /** Fails all waiting callers. */
  close(): void {
    this.closed = true;
    this.timer?.stop();
    this.stream?.cancel();
    this.failAll(unavailable("the PD client is closed"));
  }

  /** Sends the waiting requests. Never throws; runs at most once at a time. */
  private async pump(): Promise<void> {
    try {
      if (this.stream === undefined) {
        const leader = await this.members.leader();
        if (this.closed) return;
        if (!leader.ok) {
          this.failAll(leader.error);
          return;
        }
        this.open(leader.value);
      }
      while (this.waiting.length > 0 && this.inFlight.length < IN_FLIGHT_MAX) this.send();
    } finally {
      this.pumping = false;
    }
  }

  private open(leader: Leader): void {
    const channel = leader.member.channel();
    assert(!(channel instanceof Link), "a link needs no stream for timestamps");
    const wire = this.options.triesLink && leader !== this.linkless ? LINK_WIRE : TSO_WIRE;
    const stream: DirectCall = new DirectCall(channel, wire.path, new Metadata(), {
      onMessage: (message) => this.onMessage(stream, message),
      onEnd: ({ code, details }) => {
        if (wire === LINK_WIRE && code === status.UNIMPLEMENTED) {
          this.linkless = leader;
          this.retries = -1;
          this.onEnd(stream, unavailable(details));
          return;
        }
        const failure = {
          status: code,
          message: code === status.OK ? "stream is closed" : details,
        };
        if (code === status.OK || isLeaderChange(failure)) this.members.forget(leader);
        this.onEnd(stream, callFailure(failure));
      },
    });
    this.stream = stream;
    this.leader = leader;
    this.wire = wire;
  }

  private send(): void {
    const waiters: Waiter[] = [];
    let count = 0;
    for (const waiter of this.waiting) {
      if (count + waiter.count > BATCH_MAX) break;
      waiters.push(waiter);
      count += waiter.count;
    }
    this.waiting.splice(0, waiters.length);
    this.inFlight.push({ waiters, count });
    this.leader?.member.expect();
    this.stream?.write(this.wire.request(this.leader as Leader, count));
  }

  private onMessage(stream: DirectCall, bytes: Buffer): void {
    let replies: readonly TsoReply[];
    try {
      replies = this.wire.replies(bytes);
    } catch (error) {
      // Assertions: none, only bytes are parsed here.
      stream.cancel();
      const message = `Response message parsing error: ${errorMessage(error)}`;
      this.onEnd(stream, callFailure({ status: status.INTERNAL, message }));
      return;
    }
    for (const reply of replies) this.onReply(stream, reply);
  }

  private onReply(stream: DirectCall, reply: TsoReply): void {
    if (stream !== this.stream) return;
    const batch = this.inFlight[0];
    const checked = this.checked(batch, reply);
    if (!checked.ok || batch === undefined) {
      this.members.forget(this.leader as Leader);
      stream.cancel();
      this.onEnd(stream, checked.ok ? unavailable("PD answered more than it was asked") : checked.error);
      return;
    }
    this.inFlight.shift();
    this.leader?.member.release();
    this.retries = 0;
    const largest = checked.value;
    assert(largest > this.last, "timestamps rise");
    this.last = largest;
    let next = largest - BigInt(batch.count);
    for (const waiter of batch.waiters) {
      next += BigInt(waiter.count);
      waiter.resolve(ok(next));
    }
    assert(next === largest, "a batch of timestamps is handed out whole");
    this.arm();
    if (this.waiting.length > 0 && !this.pumping) {
      this.pumping = true;
      void this.pump();
    }
  }

  /** Returns the largest timestamp of an answer. Invariant: callers get only timestamps above all earlier ones. */
  private checked(batch: Batch | undefined, reply: TsoReply): PdReply<bigint> {
    if (!reply.ok) return reply;
    const { count, largest } = reply.value;
    if (batch === undefined) return ok(0n);
    if (count !== batch.count || largest === undefined)
      return err({ kind: "refused", message: `asked for ${batch.count} timestamps, got ${count}` });
    const first = largest - BigInt(count) + 1n;
    if (first > this.last) return ok(largest);
    return err({ kind: "refused", message: `timestamp fallback: ${first} after ${this.last}` });
  }

  /** The stream is over: its requests go to the next one, once. */
  private onEnd(stream: DirectCall, failure: PdFailure): void {
    if (stream !== this.stream) return;
    this.stream = undefined;
    this.waiting = [...this.takeInFlight(), ...this.waiting];
    this.arm();
    if (this.waiting.length === 0) return;
    if (failure.kind !== "unavailable" || this.retries >= RETRIES_MAX) {
      this.retries = 0;
      this.failAll(failure);
      return;
    }
    this.retries++;
    if (this.pumping) return;
    this.pumping = true;
    void this.pump();
  }

  private takeInFlight(): Waiter[] {
    this.leader?.member.release(this.inFlight.length);
    return this.inFlight.splice(0).flatMap((batch) => batch.waiters);
  }

  private failAll(failure: PdFailure): void {
    const waiters = [...this.takeInFlight(), ...this.waiting];
    this.waiting = [];
    this.timer?.stop();
    this.timer = undefined;
    for (const waiter of waiters) waiter.resolve(err(failure));
  }

  /** One timer for all callers, at the deadline of the oldest. Beside an open stream it runs on, which is cheaper. */
  private arm(): void {
    const oldest = this.inFlight[0]?.waiters[0] ?? this.waiting[0];
    if (oldest === undefined) {
      if (this.stream !== undefined) return;
      this.timer?.stop();
      this.timer = undefined;
      return;
    }
    if (this.timer !== undefined) return;
    const waitMs = Math.max(1, oldest.deadline - monotonicMs());
    this.timer = startDeadline(() => {
      this.timer = undefined;
      this.onTimer();
    }, waitMs);
  }

  private onTimer(): void {
    const oldest = this.inFlight[0]?.waiters[0] ?? this.waiting[0];
    if (oldest === undefined) return;
    if (oldest.deadline > monotonicMs()) {
      this.arm();
      return;
    }
    const stream = this.stream;
    this.stream = undefined;
    stream?.cancel();
    if (this.leader !== undefined) this.members.forget(this.leader);
    this.failAll(unavailable("timed out", status.DEADLINE_EXCEEDED));
  }
}
