/** What a store serves over links: transactions and watches for open(), and PD's questions. */
import { type Routes, routesOf } from "../../link/index.js";
import { watchHandlers } from "../feed/service.js";
import { marksHandlers, type RecallMarks } from "../marks_service.js";
import { readersHandlers } from "../readers_service.js";
import type { RpcContext } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";

export function storeRoutes(context: RpcContext, recallMarks: RecallMarks): Routes {
  const { storage } = context;
  const commands: Routes = TXN_RPCS.map(({ method, serve }) => [
    `/tikvpb.Tikv/${method}`,
    (request, caller) => serve(context, request, caller),
  ]);
  return [
    ...commands,
    ...routesOf("rutilepb.ChangeFeed", watchHandlers(storage)),
    ...routesOf("rutilepb.Readers", readersHandlers(storage)),
    ...routesOf("rutilepb.StoreMarks", marksHandlers(storage, recallMarks)),
  ];
}
