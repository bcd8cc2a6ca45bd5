/** Lets a test decide when the attempts of a transaction end. */
import { mock } from "node:test";
import { REAL_TIME } from "../../../src/client/real_time.js";
import { RegionSender } from "../../../src/client/region/request.js";
import {
  type Client,
  type JsonForm,
  type OpenOptions,
  open,
  type Transaction,
  type TransactionOptions,
} from "../../../src/open/index.js";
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

/** Opens a client whose retries keep their locks until the test ends their lease, and whose clock can leap. */
export async function openWithHeldLeases(target: string, options: OpenOptions) {
  const leases: { readonly ms: number; readonly end: () => void }[] = [];
  const real = { ...REAL_TIME };
  let pausedMs = 0;
  // A client copies these functions when it opens.
  REAL_TIME.nowMs = () => real.nowMs() + pausedMs;
  REAL_TIME.after = (ms, end, isUpkeep) => {
    if (end.name !== "endLease") return real.after(ms, end, isUpkeep);
    leases.push({ ms, end });
    return () => {};
  };
  const { json: db } = await open(target, options).finally(() => Object.assign(REAL_TIME, real));
  const pause = (ms: number): void => {
    pausedMs += ms;
  };
  return { db, leases, pause };
}
