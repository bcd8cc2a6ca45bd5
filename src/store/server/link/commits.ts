/**
 * Commits the direct writes of links in one phase. Those that arrive in one batch with one context run as a group,
 * as the prewrites of a turn of BatchCommands do. Hot path.
 */
import { EMPTY_BYTES, errorMessage } from "../../../base/index.js";
import { type Kernels, TXN_CONTEXT } from "../../../base/kernel/index.js";
import { kvrpcpb, MalformedWire, StrictReader } from "../../../format/pb/index.js";
import {
  type GroupedCommand,
  newExecDetails,
  type Storage,
  type TxnContext,
  type TxnReply,
} from "../../storage/index.js";
import { type PrewriteRequest, type PrewriteResult, TxnBlock } from "../../txn/index.js";
import { isOtherCluster } from "../context.js";
import { ContextDecoder, type DecodedContext, txnContext } from "../txn/context.js";
import { PackedPrewrite } from "../txn/packed.js";
import { prewriteRequest } from "../txn/requests.js";

/** Undefined: the request is invalid, or its keys could not be locked. */
export type CommitReply = TxnReply<PrewriteResult> | undefined;

const RESOLVED = Promise.resolve();

/** It waits for nobody. It has expired from the start, so that nobody waits for it either if its prewrite fails. */
const BRIEF_LOCK = {
  kind: "acquirePessimisticLock",
  lockTtlMs: 0n,
  waitTimeoutMs: -1,
  isFirstLock: true,
  returnValues: false,
  checkExistence: false,
  lockOnlyIfExists: false,
  allowLockWithConflict: false,
  resourceGroupTag: EMPTY_BYTES,
} as const;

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
  private group:
    | { readonly ctx: TxnContext; readonly commands: GroupedCommand<"prewrite">[] }
    | undefined;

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

  /** Runs an encoded PrewriteRequest. */
  run(bytes: Uint8Array): Promise<CommitReply> {
    const block = TxnBlock.pack(this.kernels, bytes, false);
    if (block === undefined) return this.runAlone(bytes);
    const { ctx, message } = this.contextOf(block.bytesOf(TXN_CONTEXT));
    const request = new PackedPrewrite(block, message);
    if (this.storage.txn.awaitsCapability(request)) return this.runAlone(bytes);
    return new Promise((answer, fail) => {
      this.groupOf(ctx).push({ request, details: newExecDetails(), answer, fail });
    });
  }

  /**
   * As run(), for a write that depends on nothing but the state at `readTs`. Its start_ts is older and only names it,
   * so versions between the two are no conflict. If there are any, it locks its keys at `readTs` first, as a
   * pessimistic transaction does. Both steps fail on the record by which a client has given the write up.
   */
  async runAt(readTs: bigint, bytes: Uint8Array): Promise<CommitReply> {
    const first = await this.run(bytes);
    if (first?.ok !== false || first.error.error.kind !== "writeConflict") return first;
    return this.runAlone(bytes, (ctx, request) => this.lockAndRun(ctx, request, readTs));
  }

  private async lockAndRun(
    ctx: TxnContext,
    request: PrewriteRequest,
    forUpdateTs: bigint,
  ): Promise<CommitReply> {
    const { txn } = this.storage;
    const { minCommitTs, mutations, primary, startTs } = request;
    const keys = mutations.map(({ key }) => ({ key, shouldNotExist: false }));
    const locked = await txn.run<"acquirePessimisticLock">(
      ctx,
      { ...BRIEF_LOCK, keys, primary, startTs, forUpdateTs, minCommitTs },
      newExecDetails(),
    );
    // Whatever has become of the locks, nothing is committed.
    if (!locked.ok || locked.value.results.some(({ type }) => type === "failed")) return undefined;
    const held = mutations.map((it) => ({
      ...it,
      pessimisticAction: "doPessimisticCheck" as const,
    }));
    return txn.run<"prewrite">(ctx, { ...request, mutations: held, forUpdateTs }, newExecDetails());
  }

  private groupOf(ctx: TxnContext): GroupedCommand<"prewrite">[] {
    if (this.group?.ctx === ctx) return this.group.commands;
    const commands: GroupedCommand<"prewrite">[] = [];
    this.group = { ctx, commands };
    void RESOLVED.then(() => {
      this.group = undefined;
      this.storage.txn.scheduler.runGroup(ctx, commands);
    });
    return commands;
  }

  private async runAlone(
    bytes: Uint8Array,
    run = (ctx: TxnContext, request: PrewriteRequest): Promise<CommitReply> =>
      this.storage.txn.run<"prewrite">(ctx, request, newExecDetails()),
  ): Promise<CommitReply> {
    const message = decoded(() => kvrpcpb.PrewriteRequest.decode(new StrictReader(bytes)));
    const request = prewriteRequest(message);
    if (!request.ok) return undefined;
    const isForeign = isOtherCluster(message.context, this.storage.clusterId);
    return run(txnContext(isForeign ? null : message.context), request.value);
  }
}
