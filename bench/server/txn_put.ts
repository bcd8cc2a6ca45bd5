/**
 * 1PC transactions of one key (a prewrite with try_one_pc over BatchCommands, each with a new
 * start_ts, durable when answered) compared with the same number of RawPuts in flight, alternating
 * on one store.
 */
import type { BenchContext, Report } from "../harness.js";
import { keysOf, type Series } from "./support/loads.js";
import { benchBinding, withStore } from "./support/processes.js";
import { ratioRounds } from "./support/txn_ratio.js";

const IN_FLIGHT = [
  { inFlight: 64, connections: 4 },
  { inFlight: 1, connections: 1 },
  { inFlight: 512, connections: 8 },
] as const;

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const options = { binding: benchBinding(), keys: keysOf(context), versions: true };
  return withStore([options], async (store) => {
    const reports: Report[] = [];
    const shapes = context.mode === "smoke" ? IN_FLIGHT.slice(0, 1) : IN_FLIGHT;
    for (const { inFlight, connections } of shapes) {
      const raw: Series = {
        name: "RawPut",
        series: `${inFlight} in flight`,
        kind: "put",
        perMessage: inFlight / connections,
        window: 1,
        connections,
      };
      const txn: Series = { ...raw, name: "1PC put", kind: "onePc" };
      reports.push(...(await ratioRounds(context, { raw, txn, isRead: false }, store)));
    }
    return reports;
  });
}
