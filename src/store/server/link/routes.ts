/** What a store serves over links: direct calls to all, and to a directory's clients and its PD the rest too. */

import { KIB } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import {
  type CallRoute,
  DECLINED,
  DIRECT,
  type LinkCaller,
  type Routes,
  routesOf,
  type TimestampSource,
} from "../../../rpc/link/index.js";
import type { ReadAccount } from "../admission/account.js";
import type { ReadBudget } from "../admission/budget.js";
import { watchHandlers } from "../feed/service.js";
import { marksHandlers, type RecallMarks } from "../marks_service.js";
import { readersHandlers } from "../readers_service.js";
import { isStatus, onThrown, type Rpc, type RpcContext, type Served } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";
import { DirectCommits } from "./commits.js";
import { DirectCalls, SCAN } from "./direct.js";

export interface DirectRouteDeps extends RpcContext {
  readonly budget: ReadBudget;
  readonly kernels: Kernels;
  readonly timestamps: TimestampSource;
}

export interface StoreRouteDeps extends DirectRouteDeps {
  readonly recallMarks: RecallMarks;
}

/** Smaller answers are not counted until they are taken, which would cost a further message. */
const HELD_BYTES_MIN = 16 * KIB;

/** A direct read waits for the budget as this method does. */
const BATCH_GET = TXN_RPCS.find(({ method }) => method === "KvBatchGet") as Rpc;

type Serve = (request: Uint8Array, caller: LinkCaller) => Served | Promise<Served>;
/** Returns the route of `serve`, which is admitted like `rpc`. */
type Admitting = (rpc: Rpc, serve: Serve) => CallRoute;

/** Each client's reads have an account in `budget`. */
function admitting(budget: ReadBudget): Admitting {
  const accounts = new WeakMap<AbortSignal, ReadAccount>();
  const openAccount = (gone: AbortSignal): ReadAccount => {
    const account = budget.account();
    accounts.set(gone, account);
    if (gone.aborted) account.close();
    else gone.addEventListener("abort", () => account.close());
    return account;
  };
  return (rpc, serve) => (request, caller) => {
    const account = accounts.get(caller.gone) ?? openAccount(caller.gone);
    let atOnce: Served | undefined;
    let give = (served: Served): void => {
      atOnce = served;
    };
    const answer = (served: Served): void => {
      const bytes = isStatus(served) ? 0 : served.length;
      if (bytes >= HELD_BYTES_MIN) {
        account.hold(bytes);
        caller.onTaken = () => account.release(bytes);
      }
      give(served);
    };
    account.admit(rpc, request.length, caller, () => serve(request, caller), answer);
    return (
      atOnce ??
      new Promise((resolve) => {
        give = resolve;
      })
    );
  };
}

/** Returns the routes of DIRECT. */
export function directRoutes(
  context: DirectRouteDeps,
  routeOf = admitting(context.budget),
): (readonly [string, CallRoute])[] {
  const { disk, kernels, storage, timestamps } = context;
  const direct = new DirectCalls(context, new DirectCommits(storage, kernels), timestamps);
  const serving = (call: keyof typeof DIRECT): Serve => {
    const failed = (error: unknown): Served => onThrown(context, DIRECT[call], error);
    return (request, caller) => {
      if (disk?.isLeftOut) return DECLINED;
      try {
        const answer = direct[call](request, caller);
        return answer instanceof Promise ? answer.catch(failed) : answer;
      } catch (error) {
        return failed(error);
      }
    };
  };
  return [
    [DIRECT.read, routeOf(BATCH_GET, serving("read"))],
    [DIRECT.begin, routeOf(BATCH_GET, serving("begin"))],
    [DIRECT.scan, routeOf(SCAN, serving("scan"))],
    [DIRECT.write, serving("write")],
    [DIRECT.update, serving("update")],
    [DIRECT.stamp, serving("stamp")],
  ];
}

/** Returns all routes of the store of a directory. */
export function storeRoutes(deps: StoreRouteDeps): Routes {
  const { budget, recallMarks, storage } = deps;
  const context = { isLinked: true, ...deps };
  const routeOf = admitting(budget);
  const served = (rpc: Rpc) =>
    routeOf(rpc, (request, caller) => rpc.serve(context, request, caller));
  return [
    ...TXN_RPCS.map((rpc) => [`/tikvpb.Tikv/${rpc.method}`, served(rpc)] as const),
    ...directRoutes(context, routeOf),
    ...routesOf("rutilepb.ChangeFeed", watchHandlers(storage)),
    ...routesOf("rutilepb.Readers", readersHandlers(storage)),
    ...routesOf("rutilepb.StoreMarks", marksHandlers(storage, recallMarks)),
  ];
}
