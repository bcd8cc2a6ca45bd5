/**
 * Tells PD every second how far this store has resolved its timestamps, so that SQL nodes learn from PD
 * alone up to where all replicas answer stale reads.
 */
import { EMPTY_BYTES } from "../base/index.js";
import type { PdClient } from "../pd_client/index.js";
import type { RunningStore } from "../storage/index.js";
import { startInterval } from "../timers/index.js";

/** TiKV's server.report-min-resolved-ts-interval. */
const REPORT_MS = 1000;
/** Finding the minimum visits every region: for each so many regions, one report repeats the last value. */
const REGIONS_PER_REPORT = 1000;

/** Starts the reports; returns how to stop them. */
export function startResolvedTsReports(store: RunningStore, pd: PdClient): () => void {
  let isUnderWay = false;
  let ts = 0n;
  let repeats = 0;
  const timer = startInterval(() => {
    if (repeats-- === 0) {
      ts = store.storage.txn.safeTs(EMPTY_BYTES, EMPTY_BYTES);
      repeats = Math.floor(store.regions().length / REGIONS_PER_REPORT);
    }
    if (isUnderWay || ts === 0n) return;
    isUnderWay = true;
    // Without an answer PD keeps the last value, which stays true.
    void pd.reportMinResolvedTs(store.storeId, ts).finally(() => {
      isUnderWay = false;
    });
  }, REPORT_MS);
  return () => timer.stop();
}
