/**
 * Converts kvrpcpb.Context into what transactional storage needs. Raw commands use only the part in
 * server/context.ts.
 */

import { equalBytes } from "../../../base/index.js";
import {
  CLIENT_SOURCE,
  kvrpcpb,
  StrictReader,
  toBigInt,
  toNumberSaturating,
} from "../../../format/pb/index.js";
import type { Caller, IsolationLevel, TxnContext } from "../../storage/index.js";
import { isOtherCluster, requestContext } from "../context.js";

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

export interface DecodedContext {
  readonly message: kvrpcpb.Context;
  /** The same object for all commands of a group. */
  readonly ctx: TxnContext;
}

/** Decodes contexts. Most requests have that of the one before. Hot path. */
export class ContextDecoder {
  private bytes: Uint8Array | undefined;
  private last: DecodedContext | undefined;

  constructor(private readonly store: { readonly clusterId: bigint }) {}

  /** Returns undefined if the context names another cluster, and throws if it is damaged. Keeps no view of it. */
  decode(encoded: Uint8Array): DecodedContext | undefined {
    if (this.bytes !== undefined && equalBytes(this.bytes, encoded)) return this.last;
    const bytes = Buffer.from(encoded);
    const message = kvrpcpb.Context.decode(new StrictReader(bytes));
    this.last = isOtherCluster(message, this.store.clusterId)
      ? undefined
      : { message, ctx: txnContext(message) };
    this.bytes = bytes;
    return this.last;
  }
}
