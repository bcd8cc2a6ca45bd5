/**
 * Tells PD how far this store has resolved its timestamps, so that SQL nodes learn from PD alone up to
 * where all replicas answer stale reads.
 */
import { EMPTY_BYTES } from "../base/index.js";
import { pollDelayMs, startTimer } from "../base/timers/index.js";
import type { PdClient } from "../pd_client/index.js";
import type { RunningStore } from "../store/storage/index.js";

/** TiKV's server.report-min-resolved-ts-interval. */
const CHECK_MS = 1000;
/**
 * A value that PD has is sent again after so many checks, for a PD that has restarted. Sending it at
 * each check would be the largest part of an idle store's work.
 */
const CHECKS_PER_REPEAT = 10;
/** After so many checks that found the same value, the store is idle, and only the repetitions are left. */
const CHECKS_UNTIL_REST = 30;
/** Finding the minimum visits every region: for each so many regions, one check keeps the last value. */
const REGIONS_PER_CHECK = 1000;

/** Starts the reports; returns how to stop them. */
export function startResolvedTsReports(store: RunningStore, pd: Pick<PdClient, "reportMinResolvedTs">): () => void {
  let isUnderWay = false;
  let ts = 0n;
  let checksUntilSearch = 0;
  let acknowledgedTs = 0n;
  let checksSinceReport = 0;
  let sameChecks = 0;
  const report = async (sent: bigint): Promise<void> => {
    isUnderWay = true;
    checksSinceReport = 0;
    // Without an answer PD keeps the last value, which stays true.
    const reply = await pd.reportMinResolvedTs(store.storeId, sent);
    acknowledgedTs = reply.ok ? sent : 0n;
    isUnderWay = false;
  };
  const check = (): void => {
    const isResting = sameChecks >= CHECKS_UNTIL_REST;
    if (checksUntilSearch-- === 0 || isResting) {
      ts = store.storage.txn.safeTs(EMPTY_BYTES, EMPTY_BYTES);
      checksUntilSearch = Math.floor(store.regions().length / REGIONS_PER_CHECK);
    }
    sameChecks = ts === acknowledgedTs ? sameChecks + 1 : 0;
    timer = startTimer(check, pollDelayMs(sameChecks < CHECKS_UNTIL_REST ? CHECK_MS : CHECKS_PER_REPEAT * CHECK_MS));
    const isDue = ++checksSinceReport >= CHECKS_PER_REPEAT || ts !== acknowledgedTs || isResting;
    if (isDue && !isUnderWay && ts !== 0n) void report(ts);
  };
  let timer = startTimer(check, CHECK_MS);
  return () => timer.stop();
}
