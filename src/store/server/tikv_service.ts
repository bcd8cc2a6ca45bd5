/**
 * The table of the raw and region methods of tikvpb.Tikv, and how its entries serve unary calls.
 * Entries with a cmd also serve BatchCommands. Methods without an entry are UNIMPLEMENTED.
 * Transactional methods: txn/service.ts.
 */
import type { ServerUnaryCall, sendUnaryData, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Clock } from "../../base/index.js";
import { sessionOf } from "../../rpc/grpc/index.js";
import type { ReadAccount } from "./admission/account.js";
import type { ReadBudget } from "./admission/budget.js";
import { checkLeader } from "./check_leader.js";
import { COUNTED_MIN_BYTES } from "./guard/slow_readers.js";
import type { ServerMetrics } from "./metrics.js";
import {
  rawBatchDelete,
  rawBatchGet,
  rawBatchPut,
  rawBatchScan,
  rawChecksum,
  rawCompareAndSwap,
  rawDelete,
  rawDeleteRange,
  rawGet,
  rawGetKeyTtl,
  rawPut,
  rawScan,
  unsafeDestroyRange,
} from "./raw_handlers.js";
import { readIndex, splitRegion } from "./region_handlers.js";
import { isStatus, type Rpc, type RpcContext, rpc, type Served } from "./rpc.js";

/** The methods of this table; see rpc.ts. */
export const TIKV_RPCS: readonly Rpc[] = [
  rpc("RawGet", 13, "raw_get", rawGet),
  rpc("RawBatchGet", 14, "raw_batch_get", rawBatchGet),
  rpc("RawPut", 15, "raw_put", rawPut),
  rpc("RawBatchPut", 16, "raw_batch_put", rawBatchPut),
  rpc("RawDelete", 17, "raw_delete", rawDelete),
  rpc("RawBatchDelete", 18, "raw_batch_delete", rawBatchDelete),
  rpc("RawScan", 19, "raw_scan", rawScan),
  rpc("RawDeleteRange", 20, "raw_delete_range", rawDeleteRange),
  rpc("RawBatchScan", 21, "raw_batch_scan", rawBatchScan),
  rpc("RawGetKeyTTL", 0, "raw_get_key_ttl", rawGetKeyTtl),
  rpc("RawCompareAndSwap", 0, "raw_compare_and_swap", rawCompareAndSwap),
  rpc("RawChecksum", 0, "raw_checksum", rawChecksum),
  rpc("UnsafeDestroyRange", 0, "unsafe_destroy_range", unsafeDestroyRange),
  rpc("SplitRegion", 0, "split_region", splitRegion),
  rpc("ReadIndex", 0, "read_index", readIndex),
  rpc("CheckLeader", 0, "check_leader", checkLeader),
];

interface UnaryDeps {
  readonly budget: ReadBudget;
  readonly context: RpcContext;
  readonly metrics: ServerMetrics;
  readonly clock: Clock;
}

type UnaryCall = ServerUnaryCall<Buffer, Uint8Array>;

/** Returns grpc-js handlers from bytes to bytes, by method name. */
export function unaryHandlers(rpcs: readonly Rpc[], deps: UnaryDeps): UntypedServiceImplementation {
  return Object.fromEntries(rpcs.map((entry) => [entry.method, unaryHandler(entry, deps)]));
}

function unaryHandler(entry: Rpc, { budget, context, metrics, clock }: UnaryDeps) {
  // A connection has an account for each method, so its gets never wait for answers to its scans.
  const accounts = new WeakMap<object, ReadAccount>();
  const accountOf = (connection: object): ReadAccount => {
    if (!accounts.has(connection)) accounts.set(connection, budget.account("unordered"));
    return accounts.get(connection) as ReadAccount;
  };
  return (call: UnaryCall, respond: sendUnaryData<Uint8Array>): void => {
    const startMs = clock.monotonicMs();
    const account = accountOf(sessionOf(call) ?? call);
    const finish = (served: Served): void => {
      metrics.observeCalls(entry.metric, (clock.monotonicMs() - startMs) / 1000);
      if (isStatus(served)) {
        metrics.countFailure(entry.metric);
        const { code, details } = served;
        respond({ code, details });
        return;
      }
      if (served.length >= COUNTED_MIN_BYTES) holdUntilSent(account, call, served.length);
      respond(null, served);
    };
    const { request } = call;
    account.admit(entry, request.length, call, () => entry.serve(context, request, call), finish);
  };
}

function holdUntilSent(account: ReadAccount, call: UnaryCall, bytes: number): void {
  if (call.cancelled) return;
  account.hold(bytes);
  // grpc-js reports every end of a call so, also the one after its answer has left.
  call.once("cancelled", () => account.release(bytes));
}
