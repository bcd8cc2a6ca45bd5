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
import { type Answer, isStatus, onThrown, type Rpc, type RpcContext, type Served } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";
import { DirectCommits } from "./commits.js";
import { DirectCalls } from "./direct.js";
import type { ThrottleRead } from "./reads.js";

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

/** Runs `serve`, which must not fail, when a call of `rpc` would run. */
type ThrottleCall = (rpc: Rpc, request: Uint8Array, caller: LinkCaller, serve: () => Answer<Served>) => Answer<Served>;

/** Each client's reads have an account in `budget`. */
function admitting(budget: ReadBudget): ThrottleCall {
  const accounts = new WeakMap<AbortSignal, ReadAccount>();
  const openAccount = (gone: AbortSignal): ReadAccount => {
    const account = budget.account();
    accounts.set(gone, account);
    if (gone.aborted) account.close();
    else gone.addEventListener("abort", () => account.close());
    return account;
  };
  return (rpc, request, caller, serve) => {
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
    account.admit(rpc, request.length, caller, serve, answer);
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
  admitted = admitting(context.budget),
): (readonly [string, CallRoute])[] {
  const { disk, kernels, storage, timestamps } = context;
  const commits = new DirectCommits(storage, kernels);
  const direct = new DirectCalls(context, commits, timestamps);
  return (Object.keys(DIRECT) as (keyof typeof DIRECT)[]).map((call) => {
    const failed = (error: unknown): Served => onThrown(context, DIRECT[call], error);
    const guarded = (serve: () => Answer<Served>): Answer<Served> => {
      if (disk?.isLeftOut) return DECLINED;
      try {
        const answer = serve();
        // Assertions: onThrown logs them, and the caller gets INTERNAL.
        return answer instanceof Promise ? answer.catch(failed) : answer;
      } catch (error) {
        return failed(error);
      }
    };
    const route: CallRoute = (request, caller) => {
      const admit: ThrottleRead = (rpc, read) => admitted(rpc, request, caller, () => guarded(read));
      return guarded(() => direct[call](request, admit, caller));
    };
    return [DIRECT[call], route];
  });
}

/** Returns all routes of the store of a directory. */
export function storeRoutes(deps: StoreRouteDeps): Routes {
  const { budget, recallMarks, storage } = deps;
  const context = { isLinked: true, ...deps };
  const admitted = admitting(budget);
  const served =
    (rpc: Rpc): CallRoute =>
    (request, caller) =>
      admitted(rpc, request, caller, () => rpc.serve(context, request, caller));
  return [
    ...TXN_RPCS.map((rpc) => [`/tikvpb.Tikv/${rpc.method}`, served(rpc)] as const),
    ...directRoutes(context, admitted),
    ...routesOf("rutilepb.ChangeFeed", watchHandlers(storage)),
    ...routesOf("rutilepb.Readers", readersHandlers(storage)),
    ...routesOf("rutilepb.StoreMarks", marksHandlers(storage, recallMarks)),
  ];
}
