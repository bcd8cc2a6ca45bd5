/** Transactional storage that records what it is asked and answers what the test says. */

import { err, ok } from "../../../src/base/index.js";
import type {
  ExecDetails,
  LockWait,
  Reply,
  TxnContext,
  TxnReply,
  TxnStatusReport,
  TxnStorage,
  TxnStorageError,
} from "../../../src/store/storage/index.js";
import { invalidRequest } from "../../../src/store/storage/txn/errors.js";
import type { DeadlockRequest } from "../../../src/store/txn/index.js";
import { testScheduler } from "../time/scheduler.js";

/** One call: the method, or the kind of command for `run`, and its arguments after the context. */
export interface FakeCall {
  readonly method: string;
  readonly context: TxnContext;
  readonly args: readonly unknown[];
}

/** Returns a storage whose answers are `answer(call)`; `err(…)` is for failures. */
export class FakeTxnStorage implements TxnStorage {
  readonly crc64Pairs = (): bigint => 0n;
  readonly fileBytes = async () => 0;
  readonly jobs = testScheduler();
  readonly maxTs = { pdClockMs: 0, tryRaise: () => true };
  readonly readers = { oldest: () => undefined, watchedMs: 0 };
  readonly calls: FakeCall[] = [];
  readonly waits: LockWait[] = [];
  /** What every call costs, by the details that it fills in. */
  cost: (details: ExecDetails) => void = () => {};
  /** The next answer, whatever is asked. */
  reply: TxnReply<never> | Reply<never> = ok(undefined as never);

  /** Answers `value` from here on. */
  answer(value: unknown): void {
    this.reply = ok(value as never);
  }

  /** Fails with `error` from here on. */
  fail(error: TxnStorageError): void {
    this.reply = err(error);
  }

  /** The last call. */
  get last(): FakeCall {
    const call = this.calls.at(-1);
    if (call === undefined) throw new Error("nothing was asked");
    return call;
  }

  /** What was broadcast of transactions. */
  readonly news: TxnStatusReport[] = [];

  noteTxnStatus(news: readonly TxnStatusReport[]): void {
    this.news.push(...news);
  }

  readonly across: TxnStorage["across"] = (context) => context;
  readonly checkOf: TxnStorage["checkOf"] = (_, reads) => ({ reads, at: () => undefined });
  readonly countAdds: TxnStorage["countAdds"] = () => undefined;
  readonly checkPage: TxnStorage["checkPage"] = () => invalidRequest("not faked");
  readonly adds: TxnStorage["adds"] = { commit: async () => invalidRequest("not faked") };
  readonly commitDelay: TxnStorage["commitDelay"] = { run: (commit) => commit() };
  readonly commitWaits: TxnStorage["commitWaits"] = { around: (run) => run() };

  readonly get = this.read("get");
  readonly batchGet = this.read("batchGet");
  readonly bufferBatchGet = this.later("bufferBatchGet");
  readonly scan = this.later("scan");
  readonly readRanges = this.later("readRanges");
  readonly scanLock = this.later("scanLock");
  readonly mvccByKey = this.later("mvccByKey");
  readonly mvccByStartTs = this.later("mvccByStartTs");
  readonly prepareFlashback = this.later("prepareFlashback");
  readonly flashback = this.later("flashback");
  readonly deleteRange = this.later("deleteRange");
  readonly run: TxnStorage["run"] = (context, request, details) => {
    const { kind, ...fields } = request;
    // The same request once more, as the kernels read it.
    Reflect.deleteProperty(fields, "block");
    return this.later(kind)(context, fields, details) as never;
  };

  /** Each get goes on alone, and each command of a group is recorded by itself. */
  readonly getMany = (): boolean => false;
  readonly scheduler: TxnStorage["scheduler"] = {
    runGroup: (context, commands) => {
      for (const { answer, details, fail, request } of commands) {
        this.run(context, request, details).then(answer, fail);
      }
    },
  };

  /** What other stores' detectors asked of this one. */
  readonly detected: DeadlockRequest[] = [];
  /** What they are answered. */
  verdict: ReturnType<TxnStorage["detect"]> = err("notLeader");

  detect(request: DeadlockRequest): ReturnType<TxnStorage["detect"]> {
    this.detected.push(request);
    return this.verdict;
  }

  safeTs(startKey: Uint8Array, endKey: Uint8Array): bigint {
    return BigInt(startKey.length + endKey.length);
  }

  lockWaits(): readonly LockWait[] {
    return this.waits;
  }

  private read(method: string) {
    return (context: TxnContext, ...given: unknown[]): never => {
      const details = given.at(-1) as Partial<ExecDetails> | undefined;
      const args = details?.statistics === undefined ? given : given.slice(0, -1);
      if (details?.statistics !== undefined) this.cost(details as ExecDetails);
      this.calls.push({ method, context, args });
      return this.reply as never;
    };
  }

  private later(method: string) {
    const read = this.read(method);
    return async (context: TxnContext, ...given: unknown[]): Promise<never> => read(context, ...given);
  }
}
