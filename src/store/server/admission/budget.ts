/**
 * The bytes that reads may hold in a store. Each client has an account (account.ts), and in it a lane
 * for each method (lane.ts). The budget only adds up what they hold, and says how large a share is.
 * Not here: writes, whose size is known when they arrive (storage/flow/write_quota.ts).
 *
 * Invariant: a read waits only for reads and answers of its own client. A client that does not read
 * can make the shares of others smaller, but it never stops them.
 */
import type { MetricsRegistry, Timers } from "../../../base/index.js";
import { AwakeTimeouts } from "../../../base/timers/index.js";
import type { ServerOptions } from "../options.js";
import { ReadAccount } from "./account.js";
import type { Ledger, ReadLane, Regroup } from "./lane.js";

/** The least part of its share that a client keeps. */
const SCALE_MIN = 1 / 16;
/** How long reads that are under way may keep others waiting, if none of them ends. */
const STALL_MS = 100;

type Options = Pick<ServerOptions, "readBudgetBytes" | "streamBufferedMaxBytes">;

export class ReadBudget implements Ledger {
  heldBytes = 0;
  waitingBytes = 0;
  readonly shareBytes: number;
  readonly stalls: AwakeTimeouts<ReadLane>;
  private readonly maxBytes: number;
  readonly counts = { delayed: 0, refused: 0 };

  constructor(options: Options, registry: MetricsRegistry, timers?: Timers) {
    this.maxBytes = options.readBudgetBytes;
    this.shareBytes = options.streamBufferedMaxBytes;
    this.stalls = new AwakeTimeouts(STALL_MS, (lane) => lane.onStall(), timers);
    this.register(registry);
  }

  /** Shares shrink from when half of the budget is held. */
  get scale(): number {
    return Math.min(1, Math.max(SCALE_MIN, 2 * (1 - this.heldBytes / this.maxBytes)));
  }

  get isOverloaded(): boolean {
    return this.waitingBytes > this.maxBytes;
  }

  /** Opens an account. In one that is "unordered", a small answer can overtake a large one. */
  account(answers: "ordered" | "unordered" = "ordered", regroup?: Regroup): ReadAccount {
    return new ReadAccount(this, answers === "unordered", regroup);
  }

  private register(registry: MetricsRegistry): void {
    const bytes = registry.gauge({
      name: "rutile_read_budget_bytes",
      help: "Bytes that reads and unsent answers hold, and those expected of reads that wait.",
      labelNames: ["type"],
    });
    const reads = registry.counter({
      name: "rutile_read_budget_reads_total",
      help: "Reads that had to wait for the budget, and those that got ServerIsBusy.",
      labelNames: ["type"],
    });
    registry.onCollect(() => {
      bytes.set(this.heldBytes, { type: "held" });
      bytes.set(this.waitingBytes, { type: "waiting" });
      for (const type of ["delayed", "refused"] as const) {
        reads.inc(this.counts[type], { type });
        this.counts[type] = 0;
      }
    });
  }
}
