/**
 * KvScan compared with RawScan over BatchCommands: full passes over the data, 1,000 rows per scan.
 */
import type { BenchContext, Report } from "../harness.js";
import { SCANS } from "./scan.js";
import { keysOf } from "./support/loads.js";
import { benchBinding, withStore } from "./support/processes.js";
import { ratioRounds } from "./support/txn_ratio.js";

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const options = {
    binding: benchBinding(),
    keys: keysOf(context),
    versions: true,
    compact: true,
  };
  const txn = { ...SCANS, name: "KvScan", kind: "txnScan" as const };
  return withStore([options], (store) => ratioRounds(context, { raw: SCANS, txn, isRead: true }, store));
}
