/**
 * Commits the direct writes of links in one phase. Those that arrive in one batch with one context run as a group,
 * as the prewrites of a turn of BatchCommands do. Hot path.
 */
import { errorMessage } from "../../../base/index.js";
import { type Kernels, TXN_CONTEXT } from "../../../base/kernel/index.js";
import { kvrpcpb, MalformedWire, StrictReader } from "../../../format/pb/index.js";
import {
  type GroupedCommand,
  newExecDetails,
  type Storage,
  type TxnContext,
  type TxnReply,
} from "../../storage/index.js";
import { type PrewriteResult, TxnBlock } from "../../txn/index.js";
import { isOtherCluster } from "../context.js";
import { ContextDecoder, type DecodedContext, txnContext } from "../txn/context.js";
import { PackedPrewrite } from "../txn/packed.js";
import { prewriteRequest } from "../txn/requests.js";

/** Undefined: the request is invalid. */
export type CommitReply = TxnReply<PrewriteResult> | undefined;

const RESOLVED = Promise.resolve();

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

  /** Runs an encoded PrewriteRequest. With `readTs`, its start_ts only names it; see PrewriteRequest. */
  run(bytes: Uint8Array, readTs: bigint | undefined): Promise<CommitReply> {
    const block = TxnBlock.pack(this.kernels, bytes, false);
    if (block === undefined) return this.runAlone(bytes, readTs);
    const { ctx, message } = this.contextOf(block.bytesOf(TXN_CONTEXT));
    const request = new PackedPrewrite(block, message, readTs);
    if (this.storage.txn.awaitsCapability(request)) return this.runAlone(bytes, readTs);
    return new Promise((answer, fail) => {
      this.groupOf(ctx).push({ request, details: newExecDetails(), answer, fail });
    });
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

  private async runAlone(bytes: Uint8Array, readTs: bigint | undefined): Promise<CommitReply> {
    const message = decoded(() => kvrpcpb.PrewriteRequest.decode(new StrictReader(bytes)));
    const request = prewriteRequest(message);
    if (!request.ok) return undefined;
    const isForeign = isOtherCluster(message.context, this.storage.clusterId);
    const ctx = txnContext(isForeign ? null : message.context);
    return this.storage.txn.run<"prewrite">(ctx, { readTs, ...request.value }, newExecDetails());
  }
}
