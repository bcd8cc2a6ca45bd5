/** Transactions that add to hot numbers and need no result, beside PostgreSQL's best form of them: one statement. */
import type { BenchContext, Report } from "../harness.js";
import { runLoads } from "./contention.js";
import { SUM_LOADS } from "./support/shop.js";

export const run = (context: BenchContext): Promise<Report[]> => runLoads(SUM_LOADS, context);
