/** Metrics of flow control under TiKV's names; the engine has one column family for all of ours. */
import { Meters } from "../../../base/index.js";
import type { FlowState } from "./limiter.js";

/** Shares and logarithms are integers in units of 1 / this, as in TiKV. */
const RATIO_PRECISION = 10_000_000;

export class FlowMetrics extends Meters {
  private readonly held = this.histogram(
    "tikv_scheduler_throttle_duration_seconds",
    "How long flow control held writes back.",
  );

  observeHeld(waitedMs: number): void {
    this.held.observe(waitedMs / 1000);
  }

  bind(state: () => FlowState): void {
    this.scrape(state)
      .gauge("tikv_scheduler_write_flow", "Bytes written a second.", (it) => Math.round(it.flow))
      .gauge("tikv_scheduler_throttle_flow", "Limit of the bytes written a second; 0 = none.", (it) =>
        Math.round(it.rateLimit ?? 0),
      )
      .gauge("tikv_scheduler_discard_ratio", "Share of writes refused, in ten-millionths.", (it) =>
        Math.round(it.refusedShare * RATIO_PRECISION),
      )
      .gauge("tikv_scheduler_throttle_cf{cf}", "1 while writes are slowed down.", (it) => ({
        default: it.rateLimit === undefined ? 0 : 1,
      }))
      .gauge("tikv_scheduler_memtable{cf}", "Memtables that wait to be flushed.", (it) => ({
        default: it.pressure.immutableMemtables,
      }))
      .gauge("tikv_scheduler_l0{cf}", "Files in level 0.", (it) => ({
        default: it.pressure.level0Files,
      }))
      .gauge(
        "tikv_scheduler_pending_compaction_bytes{type}",
        "Logarithm to the base 2 of the bytes that wait for compaction, in ten-millionths.",
        ({ pressure }) => ({
          default: Math.round(Math.log2(Math.max(1, pressure.pendingCompactionBytes)) * RATIO_PRECISION),
        }),
      )
      .total("tikv_scheduler_throttle_action_total{cf,type}", "What flow control did at its ticks.", (it) => ({
        default: it.actions,
      }));
  }
}
