/**
 * Runs the prewrites and commits of direct calls. Those that arrive in one batch with one context run as a group,
 * as the prewrites of a turn of BatchCommands do. Hot path.
 */

import { errorMessage, type KeyRange, rethrowAssertion } from "../../../base/index.js";
import { type Kernels, TXN_CONTEXT } from "../../../base/kernel/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import { kvrpcpb, MalformedWire, StrictReader } from "../../../format/pb/index.js";
import { type CheckedReads, WRITE_DECLINED, type WriteOutcome } from "../../../rpc/link/index.js";
import {
  type AddCall,
  type CommitCheck,
  type CommitReads,
  type GroupedCommand,
  isFinishing,
  newExecDetails,
  type Storage,
  type TxnContext,
  type TxnReply,
} from "../../storage/index.js";
import { type LockInfo, type PrewriteRequest, type PrewriteResult, TxnBlock, type TxnError } from "../../txn/index.js";
import { isOtherCluster } from "../context.js";
import { answered } from "../rpc.js";
import { ContextDecoder, type DecodedContext, txnContext } from "../txn/context.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { PackedPrewrite, packedCommit } from "../txn/packed.js";
import { prewriteRequest } from "../txn/requests.js";

export interface PrewriteTerms {
  /** Of a blind write, whose start_ts only names it; see PrewriteRequest. */
  readonly readTs?: bigint | undefined;
  /** Whether it may wait for a commit that is finishing. It never waits for any other lock. */
  readonly mayWait: boolean;
  /** What must still hold at the commit_ts of a 1PC. */
  readonly reads?: CheckedReads | undefined;
  /** Whether the client expects locks for two phases. */
  readonly isFirstPhase?: boolean;
}

type AddTerms = Pick<AddCall, "additions" | "hasExpiries" | "timestamps">;

const RESOLVED = Promise.resolve();

/** Returns what `decode` makes of a client's bytes. Throws MalformedWire, whatever that throws. */
export function decoded<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    rethrowAssertion(error);
    throw new MalformedWire(`cannot decode the request: ${errorMessage(error)}`);
  }
}

export class DirectCommits {
  private readonly decoder: ContextDecoder;
  private readonly groups = new Map<TxnContext, GroupedCommand<"prewrite">[]>();
  /** The contexts of the open groups that have a span: by the context that their calls name, and then by Regions. */
  private readonly spanning = new Map<TxnContext, Map<string, TxnContext>>();

  constructor(
    private readonly storage: Storage,
    private readonly kernels: Kernels,
  ) {
    this.decoder = new ContextDecoder(storage);
  }

  /** The context of another cluster becomes one that names no Region. */
  contextOf(encoded: Uint8Array): DecodedContext {
    const context = decoded(() => this.decoder.decode(encoded));
    return context ?? { message: new kvrpcpb.Context(), ctx: txnContext(null) };
  }

  /** As `contextOf`, for a decoded context. */
  ctxOf(context: kvrpcpb.Context | null): TxnContext {
    return txnContext(isOtherCluster(context, this.storage.clusterId) ? null : context);
  }

  /** Runs an encoded PrewriteRequest. */
  async run(bytes: Uint8Array, { isFirstPhase, mayWait, readTs, reads }: PrewriteTerms): Promise<WriteOutcome> {
    const { txn } = this.storage;
    const parsed = this.parse(bytes, readTs);
    if (parsed === undefined) return WRITE_DECLINED;
    const { request } = parsed;
    const { startTs } = request;
    const keys = request.block?.keys ?? request.mutations.map(({ key }) => key);
    // Any other prewrite would ignore the check.
    if (reads !== undefined && !request.tryOnePc) return WRITE_DECLINED;
    const attempt = () =>
      answered(reads && txn.checkOf(parsed.ctx, encodedReads(reads, startTs)), (check) =>
        answered(txn.across(parsed.ctx, keys), (ctx) =>
          this.prewrite(request.tryOnePc ? this.sharedContext(parsed.ctx, ctx) : ctx, request, check),
        ),
      );
    // Other parts of this transaction may hold prewritten locks meanwhile, for which the owner of `met` may wait in
    // turn. Only the younger of two prewrites waits, so they never wait for each other. A blind write holds no lock,
    // and is as young as its arrival.
    const isAhead = (met: LockInfo): boolean => isFinishing(met) && met.lock.startTs < (readTs ?? startTs);
    const reply = await (mayWait
      ? txn.commitWaits.around(attempt, (it) => (it.ok ? it.value.locks.find(isAhead) : undefined))
      : attempt());
    const isLocked = isFirstPhase && reply.ok && reply.value.locks.length === 0;
    return isLocked ? { kind: "written", commitTs: startTs + 1n } : outcomeOf(reply);
  }

  /** Runs an encoded PrewriteRequest for one phase whose adds the store evaluates. */
  async add(bytes: Uint8Array, terms: AddTerms, reads: CheckedReads | undefined): Promise<WriteOutcome> {
    const { txn } = this.storage;
    const parsed = this.decode(bytes, undefined);
    if (parsed === undefined) return WRITE_DECLINED;
    const { ctx, request: prewrite } = parsed;
    const isValid =
      prewrite.tryOnePc &&
      !prewrite.useAsyncCommit &&
      prewrite.mutations.every(({ op }) => op !== "sharedLock") &&
      terms.additions.size > 0 &&
      [...terms.additions.keys()].every((index) => prewrite.mutations[index] !== undefined);
    if (!isValid) return WRITE_DECLINED;
    const check = reads && (await txn.checkOf(ctx, encodedReads(reads, prewrite.startTs)));
    const reply = await txn.adds.commit({ ctx, prewrite, check, ...terms });
    if (!reply.ok) return outcomeOf(reply);
    const outcome = reply.value;
    if (typeof outcome === "bigint") return { kind: "written", commitTs: outcome };
    if (outcome.kind === "sumRefused")
      return { kind: "unchanged", key: outcome.key, seen: { value: outcome.value, expiresTs: 0n, ts: 0n } };
    const isConflict = outcome.kind === "writeConflict" || outcome.kind === "alreadyExist";
    return isConflict ? { kind: "conflict", error: encodedError(outcome) } : WRITE_DECLINED;
  }

