/** Lets a test decide when the attempts of a transaction end. */
import { mock } from "node:test";
import { RegionSender } from "../../../src/client/region/request.js";
import type { Client, JsonForm, Transaction, TransactionOptions } from "../../../src/open/index.js";
import { DIRECT } from "../../../src/rpc/link/index.js";
import { eventually } from "../eventually.js";

/** Starts a transaction whose every run stops after `work`, until `next`. */
export function stepped(
  db: Client<JsonForm>,
  work: (txn: Transaction<JsonForm>) => Promise<unknown>,
  how: TransactionOptions = {},
) {
  const stops: (() => void)[] = [];
  const result = db.transaction(async (txn) => {
    await work(txn);
    await new Promise<void>((go) => stops.push(go));
  }, how);
  return {
    result,
    reaches: (run: number) => eventually(`run ${run}`, () => stops.length === run),
    next: () => stops.at(-1)?.(),
  };
}

/** Counts the requests with which retries ask for their locks, until `mock.restoreAll()`. */
export function lockCalls(): () => number {
  const spy = mock.method(RegionSender.prototype, "sendDirect");
  return () => spy.mock.calls.filter((it) => it.arguments[1] === DIRECT.lockRead).length;
}
