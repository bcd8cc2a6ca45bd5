/** One collection as one client reaches it: its layout, its stored definition, and its own transactions. */
import { equalBytes } from "../../base/index.js";
import { BYTES } from "../coding.js";
import type { ClientError } from "../errors.js";
import type { TransactionOptions } from "../options/txn.js";
import type { TxnClientContext } from "../txn/context.js";
import { changed } from "../txn/isolation/changes.js";
import type { Guard } from "../txn/isolation/guard.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { TxnPairs } from "../txn/single/pairs.js";
import { innerOf } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { OperationOptions } from "../types.js";
import type { Watches } from "../watch/watches.js";
import {
  type Definition,
  decodeDefinition,
  type IndexShape,
  indexIn,
  indexProblem,
  type RecordShape,
  shapeProblem,
} from "./definition.js";
import { mismatch } from "./errors.js";
import { CollectionLayout } from "./layout.js";

/** The parts of a client that collections use. All work on transactional keys, even after connect(). */
export interface CollectionHost {
  readonly transactions: Transactions;
  readonly pairs: Pick<TxnPairs, "get" | "batchGet" | "count" | "scan" | "inTurn">;
  readonly watches: Watches;
}

const REOPEN = "Call collection() again.";

/** After so many puts in a row have found no record, the next presumes the same. After a mistake, it runs again. */
const NEW_PUTS_MIN = 32;

/** A definition, and the guard that fails a commit unless it is the stored one. */
export interface KnownDefinition {
  readonly definition: Definition;
  readonly guard: Guard;
}

export class CollectionStore {
  readonly layout: CollectionLayout;
  readonly context: TxnClientContext;
  #last: KnownDefinition | undefined;
  #newPuts = 0;

  constructor(
    readonly host: CollectionHost,
    name: string,
    shape: RecordShape,
  ) {
    this.context = host.transactions.machinery.context;
    this.layout = new CollectionLayout(name, shape, this.context.parts.mode);
  }

  /** The definition that was read last. It saves decoding, and lets a write guess which keys it must read or write. */
  get last(): KnownDefinition | undefined {
    return this.#last;
  }

  get expectsNewRecords(): boolean {
    return this.#newPuts >= NEW_PUTS_MIN;
  }

  onPut(isNew: boolean): void {
    this.#newPuts = isNew ? this.#newPuts + 1 : 0;
  }

  /**
   * Returns the definition that a call has read, or an error if the call cannot work with it. A call that reads an
   * index names it as `needed`.
   */
  examine(bytes: Uint8Array | undefined, needed?: IndexShape): Definition | ClientError {
    const { name, shape } = this.layout;
    if (bytes === undefined || this.#last === undefined || !equalBytes(bytes, this.#last.guard.value)) {
      const definition = decodeDefinition(name, bytes);
      if (bytes === undefined || definition === undefined) return mismatch(name, "it has been deleted", REOPEN);
      const problem = shapeProblem(definition, shape);
      if (problem !== undefined) return mismatch(name, problem, REOPEN);
      this.#last = { definition, guard: this.#guardOf(new Uint8Array(bytes)) };
    }
    const { definition } = this.#last;
    return (needed && this.unready(definition, needed)) ?? definition;
  }

  #guardOf(value: Uint8Array): Guard {
    const { definitionKey: key, name } = this.layout;
    const confirm = (found: Uint8Array | undefined): void => {
      if (found === undefined || !equalBytes(found, value)) throw mismatch(name, "it has changed", REOPEN);
    };
    return { key, value, check: () => {}, confirm };
  }

  /** Returns an error unless an index is ready, and has these fields. */
  unready(definition: Definition, needed: IndexShape): ClientError | undefined {
    const index = indexIn(definition, needed.name);
    const state = index?.state === "building" ? "is still being built" : "has been dropped";
    const problem =
      index?.state === "ready" ? indexProblem(index, needed) : `its index ${JSON.stringify(needed.name)} ${state}`;
    if (problem === undefined) return undefined;
    return mismatch(this.layout.name, problem, "Call collection() with the index to build it.");
  }

  /**
   * Like examine(), for a transaction, and throws the error. Its snapshot may be older than the collection or the
   * index. That is a conflict, so that transaction() runs its function again.
   */
  async definitionIn(
    bytes: Uint8Array | undefined,
    options: OperationOptions,
    needed?: IndexShape,
  ): Promise<Definition> {
    const found = this.examine(bytes, needed);
    if (!(found instanceof Error)) return found;
    const { definitionKey, mode } = this.layout;
    const latest = this.examine(await this.host.pairs.get(definitionKey, options), needed);
    throw latest instanceof Error ? latest : changed(definitionKey, undefined, mode);
  }

  /** Runs `work` in a transaction. Snapshot isolation is enough for the writes of a collection; see writer.ts. */
  run<T>(options: TransactionOptions, work: (open: OpenTransaction) => Promise<T>): Promise<T> {
    return this.host.transactions.run(BYTES, (txn) => work(innerOf(txn)), { isolation: "snapshot", ...options });
  }
}
