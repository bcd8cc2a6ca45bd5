/**
 * Runs the prewrites and commits of direct calls. Those that arrive in one batch with one context run as a group,
 * as the prewrites of a turn of BatchCommands do. Hot path.
 */

import { errorMessage, RecentMap } from "../../../base/index.js";
import { type Kernels, TXN_CONTEXT } from "../../../base/kernel/index.js";
import { kvrpcpb, MalformedWire, StrictReader } from "../../../format/pb/index.js";
import {
  type GroupedCommand,
  isFinishing,
  newExecDetails,
  type Storage,
  type TxnContext,
  type TxnReply,
} from "../../storage/index.js";
import {
  type CommitRequest,
  type LockInfo,
  type PrewriteRequest,
  type PrewriteResult,
  TxnBlock,
} from "../../txn/index.js";
import { isOtherCluster } from "../context.js";
import { answered } from "../rpc.js";
import { ContextDecoder, type DecodedContext, txnContext } from "../txn/context.js";
import { PackedPrewrite, packedCommit } from "../txn/packed.js";
import { prewriteRequest } from "../txn/requests.js";

/** Undefined: the request is invalid. */
export type CommitReply = TxnReply<PrewriteResult> | undefined;

const RESOLVED = Promise.resolve();
/** An older commit runs again when its client asks. */
const FINISHING_MAX = 4096;

/** Returns what `decode` makes of a client's bytes. Throws MalformedWire, whatever that throws. */
export function decoded<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw new MalformedWire(`cannot decode the request: ${errorMessage(error)}`);
  }
}

export class DirectCommits {
  private readonly decoder: ContextDecoder;
  /** By start_ts: the commits that the store began itself. Their clients ask, and take over if one has failed. */
  private readonly finishing = new RecentMap<bigint, Promise<bigint>>(FINISHING_MAX);
  private readonly groups = new Map<TxnContext, GroupedCommand<"prewrite">[]>();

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

  /**
   * Runs an encoded PrewriteRequest. With `readTs`, its start_ts only names it; see PrewriteRequest. If it `isWhole`,
   * its success ends the transaction: the store commits the locks of an async commit, and ends the reservation.
   */
  async run(bytes: Uint8Array, readTs: bigint | undefined, isWhole: boolean): Promise<CommitReply> {
    const { txn } = this.storage;
    const parsed = this.parse(bytes, readTs);
    if (parsed === undefined) return undefined;
    const { request } = parsed;
    const { startTs } = request;
    const keys = request.block?.keys ?? request.mutations.map(({ key }) => key);
    // Only the younger of two prewrites waits, so they never wait for each other.
    const isAhead = (met: LockInfo): boolean =>
      isFinishing(met) && met.lock.startTs < (readTs ?? startTs);
    const reply = await txn.commitWaits.around(
      () => answered(txn.across(parsed.ctx, keys), (ctx) => this.prewrite(ctx, request)),
      (it) => (it.ok ? it.value.locks.find(isAhead) : undefined),
    );
    if (!isWhole || !reply.ok || commitTsOf(reply.value) === 0n) return reply;
    const { minCommitTs: commitTs, onePcCommitTs } = reply.value;
    if (onePcCommitTs === 0n)
      this.finishing.set(
        startTs,
        this.commitKeys(parsed.ctx, { kind: "commit", keys, startTs, commitTs }).catch(() => 0n),
      );
    if (!txn.reservations.isEmpty) txn.reservations.release(startTs);
    return reply;
  }

  /** Runs an encoded CommitRequest. Returns its commit_ts; 0n unless all keys are known to be committed. */
  commit(bytes: Uint8Array): Promise<bigint> {
    const block = TxnBlock.pack(this.kernels, bytes, true);
    if (block === undefined) return Promise.resolve(0n);
    const request = packedCommit(block);
    const { ctx } = this.contextOf(block.bytesOf(TXN_CONTEXT));
    return this.finishing.get(request.startTs) ?? this.commitKeys(ctx, request);
  }

  private async commitKeys(given: TxnContext, request: CommitRequest): Promise<bigint> {
    const { txn } = this.storage;
    const reply = await answered(txn.across(given, request.keys), (ctx) =>
      txn.run<"commit">(ctx, request, newExecDetails()),
    );
    return reply.ok ? reply.value.commitTs : 0n;
  }

  private prewrite(ctx: TxnContext, request: PrewriteRequest): Promise<TxnReply<PrewriteResult>> {
    const { txn } = this.storage;
    const details = newExecDetails();
    if (txn.awaitsCapability(request)) return txn.run<"prewrite">(ctx, request, details);
    return new Promise((answer, fail) => {
      this.groupOf(ctx).push({ request, details, answer, fail });
    });
  }

  private groupOf(ctx: TxnContext): GroupedCommand<"prewrite">[] {
    const commands = this.groups.get(ctx) ?? [];
    if (commands.length > 0) return commands;
    this.groups.set(ctx, commands);
    void RESOLVED.then(() => {
      this.groups.delete(ctx);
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
    const message = decoded(() => kvrpcpb.PrewriteRequest.decode(new StrictReader(bytes)));
    const request = prewriteRequest(message);
    return request.ok
      ? { ctx: this.ctxOf(message.context), request: { readTs, ...request.value } }
      : undefined;
  }
}

/** Returns the commit_ts of one phase, or the min_commit_ts of an async commit; 0n if there is neither. */
export function commitTsOf({ locks, minCommitTs, onePcCommitTs }: PrewriteResult): bigint {
  return locks.length > 0 ? 0n : onePcCommitTs || minCommitTs;
}
