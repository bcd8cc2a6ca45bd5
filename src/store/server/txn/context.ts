/**
 * Converts kvrpcpb.Context into what transactional storage needs. Raw commands use only the part in
 * server/context.ts.
 */

import { equalBytes, hashBytes, RecentMap } from "../../../base/index.js";
import { CLIENT_SOURCE, kvrpcpb, StrictReader, toBigInt, toNumberSaturating } from "../../../format/pb/index.js";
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
      isOwnClient: false,
      ...routing,
    };
  }
  return {
    isolation: ISOLATION_LEVELS[context.isolationLevel] ?? "si",
    resolvedLocks: context.resolvedLocks.map(toBigInt),
    committedLocks: context.committedLocks.map(toBigInt),
    fillCache: !context.notFillCache,
    maxExecutionMs: toNumberSaturating(context.maxExecutionDurationMs),
    isOwnClient: context.requestSource === CLIENT_SOURCE || routing.isOfDashboard === true,
    ...routing,
  };
}

/** The contexts that a decoder remembers, and the longest of them. */
const CONTEXTS_MAX = 1024;
const CONTEXT_BYTES_MAX = 128;

export interface DecodedContext {
  readonly message: kvrpcpb.Context;
  /** The same object for all commands of a group. */
  readonly ctx: TxnContext;
}

/** Decodes contexts. Most requests have that of the one before, or of another recent one. Hot path. */
export class ContextDecoder {
  private bytes: Uint8Array | undefined;
  private last: DecodedContext | undefined;
  private readonly recent = new RecentMap<number, { bytes: Uint8Array; decoded: DecodedContext }>(CONTEXTS_MAX);

  constructor(private readonly store: { readonly clusterId: bigint }) {}

  /** Returns undefined if the context names another cluster, and throws if it is damaged. Keeps no view of it. */
  decode(encoded: Uint8Array): DecodedContext | undefined {
    if (this.bytes !== undefined && equalBytes(this.bytes, encoded)) return this.last;
    const hash = hashBytes(encoded);
    const known = this.recent.get(hash);
    if (known !== undefined && equalBytes(known.bytes, encoded)) return known.decoded;
    const bytes = Buffer.from(encoded);
    const message = kvrpcpb.Context.decode(new StrictReader(bytes));
    this.last = isOtherCluster(message, this.store.clusterId) ? undefined : { message, ctx: txnContext(message) };
    this.bytes = bytes;
    // TiDB's contexts differ from statement to statement.
    if (this.last?.ctx.isOwnClient && bytes.length <= CONTEXT_BYTES_MAX)
      this.recent.set(hash, { bytes, decoded: this.last });
    return this.last;
  }
}
