/**
 * The KvCommits and KvPrewrites of a turn. A kernel packs each where it lies in the arena.
 * Those of one kind and context run as a group (storage/txn/scheduler.ts), and each is answered when
 * its write is applied. Hot path.
 */
import { BATCH_COMMAND_BODY_LENGTH, BATCH_COMMAND_BODY_PTR, CMD_KV_COMMIT } from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import { kvrpcpb, StrictReader } from "../../../format/pb/index.js";
import type { GroupedCommand, GroupedKind, TxnContext, TxnReply } from "../../storage/index.js";
import type { CommitRequest, PrewriteRequest, RequestOf, ResultOf } from "../../txn/index.js";
import { TxnBlock } from "../../txn/index.js";
import { onThrown } from "../rpc.js";
import type { DecodedContext } from "../txn/context.js";
import { PackedPrewrite, packedCommit } from "../txn/packed.js";
import { commitRequest, prewriteRequest } from "../txn/requests.js";
import { TxnCall } from "../txn/rpc.js";
import { brokenOff, commitResponse, prewriteResponse } from "../txn/write_handlers.js";
import { WHOLE_BYTES } from "../wire_slices.js";
import type { TurnDeps } from "./deps.js";
import type { SlowRequest } from "./slow_path.js";
import type { Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";

type Groups<K extends GroupedKind> = Map<TxnContext, GroupedCommand<K>[]>;
type Encode<K extends GroupedKind> = (call: TxnCall, reply: TxnReply<ResultOf<K>>) => Uint8Array;

const encodeCommit: Encode<"commit"> = (call, reply) =>
  kvrpcpb.CommitResponse.encode(commitResponse(call, reply)).finish();
const encodePrewrite: Encode<"prewrite"> = (call, reply) =>
  kvrpcpb.PrewriteResponse.encode(prewriteResponse(call, reply)).finish();

export class GroupedTxnWrites {
  private readonly taken: { readonly command: number; readonly context: DecodedContext }[] = [];
  private readonly commits: Groups<"commit"> = new Map();
  private readonly prewrites: Groups<"prewrite"> = new Map();

  constructor(private readonly deps: TurnDeps) {}

  take(command: number, context: DecodedContext): void {
    this.taken.push({ command, context });
  }

  /** Builds the commands. An invalid request goes to `alone`, which reports why. */
  gather(tables: TurnTables, alone: SlowRequest[]): void {
    const { kernels } = this.deps;
    for (const { command, context } of this.taken) {
      const origin = tables.originOf(command);
      const isCommit = origin.cmd === CMD_KV_COMMIT;
      const at = tables.word(command + BATCH_COMMAND_BODY_PTR);
      const message = kernels.arena.u8.subarray(at, at + tables.word(command + BATCH_COMMAND_BODY_LENGTH));
      const block = TxnBlock.pack(kernels, message, isCommit);
      const packed = block && (isCommit ? packedCommit(block) : new PackedPrewrite(block, context.message));
      const request = packed ?? decode(message, isCommit);
      if (request === undefined) alone.push(tables.requestOf(command));
      else if (request.kind === "commit") this.add(this.commits, context, origin, request, encodeCommit);
      else this.add(this.prewrites, context, origin, request, encodePrewrite);
    }
  }

  /** Runs the groups, commits first: they release locks. The turn must have left the arena. */
  serve(): void {
    const { scheduler } = this.deps.storage.txn;
    for (const [ctx, commands] of this.commits) scheduler.runGroup(ctx, commands);
    for (const [ctx, commands] of this.prewrites) scheduler.runGroup(ctx, commands);
  }

  private add<K extends GroupedKind>(
    groups: Groups<K>,
    { ctx }: DecodedContext,
    origin: Origin,
    request: RequestOf<K>,
    encode: Encode<K>,
  ): void {
    const { slowPath, storage } = this.deps;
    const { context } = slowPath;
    const call = new TxnCall(storage.txn, context.clock);
    const fail = (error: unknown): void =>
      slowPath.answer(origin, call.startMs, onThrown(context, request.kind, error));
    const answer = (reply: TxnReply<ResultOf<K>>): void => {
      try {
        slowPath.answer(origin, call.startMs, brokenOff(reply)?.status ?? encode(call, reply));
      } catch (error) {
        fail(error);
      }
    };
    const command = { request, details: call.details, answer, fail };
    const group = groups.get(ctx);
    if (group === undefined) groups.set(ctx, [command]);
    else group.push(command);
  }
}

/** Returns the command of a message that the kernel has declined; undefined if it is long or invalid. */
function decode(message: Uint8Array, isCommit: boolean): CommitRequest | PrewriteRequest | undefined {
  if (message.length >= WHOLE_BYTES) return undefined;
  const reader = new StrictReader(message.slice());
  try {
    if (isCommit) return commitRequest(kvrpcpb.CommitRequest.decode(reader));
    const request = prewriteRequest(kvrpcpb.PrewriteRequest.decode(reader));
    return request.ok ? request.value : undefined;
  } catch (error) {
    raiseAssertion(error);
    return undefined;
  }
}
