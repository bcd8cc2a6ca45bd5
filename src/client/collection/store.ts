/** One collection as one client reaches it: its layout, its stored definition, and its own transactions. */
import { equalBytes } from "../../base/index.js";
import type { ClientError } from "../errors.js";
import type { TransactionOptions } from "../options/txn.js";
import { type Backoffer, beforeEnd } from "../region/backoff.js";
import type { TxnClientContext } from "../txn/context.js";
import { changed } from "../txn/isolation/changes.js";
import type { Guard } from "../txn/isolation/guard.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { TxnPairs } from "../txn/single/pairs.js";
import type { Transactions } from "../txn/transactions.js";
import type { OperationOptions } from "../types.js";
import type { Watches } from "../watch/watches.js";
import {
  type Definition,
  decodeDefinition,
  type IndexShape,
  indexIn,
  indexProblem,
  type StoredIndex,
  shapeProblem,
} from "./definition.js";
import { mismatch } from "./errors.js";
import { CollectionLayout } from "./layout.js";

/** The parts of a client that collections use. All work on transactional keys, even after connect(). */
export interface CollectionHost {
  readonly transactions: Transactions;
  readonly pairs: ReturnType<TxnPairs["untraced"]>;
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

/**
 * PERSISTED: a revision divided by this is the identity of its collection, which tells it from earlier and later ones
 * of the same name. Every version of Rutile keeps the revision and only counts it up, whereas 0.8.0 would lose a member
 * of its own.
 */
const REVISIONS = 2 ** 21;
const IDENTITIES = 2 ** 31;

/** Returns the revision of a new collection. `random` is in [0, 1). */
export const firstRevision = (random: number): number => Math.floor(random * IDENTITIES) * REVISIONS + 1;

export const identityOf = ({ revision }: Definition): number => Math.floor(revision / REVISIONS);

/** Runs `work` in a transaction. Snapshot isolation is enough for the writes of a collection; see writer.ts. */
export function transact<T>(
  { transactions }: CollectionHost,
  options: TransactionOptions,
  work: (open: OpenTransaction) => Promise<T>,
  call?: string,
): Promise<T> {
  return transactions.runUntraced(work, { isolation: "snapshot", ...options }, call);
}

/** Who uses a collection: a program, with the indexes that it declares, or the command that restores the definition. */
export type CollectionUser = { readonly declared: readonly IndexShape[] } | "restorer";

export class CollectionStore {
  readonly layout: CollectionLayout;
  readonly context: TxnClientContext;
  /** Whether the last write has met a record that expires. A direct write would then probably read in vain. */
  expectsExpiry = false;
  readonly #identity: number;
  readonly #user: CollectionUser;
  #last: KnownDefinition | undefined;
  #newPuts = 0;

  /** All calls throw once the collection with the definition `opened` is deleted, even if another takes its name. */
  constructor(
    readonly host: CollectionHost,
    name: string,
    opened: Definition,
    user: CollectionUser = { declared: [] },
  ) {
    this.#identity = identityOf(opened);
    this.#user = user;
    this.context = host.transactions.machinery.context;
    this.layout = new CollectionLayout(name, opened, this.context.parts.mode);
  }

  /** The definition that was read last. It saves decoding, and lets a write guess which keys it must read or write. */
  get last(): KnownDefinition | undefined {
    return this.#last;
  }

  get isRestorer(): boolean {
    return this.#user === "restorer";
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
      // Otherwise each write to a deleted collection would try to commit first, and its locks would disturb an undo.
      this.#last = undefined;
      const definition = decodeDefinition(name, bytes);
      if (bytes === undefined || definition === undefined) return mismatch(name, "it has been deleted", REOPEN);
      if (identityOf(definition) !== this.#identity)
        return mismatch(name, "it has been deleted, and another collection has its name", REOPEN);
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
   * Returns whether no record may take a value of a unique index now. An index that is being built cannot tell a
   * duplicate. A new one has promised nothing yet, and its build fails instead. But programs rely on one that returns.
   */
  isRebuilding({ name, rebuild, state, unique }: StoredIndex): boolean {
    if (!unique || state !== "building" || this.#user === "restorer") return false;
    return rebuild === true || this.#user.declared.some((index) => index.name === name && index.unique);
  }

  /** Throws unless a read may use what it has found beside these bytes of the definition. */
  async confirmRead(
    bytes: Uint8Array | undefined,
    {
      open,
      options,
      snapshot,
    }: { open?: object | undefined; snapshot?: object | undefined; options: OperationOptions },
    needed?: IndexShape,
  ): Promise<void> {
    const found = open ? await this.definitionIn(bytes, options, needed) : this.examine(bytes, needed);
    if (!(found instanceof Error)) return;
    if (snapshot === undefined) throw found;
    const what = needed ? `its index ${JSON.stringify(needed.name)} was not ready` : "it did not exist";
    const remedy = "Take the snapshot after collection() has resolved.";
    throw mismatch(this.layout.name, `${what} at the time of the snapshot`, remedy);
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

  /** Awaits the program's schema, which may be asynchronous. Throws Timeout or Aborted if the call ends first. */
  awaitSchema<T>(op: Backoffer, validated: Promise<T>): Promise<T> {
    op.note("waiting for the program's schema or function, which must not use this collection through `txn`");
    return beforeEnd(op, this.context.parts.time, validated);
  }

  /** Returns a call of the program as a message names it. */
  callName(method: string): string {
    return `${method}() of the collection "${this.layout.name}"`;
  }

  /** `method`: the program's call, if that changes records. */
  run<T>(options: TransactionOptions, work: (open: OpenTransaction) => Promise<T>, method?: string): Promise<T> {
    return transact(this.host, options, work, method && this.callName(method));
  }
}
