/** Runs a program's write of records: in its transaction, as a direct call, or in a transaction of its own. */
import { rethrowAssertion } from "../../base/index.js";
import type { IsolationName } from "../options/txn.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { LatchedCall } from "../txn/single/writer.js";
import type { OperationOptions } from "../types.js";
import { type Decide, isPending, type Soon } from "./decision.js";
import { expires, mayWriteDirectly, writeDirectly } from "./direct_write.js";
import type { RecordChange } from "./layout.js";
import type { CollectionStore } from "./store.js";
import { CollectionWriter, isWrongGuess } from "./writer.js";

export type WriteMethod = "put" | "insert" | "batchPut" | "update" | "delete" | "batchDelete";

export interface WriteCall<T> {
  readonly method: WriteMethod;
  readonly decide: Decide<T>;
  readonly limits: OperationOptions;
  /** Of its own transaction. */
  readonly isolation: IsolationName;
}

async function loadAndWrite<T>(writer: CollectionWriter, decide: Decide<T>, all: readonly RecordChange[]): Promise<T> {
  await writer.loadFor(all);
  const olds = all.map(({ key }) => writer.get(key));
  const { changes, result } = await decide(all, olds, writer.call.view.newOp());
  if (changes.length > 0) await writer.write(changes);
  return result;
}

/** Writes in the program's transaction. */
export function writeWithin<T>(
  store: CollectionStore,
  open: OpenTransaction,
  { decide, limits }: WriteCall<T>,
  changes: Soon<RecordChange[]>,
): Promise<T> {
  const work = async (writer: CollectionWriter): Promise<T> =>
    loadAndWrite(
      writer,
      decide,
      isPending(changes) ? await store.awaitSchema(writer.call.view.newOp(), changes) : changes,
    );
  return CollectionWriter.run(store, open, limits, work, changes);
}

/** Writes without `txn`. The call holds the latches of its records. */
export async function writeAlone<T>(
  store: CollectionStore,
  { decide: given, isolation, limits, method }: WriteCall<T>,
  changes: readonly RecordChange[],
  latched: LatchedCall,
): Promise<T> {
  store.host.transactions.checkWritable();
  const isPut = method === "put" || method === "batchPut";
  const expectsNew = method === "insert" || (isPut && store.expectsNewRecords);
  const decide: Decide<T> = (all, olds, op) => {
    if (isPut) store.onPut(olds.every((old) => old === undefined));
    if (method !== "insert") store.expectsExpiry = olds.some(expires);
    return given(all, olds, op);
  };
  const transact = (presumes: boolean): Promise<T> => {
    latched.op.check();
    const left = { ...limits, timeoutMs: latched.op.leftMs() };
    const work = (writer: CollectionWriter): Promise<T> => {
      if (presumes) writer.presume(expectsNew);
      return loadAndWrite(writer, decide, changes);
    };
    const run = (open: OpenTransaction) => open.change(() => CollectionWriter.run(store, open, left, work));
    return store.run({ isolation, ...left }, run, method);
  };
  const write = { call: store.callName(method), changes, expectsNew, decide };
  if (mayWriteDirectly(store, write)) {
    const decision = await writeDirectly(store, write, latched);
    return decision ? decision.result : transact(false);
  }
  // A record that expires must read the entries that it gives up, which are usually the ones that it takes.
  if (changes.some(({ next }) => next === undefined || next.expiry !== undefined)) return transact(false);
  return transact(true).catch((error: unknown) => {
    rethrowAssertion(error);
    if (!isWrongGuess(error)) throw error;
    return transact(false);
  });
}
