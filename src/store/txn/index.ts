export type { ReleasedLock } from "../mvcc/index.js";
export type {
  CommandState,
  ContinueOutcome,
  ProcessContext,
  ProcessOutcome,
  ResponsePolicy,
  TxnCommand,
  WaitOutcome,
  WriteResult,
} from "./command.js";
export { raisedMaxTs } from "./commands/max_ts.js";
export { commandOf } from "./commands/table.js";
export { ConcurrencyManager, type LockGuard } from "./concurrency_manager.js";
export type { AssertionKind, LockInfo, TxnError, TxnErrorOf, WaitForEntry } from "./errors.js";
export * from "./import.js";
export { TxnBlock } from "./kernel/block.js";
export { KernelWriter } from "./kernel/writer.js";
export * from "./latch.js";
export * from "./lock_manager/index.js";
export * from "./requests.js";
