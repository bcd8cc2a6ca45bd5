/**
 * Metrics of lock waits and deadlock detection under TiKV's names.
 * Source: tikv src/server/lock_manager/metrics.rs, src/storage/metrics.rs.
 */
import { COMMAND_SECONDS, exponentialBuckets, Meters } from "../../../base/index.js";
import type { Detector, LockManager } from "../../txn/index.js";

export class LockManagerMetrics extends Meters {
  /** Requests that began to wait, requests that were woken, and listings of the waits. */
  waits = 0;
  wakeUps = 0;
  dumps = 0;
  private readonly lifetime = this.histogram(
    "tikv_lock_manager_waiter_lifetime_duration",
    "Seconds that requests waited for a lock.",
    COMMAND_SECONDS,
  );
  private readonly queueLength = this.histogram(
    "tikv_lock_wait_queue_length",
    "Requests in a key's queue, when one is added.",
    exponentialBuckets(1, 2, 16),
  );
  private readonly detectDuration = this.histogram(
    "tikv_lock_manager_detect_duration",
    "Seconds to check for a deadlock, on the store that leads detection.",
    exponentialBuckets(0.0001, 2, 20),
  );

  onWait(queueLength: number): void {
    this.waits++;
    this.queueLength.observe(queueLength);
  }

  onWaitEnd(waitedMs: number, isWoken: boolean): void {
    this.lifetime.observe(waitedMs / 1000);
    if (isWoken) this.wakeUps++;
  }

  onDetect(tookMs: number): void {
    this.detectDuration.observe(tookMs / 1000);
  }

  /** Registers the counters of manager and detector, which are copied at scrape time. */
  bind(
    manager: Pick<LockManager, "keys" | "size">,
    deadlocks: { readonly current: Pick<Detector, "metrics" | "role"> },
  ): void {
    this.scrape(() => deadlocks.current)
      .gauge(
        "tikv_lock_wait_queue_entries_gauge_vec{type}",
        "Requests that wait for a lock, and keys that are waited for.",
        () => ({ waiters: manager.size, keys: manager.keys }),
      )
      .gauge(
        "tikv_lock_manager_detector_leader_heartbeat",
        "1 on the store that leads deadlock detection.",
        ({ role }) => (role === "leader" ? 1 : 0),
      )
      .total(
        "tikv_lock_manager_task_counter{type}",
        "Tasks of the lock manager and the deadlock detector.",
        ({ metrics }) => ({
          ...{ waitFor: this.waits, wakeUp: this.wakeUps, dump: this.dumps },
          ...{
            detect: metrics.detects,
            cleanUpWaitFor: metrics.cleanUpWaitFors,
            cleanUp: metrics.cleanUps,
          },
        }),
      )
      .total(
        "tikv_lock_manager_error_counter{type}",
        "Deadlocks found, connections to the leading detector made, and requests lost.",
        ({ metrics: { deadlocks: deadlock, dropped, notLeader, reconnects } }) => ({
          deadlock,
          dropped,
          notLeader,
          reconnectLeader: reconnects,
        }),
      );
  }
}
