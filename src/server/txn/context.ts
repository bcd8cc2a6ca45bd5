/**
 * Converts kvrpcpb.Context into what transactional storage needs. Raw commands use only the part in
 * server/context.ts.
 */
import { CLIENT_SOURCE, type kvrpcpb, toBigInt, toNumberSaturating } from "../../pb/index.js";
import type { Caller, IsolationLevel, TxnContext } from "../../storage/index.js";
import { requestContext } from "../context.js";

/** By number of kvrpcpb.IsolationLevel; an unknown one is snapshot isolation, the strictest. */
const ISOLATION_LEVELS: readonly IsolationLevel[] = ["si", "rc", "rcCheckTs"];

/** Returns the fields that storage uses; without a message all have their defaults. */
export function txnContext(context: kvrpcpb.Context | null, caller?: Caller): TxnContext {
  const routing = requestContext(context, caller);
  if (context === null) {
    return {
      isolation: "si",
      resolvedLocks: [],
      committedLocks: [],
      fillCache: true,
      maxExecutionMs: 0,
      setsBarriers: false,
      ...routing,
    };
  }
  return {
    isolation: ISOLATION_LEVELS[context.isolationLevel] ?? "si",
    resolvedLocks: context.resolvedLocks.map(toBigInt),
    committedLocks: context.committedLocks.map(toBigInt),
    fillCache: !context.notFillCache,
    maxExecutionMs: toNumberSaturating(context.maxExecutionDurationMs),
    setsBarriers: context.requestSource === CLIENT_SOURCE,
    ...routing,
  };
}
