/** What a store serves over links: transactions and watches for open(), and PD's questions. */

import { KIB } from "../../base/index.js";
import {
  type CallRoute,
  nowPath,
  nowRoute,
  type Routes,
  routesOf,
  type TimestampSource,
} from "../../link/index.js";
import { fromBigInt, kvrpcpb } from "../../pb/index.js";
import type { ReadAccount } from "../admission/account.js";
import type { ReadBudget } from "../admission/budget.js";
import { watchHandlers } from "../feed/service.js";
import { marksHandlers, type RecallMarks } from "../marks_service.js";
import { readersHandlers } from "../readers_service.js";
import { isStatus, type Rpc, type RpcContext } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";

export interface StoreRouteDeps extends RpcContext {
  readonly budget: ReadBudget;
  readonly recallMarks: RecallMarks;
  readonly timestamps: TimestampSource;
}

/** Smaller answers are not counted until they are taken, which would cost a further message. */
const HELD_BYTES_MIN = 16 * KIB;

/** The methods that can take their timestamps here, each with the field for that. */
const NOW_FIELDS: Readonly<Partial<Record<Rpc["method"], (ts: bigint) => Uint8Array>>> = {
  KvGet: (ts) => kvrpcpb.GetRequest.encode({ version: fromBigInt(ts) }).finish(),
  KvBatchGet: (ts) => kvrpcpb.BatchGetRequest.encode({ version: fromBigInt(ts) }).finish(),
  KvPrewrite: (ts) => kvrpcpb.PrewriteRequest.encode({ startVersion: fromBigInt(ts) }).finish(),
};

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

export function storeRoutes(deps: StoreRouteDeps): Routes {
  const { budget, recallMarks, storage, timestamps } = deps;
  const routeOf = admitting({ isLinked: true, ...deps }, budget);
  const commands = TXN_RPCS.flatMap((rpc): Routes => {
    const [path, route, field] = [
      `/tikvpb.Tikv/${rpc.method}`,
      routeOf(rpc),
      NOW_FIELDS[rpc.method],
    ];
    if (field === undefined) return [[path, route]];
    return [
      [path, route],
      [nowPath(path), nowRoute(route, timestamps, field)],
    ];
  });
  return [
    ...commands,
    ...routesOf("rutilepb.ChangeFeed", watchHandlers(storage)),
    ...routesOf("rutilepb.Readers", readersHandlers(storage)),
    ...routesOf("rutilepb.StoreMarks", marksHandlers(storage, recallMarks)),
  ];
}
