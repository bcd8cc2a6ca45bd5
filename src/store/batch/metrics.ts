/** Metrics of a batch system under TiKV's names. Histograms are observed once a round, not per FSM. */
import { Meters, type MetricsRegistry } from "../../base/index.js";

const SECONDS = [0.000_01, 0.000_1, 0.000_5, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5];

export class BatchMetrics extends Meters {
  /** Sends refused at notify-capacity. */
  channelFull = 0;
  rescheduled = 0;
  private readonly pollSeconds = this.histogram(
    "tikv_batch_system_fsm_poll_seconds{type}",
    "Time of a poll round.",
    SECONDS,
  );
  private readonly countPerPoll = this.histogram(
    "tikv_batch_system_fsm_count_per_poll{type}",
    "FSMs that a poll round handled.",
    [1, 2, 4, 8, 16, 32, 64, 128, 256],
  );
  private readonly waitSeconds = this.histogram(
    "tikv_batch_system_fsm_schedule_wait_seconds{type}",
    "Wait in the ready queue of the FSM that a poll round fetched first.",
    SECONDS,
  );

  /** `type` tells batch systems apart. */
  constructor(
    private readonly type: "store" | "apply" = "store",
    registry?: MetricsRegistry,
  ) {
    super(registry);
    this.scrape(() => this)
      .total("tikv_channel_full_total{type}", "Messages that a full mailbox refused.", (it) => ({
        [type]: it.channelFull,
      }))
      .total("tikv_batch_system_fsm_reschedule_total{type}", "Hot FSMs moved to the end of the ready queue.", (it) => ({
        [type]: it.rescheduled,
      }));
  }

  /** Observes the round that ends. */
  onRound(pollMs: number, count: number): void {
    const labels = { type: this.type };
    this.pollSeconds.observe(pollMs / 1000, labels);
    this.countPerPoll.observe(count, labels);
  }

  /** Observes how long the first FSM of a round waited. */
  onFirstFetch(waitMs: number): void {
    this.waitSeconds.observe(Math.max(0, waitMs) / 1000, { type: this.type });
  }
}
