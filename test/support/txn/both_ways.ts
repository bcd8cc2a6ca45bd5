/** Runs the message of a prewrite or commit by the rules or by the kernels, on a snapshot of an engine. */
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { type Kernels, loadKernels, TXN_CONTEXT } from "../../../src/base/kernel/index.js";
import { Miss, type Snapshot, WriteBatchBuilder } from "../../../src/engine/index.js";
import { kvrpcpb, StrictReader } from "../../../src/format/pb/index.js";
import { type MemoryLocks, type Modify, Statistics } from "../../../src/store/mvcc/index.js";
import { PackedPrewrite, packedCommit } from "../../../src/store/server/txn/packed.js";
import { commitRequest, prewriteRequest } from "../../../src/store/server/txn/requests.js";
import { BoundedSnapshot } from "../../../src/store/storage/region/kv_engine.js";
import { addModifies } from "../../../src/store/storage/region/modifies.js";
import { Prefetch } from "../../../src/store/storage/txn/prefetch.js";
import { TxnSnapshot } from "../../../src/store/storage/txn/snapshot.js";
import {
  ConcurrencyManager,
  commandOf,
  KernelWriter,
  type ProcessContext,
  TxnBlock,
} from "../../../src/store/txn/index.js";

export interface Message {
  readonly bytes: Uint8Array;
  readonly isCommit: boolean;
}

/** What a leader knows beside its data. */
export interface LeaderState {
  readonly maxTs?: bigint;
  readonly maxTsSynced?: boolean;
  readonly gcSafePoint?: bigint;
  readonly committedTs?: bigint | undefined;
  readonly memoryLocks?: MemoryLocks | undefined;
}

export function contextOn(snapshot: Snapshot, state: LeaderState = {}): ProcessContext {
  const peer = { region: { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } } as never;
  return {
    snapshot: new TxnSnapshot(new BoundedSnapshot(peer, snapshot, state.gcSafePoint ?? 0n), true, state.memoryLocks),
    concurrencyManager: new ConcurrencyManager(state.maxTs ?? 0n),
    statistics: new Statistics(),
    maxTsSynced: state.maxTsSynced ?? true,
    committedTs: () => state.committedTs,
  };
}

export function batchOf(modifies: readonly Modify[]): Uint8Array {
  const batch = new WriteBatchBuilder();
  addModifies(batch, modifies);
  return batch.bytes();
}

/** Throws for an invalid message. */
export function decoded({ bytes, isCommit }: Message) {
  if (isCommit) return commitRequest(kvrpcpb.CommitRequest.decode(new StrictReader(bytes)));
  const request = prewriteRequest(kvrpcpb.PrewriteRequest.decode(new StrictReader(bytes)));
  if (!request.ok) throw new Error(request.error.message);
  return request.value;
}

/** Returns undefined if the kernel declines the message, or its context is damaged. */
export function packed(kernels: Kernels, { bytes, isCommit }: Message) {
  const block = TxnBlock.pack(kernels, bytes, isCommit);
  if (block === undefined) return undefined;
  try {
    const context = kvrpcpb.Context.decode(new StrictReader(block.bytesOf(TXN_CONTEXT)));
    return isCommit ? packedCommit(block) : new PackedPrewrite(block, context);
  } catch {
    return undefined;
  }
}

const KERNELS = loadKernels();

/** Reads ahead as the scheduler does. Throws if the rules refuse the request. */
export function byRules(message: Message, context: ProcessContext) {
  const request = decoded(message);
  const command = commandOf(request.kind);
  const task = { command, request, keys: command.latchKeys({ request }) };
  // A shared one would remember whether its probes have paid in other tests.
  new Prefetch(KERNELS).read(context.snapshot as TxnSnapshot, [{ task } as never]);
  const result = command.processWrite({ request }, context);
  if (!result.ok) throw new Error(`the rules answer ${result.error.kind}`);
  return result.value;
}

export function attemptKernels(kernels: Kernels, message: Message, context: ProcessContext) {
  const request = packed(kernels, message);
  const writer = new KernelWriter(kernels);
  try {
    return request?.block && writer.run(request, request.block, context);
  } finally {
    writer.close();
  }
}

/** As `attemptKernels`, on a snapshot that has everything in memory. */
export function byKernels(...given: Parameters<typeof attemptKernels>) {
  const outcome = attemptKernels(...given);
  if (outcome instanceof Miss) throw new Error("the snapshot is cold");
  return outcome;
}
