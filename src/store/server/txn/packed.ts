/**
 * Prewrites and commits whose keys stay in a block for the kernels. They mean the same as the commands that
 * requests.ts makes of their messages. Hot path.
 */
import { assert, rethrowAssertion } from "../../../base/index.js";
import {
  TXN_ASSERTION_LEVEL,
  TXN_COMMIT_START_TS,
  TXN_COMMIT_TS,
  TXN_CONTEXT,
  TXN_FOR_UPDATE_TS,
  TXN_LOCK_TTL,
  TXN_MAX_COMMIT_TS,
  TXN_MIN_COMMIT_TS,
  TXN_PRIMARY,
  TXN_SIZE,
  TXN_SKIP_CONSTRAINT_CHECK,
  TXN_START_TS,
  TXN_TRY_ONE_PC,
  TXN_USE_ASYNC_COMMIT,
} from "../../../base/kernel/index.js";
import { kvrpcpb, StrictReader, toBigInt } from "../../../format/pb/index.js";
import {
  type AssertionLevel,
  type CommitRequest,
  type Mutation,
  type PrewriteRequest,
  TxnBlock,
} from "../../txn/index.js";
import type { Rpc } from "../rpc.js";
import { ASSERTION_LEVELS, prewriteRequest, snapshotOfRetry } from "./requests.js";

/** What a handler gets in place of a decoded message. */
export class PackedMessage {
  constructor(
    readonly context: kvrpcpb.Context,
    readonly block: TxnBlock,
  ) {}
}

/** Returns the entry of KvPrewrite or KvCommit, whose handler then gets a PackedMessage in the common case. */
export function packing(rpc: Rpc): Rpc {
  const serve: Rpc["serve"] = (context, bytes, caller) => {
    const block = context.kernels && TxnBlock.pack(context.kernels, bytes, rpc.method === "KvCommit");
    const message = block && withContext(block);
    return message === undefined ? rpc.serve(context, bytes, caller) : rpc.run(context, message, caller);
  };
  return { ...rpc, serve };
}

function withContext(block: TxnBlock): PackedMessage | undefined {
  try {
    return new PackedMessage(kvrpcpb.Context.decode(new StrictReader(block.bytesOf(TXN_CONTEXT))), block);
  } catch (error) {
    rethrowAssertion(error);
    // Decoding the whole message meets the damage again and reports it.
    return undefined;
  }
}

export function packedCommit(block: TxnBlock): CommitRequest {
  const startTs = block.u64(TXN_COMMIT_START_TS);
  return { kind: "commit", keys: block.keys, startTs, commitTs: block.u64(TXN_COMMIT_TS), block };
}

export class PackedPrewrite implements PrewriteRequest {
  readonly kind = "prewrite";
  readonly primary: Uint8Array;
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
  readonly readTs: bigint | undefined;
  readonly minCommitTs: bigint;
  readonly maxCommitTs: bigint;
  readonly skipConstraintCheck: boolean;
  readonly useAsyncCommit: boolean;
  readonly tryOnePc: boolean;
  readonly isRetryRequest: boolean;
  readonly txnSource: bigint;
  private _decoded: PrewriteRequest | undefined;

  constructor(
    readonly block: TxnBlock,
    context: kvrpcpb.Context,
    readTs?: bigint,
  ) {
    this.primary = block.bytesOf(TXN_PRIMARY);
    this.startTs = block.u64(TXN_START_TS);
    this.forUpdateTs = block.u64(TXN_FOR_UPDATE_TS);
    this.readTs = readTs ?? snapshotOfRetry(context, this.forUpdateTs);
    this.minCommitTs = block.u64(TXN_MIN_COMMIT_TS);
    this.maxCommitTs = block.u64(TXN_MAX_COMMIT_TS);
    this.skipConstraintCheck = block.u32(TXN_SKIP_CONSTRAINT_CHECK) !== 0;
    this.useAsyncCommit = block.u32(TXN_USE_ASYNC_COMMIT) !== 0;
    this.tryOnePc = block.u32(TXN_TRY_ONE_PC) !== 0;
    this.isRetryRequest = context.isRetryRequest;
    this.txnSource = toBigInt(context.txnSource);
  }

  get lockTtlMs(): bigint {
    return this.block.u64(TXN_LOCK_TTL);
  }

  get txnSize(): bigint {
    return this.block.u64(TXN_SIZE);
  }

  get assertionLevel(): AssertionLevel {
    return ASSERTION_LEVELS[this.block.u32(TXN_ASSERTION_LEVEL)] ?? "off";
  }

  get mutations(): readonly Mutation[] {
    return this.decoded.mutations;
  }

  get secondaries(): readonly Uint8Array[] | undefined {
    return this.decoded.secondaries;
  }

  private get decoded(): PrewriteRequest {
    if (this._decoded !== undefined) return this._decoded;
    const { keys, message } = this.block;
    const request = prewriteRequest(kvrpcpb.PrewriteRequest.decode(new StrictReader(message)));
    assert(request.ok, "the kernel packs only valid requests");
    // Records that were read ahead are found by the identity of their key.
    const mutations = request.value.mutations.map((mutation, i) => ({
      ...mutation,
      key: keys[i] as Uint8Array,
    }));
    this._decoded = { ...request.value, mutations };
    return this._decoded;
  }
}
