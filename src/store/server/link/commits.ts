/**
 * Commits the direct writes of links in one phase. Those that arrive in one batch with one context run as a group,
 * as the prewrites of a turn of BatchCommands do. Hot path.
 */
import { type Kernels, TXN_CONTEXT } from "../../../base/kernel/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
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
    return (
      this.decoder.decode(encoded) ?? { message: new kvrpcpb.Context(), ctx: txnContext(null) }
    );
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

  private async runAlone(bytes: Uint8Array): Promise<CommitReply> {
    const message = kvrpcpb.PrewriteRequest.decode(bytes);
    const request = prewriteRequest(message);
    if (!request.ok) return undefined;
    return this.storage.txn.run<"prewrite">(
      txnContext(isOtherCluster(message.context, this.storage.clusterId) ? null : message.context),
      request.value,
      newExecDetails(),
    );
  }
}
