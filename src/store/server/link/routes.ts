/** What a store serves over links: transactions and watches for open(), and PD's questions. */

import { KIB } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import {
  type CallRoute,
  DIRECT,
  type Routes,
  routesOf,
  type TimestampSource,
  withTimestamp,
} from "../../../rpc/link/index.js";
import type { ReadAccount } from "../admission/account.js";
import type { ReadBudget } from "../admission/budget.js";
import { watchHandlers } from "../feed/service.js";
import { marksHandlers, type RecallMarks } from "../marks_service.js";
import { readersHandlers } from "../readers_service.js";
import { isStatus, onThrown, type Rpc, type RpcContext, type Served } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";
import { DirectCommits } from "./commits.js";
import { DirectCalls } from "./direct.js";

export interface StoreRouteDeps extends RpcContext {
  readonly budget: ReadBudget;
  readonly kernels: Kernels;
  readonly recallMarks: RecallMarks;
  readonly timestamps: TimestampSource;
}

/** Smaller answers are not counted until they are taken, which would cost a further message. */
const HELD_BYTES_MIN = 16 * KIB;

/** Returns what makes a route of a method. Each client's reads have an account in `budget`. */
function admitting(context: RpcContext, budget: ReadBudget): (rpc: Rpc) => CallRoute {
  const accounts = new WeakMap<AbortSignal, ReadAccount>();
  const openAccount = (gone: AbortSignal): ReadAccount => {
    const account = budget.account();
    accounts.set(gone, account);
    if (gone.aborted) account.close();
    else gone.addEventListener("abort", () => account.close());
    return account;
  };
  return (rpc) => (request, caller) =>
    new Promise((resolve) => {
      const account = accounts.get(caller.gone) ?? openAccount(caller.gone);
      const serve = () => rpc.serve(context, request, caller);
      account.admit(rpc, request.length, caller, serve, (served) => {
        const bytes = isStatus(served) ? 0 : served.length;
        if (bytes >= HELD_BYTES_MIN) {
          account.hold(bytes);
          caller.onTaken = () => account.release(bytes);
        }
        resolve(served);
      });
    });
}

/** A direct read waits for the budget as this method does. */
const BATCH_GET = TXN_RPCS.find(({ method }) => method === "KvBatchGet") as Rpc;

export function storeRoutes(deps: StoreRouteDeps): Routes {
  const { budget, recallMarks, storage, timestamps } = deps;
  const context = { isLinked: true, ...deps };
  const routeOf = admitting(context, budget);
  const direct = new DirectCalls(storage, new DirectCommits(storage, deps.kernels), timestamps);
  const serving = (call: keyof typeof DIRECT) => {
    const failed = (error: unknown): Served => onThrown(context, DIRECT[call], error);
    return (request: Uint8Array): Served | Promise<Served> => {
      try {
        const answer = withTimestamp(timestamps(1), (ts) => direct[call](request, ts));
        return answer instanceof Promise ? answer.catch(failed) : answer;
      } catch (error) {
        return failed(error);
      }
    };
  };
  const read = serving("read");
  return [
    ...TXN_RPCS.map((rpc) => [`/tikvpb.Tikv/${rpc.method}`, routeOf(rpc)] as const),
    [DIRECT.read, routeOf({ ...BATCH_GET, serve: (_, request) => read(request) })],
    [DIRECT.write, serving("write")],
    [DIRECT.update, serving("update")],
    ...routesOf("rutilepb.ChangeFeed", watchHandlers(storage)),
    ...routesOf("rutilepb.Readers", readersHandlers(storage)),
    ...routesOf("rutilepb.StoreMarks", marksHandlers(storage, recallMarks)),
  ];
}
