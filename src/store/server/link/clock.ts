/**
 * The timestamps of a store's direct calls: from the leading PD by a call, if that is in this process, and else over
 * a stream, on which the calls of a turn share a request. Hot path.
 *
 * Invariant: a timestamp is taken after its call has arrived, and is given to no other call.
 *
 * A single get takes a timestamp too. Reading the newest version would save the round trip to PD, but would leave no
 * trace in the store, so a commit that the read did not see could still get a timestamp below that of an earlier
 * snapshot.
 */
import { assert, type Clock, type Timers } from "../../../base/index.js";
import { monotonicMs, startDeadline } from "../../../base/timers/index.js";
import type { TimestampSource } from "../../../rpc/link/index.js";
import type { PdPort } from "../../raftstore/index.js";
import { unavailable } from "../grpc_status.js";

/** Then the calls are declined, and their clients ask PD themselves: they may reach a PD that this store does not. */
export const PD_PATIENCE_MS = 500;

const NO_TIMESTAMP = unavailable("PD has given no timestamp in time");

/** Returns the largest of `count` new timestamps, if a PD in this process can give them at once. */
export type OwnTimestamps = (count: number) => bigint | undefined;

type ClockTime = Pick<Clock, "monotonicMs"> & Timers;

/** A deadline lets the store read PD's answer first, if it is the store that has stalled. */
const REAL_TIME: ClockTime = {
  monotonicMs,
  after(delayMs, callback) {
    const deadline = startDeadline(callback, delayMs);
    deadline.unref();
    return () => deadline.stop();
  },
};

interface Asked {
  readonly atMs: number;
  readonly resolve: (outcome: bigint | typeof NO_TIMESTAMP) => void;
}

export class StoreClock {
  /** Oldest first. The streams of the link bound their number. */
  private readonly asked = new Set<Asked>();
  /** While PD is late, no call waits for it, and one request at a time finds out whether it is back. */
  private state: "timely" | "late" | "probing" = "timely";
  private cancelTimer: (() => void) | undefined;

  constructor(
    private readonly pd: Pick<PdPort, "getTimestamps">,
    private readonly own?: OwnTimestamps,
    private readonly time = REAL_TIME,
  ) {}

  readonly take: TimestampSource = (count) => {
    assert(count > 0, "a call takes at least one timestamp");
    const ts = this.own?.(count);
    if (ts !== undefined) return ts;
    if (this.state === "timely") return this.ask(count);
    if (this.state === "late") void this.probe();
    return NO_TIMESTAMP;
  };

  stop(): void {
    this.cancelTimer?.();
  }

  private ask(count: number): ReturnType<TimestampSource> {
    return new Promise((resolve) => {
      const asked = { atMs: this.time.monotonicMs(), resolve };
      this.asked.add(asked);
      this.arm(PD_PATIENCE_MS);
      void this.pd.getTimestamps(count).then((reply) => {
        this.asked.delete(asked);
        resolve(reply.ok ? reply.value : NO_TIMESTAMP);
      });
    });
  }

  private async probe(): Promise<void> {
    this.state = "probing";
    const beganMs = this.time.monotonicMs();
    const { ok } = await this.pd.getTimestamps(1);
    this.state = ok && this.time.monotonicMs() - beganMs < PD_PATIENCE_MS ? "timely" : "late";
  }

  /** One timer serves all calls, and runs on after their answers. */
  private arm(delayMs: number): void {
    this.cancelTimer ??= this.time.after(delayMs, () => this.onTimer());
  }

  private onTimer(): void {
    this.cancelTimer = undefined;
    const [oldest] = this.asked;
    if (oldest === undefined) return;
    const leftMs = oldest.atMs + PD_PATIENCE_MS - this.time.monotonicMs();
    if (leftMs > 0) {
      this.arm(Math.ceil(leftMs));
      return;
    }
    this.state = "late";
    for (const { resolve } of this.asked) resolve(NO_TIMESTAMP);
    this.asked.clear();
  }
}