  /** Runs an encoded CommitRequest, which clients send in the background. "written": all its keys are committed. */
  commit(bytes: Uint8Array): Promise<WriteOutcome> {
    return new Promise((resolve) => this.storage.txn.commitDelay.run(() => resolve(this.commitNow(bytes))));
  }

  private async commitNow(bytes: Uint8Array): Promise<WriteOutcome> {
    const block = TxnBlock.pack(this.kernels, bytes, true);
    if (block === undefined) return WRITE_DECLINED;
    const request = packedCommit(block);
    const { ctx: given } = this.contextOf(block.bytesOf(TXN_CONTEXT));
    const { txn } = this.storage;
    const reply = await answered(txn.across(given, request.keys), (ctx) =>
      txn.run<"commit">(ctx, request, newExecDetails()),
    );
    return reply.ok ? { kind: "written", commitTs: reply.value.commitTs } : outcomeOf(reply);
  }

  private prewrite(
    ctx: TxnContext,
    request: PrewriteRequest,
    check: CommitCheck | undefined,
  ): Promise<TxnReply<PrewriteResult>> {
    const details = newExecDetails();
    return new Promise((answer, fail) => {
      this.groupOf(ctx).push({ request, details, answer, fail, check });
    });
  }

  /** Gives the commits that name one context and span the same Regions one context, so that they form a group. */
  private sharedContext(given: TxnContext, ctx: TxnContext): TxnContext {
    const regions = ctx.span?.map(({ header, term }) => `${header.regionId}:${header.version}:${term}`).join();
    if (regions === undefined) return ctx;
    return this.spanning.getOrInsertComputed(given, () => new Map()).getOrInsert(regions, ctx);
  }

  private groupOf(ctx: TxnContext): GroupedCommand<"prewrite">[] {
    const commands = this.groups.get(ctx) ?? [];
    if (commands.length > 0) return commands;
    this.groups.set(ctx, commands);
    void RESOLVED.then(() => {
      this.groups.delete(ctx);
      if (this.groups.size === 0) this.spanning.clear();
      this.storage.txn.scheduler.runGroup(ctx, commands);
    });
    return commands;
  }

  private parse(
    bytes: Uint8Array,
    readTs: bigint | undefined,
  ): { ctx: TxnContext; request: PrewriteRequest } | undefined {
    const block = TxnBlock.pack(this.kernels, bytes, false);
    if (block !== undefined) {
      const { ctx, message } = this.contextOf(block.bytesOf(TXN_CONTEXT));
      return { ctx, request: new PackedPrewrite(block, message, readTs) };
    }
    return this.decode(bytes, readTs);
  }

  private decode(
    bytes: Uint8Array,
    readTs: bigint | undefined,
  ): { ctx: TxnContext; request: PrewriteRequest } | undefined {
    const message = decoded(() => kvrpcpb.PrewriteRequest.decode(new StrictReader(bytes)));
    const request = prewriteRequest(message);
    return request.ok ? { ctx: this.ctxOf(message.context), request: { readTs, ...request.value } } : undefined;
  }
}

function encodedRange({ end, start }: KeyRange): KeyRange {
  return { start: keyFromRaw(start), end: end.length === 0 ? end : keyFromRaw(end) };
}

function encodedReads({ held, keys, ranges, readTs }: CheckedReads, startTs: bigint): CommitReads {
  return {
    startTs,
    readTs,
    keys: keys.map((key) => keyFromRaw(key)),
    ranges: ranges.map(encodedRange),
    held: held && { key: keyFromRaw(held.key), value: held.value },
  };
}

function encodedError(error: TxnError): Uint8Array {
  return kvrpcpb.KeyError.encode(keyErrorToProto(error)).finish();
}

function outcomeOf(reply: TxnReply<PrewriteResult>): WriteOutcome {
  if (reply.ok) {
    const { locks, minCommitTs, onePcCommitTs } = reply.value;
    // The client gives way to a pessimistic lock, whatever else is in its way.
    const lock = locks.find((it) => !isFinishing(it)) ?? locks[0];
    if (lock) return { kind: "locked", error: encodedError({ kind: "keyIsLocked", lock }) };
    // Without either timestamp the keys are locked for two phases. The client must know that it has locks to commit or
    // to undo, and after an unknown outcome clients of every version repeat the prewrite by Region.
    const commitTs = onePcCommitTs || minCommitTs;
    return commitTs === 0n
      ? { kind: "unknown", why: "the keys are locked for two phases" }
      : { kind: "written", commitTs };
  }
  const failure = reply.error;
  if (failure.type === "region" && failure.error.kind === "undetermined")
    return { kind: "unknown", why: failure.error.message };
  if (failure.type === "txn" && failure.error.kind === "writeConflict")
    return { kind: "conflict", error: encodedError(failure.error) };
  return WRITE_DECLINED;
}
