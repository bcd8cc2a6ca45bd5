/** What a transaction's isolation level means for it: at which timestamp it reads, and what its commit checks. */

import { assert } from "../../../base/index.js";
import type { IsolationName } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "../lock/resolver.js";
import { type KnownValues, SnapshotReader } from "../snapshot_reader.js";
import type { Guard } from "./guard.js";
import { ReadSet } from "./read_set.js";
import { SerialCheck } from "./serial_check.js";

export interface IsolationTerms {
  readonly level: IsolationName;
  readonly isPessimistic: boolean;
  readonly startTs: bigint;
  readonly guard: Guard | undefined;
  /** Values that were prefetched at `startTs`. */
  readonly known: KnownValues | undefined;
}

export class Isolation {
  readonly isSerializable: boolean;
  readonly snapshot: SnapshotReader;
  /** Undefined if the prewrite's conflict check is all that the level requires. */
  readonly reads: ReadSet | undefined;
  /** The same, at every level: an add to a key that was read must conflict. */
  readonly seen: ReadSet;
  readonly #level: IsolationName;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  #guard: Guard | undefined;
  /** The keys of checkAtCommit(), unless the transaction is serializable and checks all its reads. */
  #checked: ReadSet | undefined;

  constructor(terms: IsolationTerms, context: TxnClientContext, resolver: LockResolver) {
    const { guard, isPessimistic, known, level, startTs } = terms;
    this.#level = level;
    this.#context = context;
    this.#resolver = resolver;
    this.#guard = guard;
    this.isSerializable = level === "serializable";
    this.reads = this.isSerializable || (isPessimistic && level === "snapshot") ? new ReadSet() : undefined;
    this.seen = this.reads ?? new ReadSet();
    this.snapshot = this.readerAt(startTs, known);
  }

  /** Returns the snapshot of a read that begins now. */
  async reader(op: Backoffer): Promise<SnapshotReader> {
    return this.#level === "readCommitted" ? this.readerAt(await this.#context.timestamp(op)) : this.snapshot;
  }

  readerAt(ts: bigint, known?: KnownValues): SnapshotReader {
    const onExpiry = this.isSerializable ? this.seen.onExpiry : undefined;
    return new SnapshotReader(ts, this.#context, this.#resolver, { onExpiry, known });
  }

  /** Makes the commit fail if a key has changed since the snapshot, at every level. It takes no lock. */
  checkAtCommit(key: Uint8Array): void {
    if (!this.isSerializable) this.#checked ??= new ReadSet();
    (this.#checked ?? this.seen).add(key);
  }

  /** Makes the commit fail unless a key has a certain value then. The transaction need not have read the key. */
  guardBy(guard: Guard): void {
    assert(this.#guard === undefined, "a transaction has one guard");
    this.#guard = guard;
  }

  /** Throws if the client already knows that the guard fails. */
  checkGuard(): void {
    this.#guard?.check();
  }

  /** Returns the commit's check, if any. `locked` returns the keys that need none, because their locks cover them. */
  serialCheck(locked: () => readonly Uint8Array[]): SerialCheck | undefined {
    const reads = this.isSerializable ? this.seen : (this.#checked ?? (this.#guard && new ReadSet()));
    if (reads === undefined) return undefined;
    return new SerialCheck(reads.without(locked()), this.snapshot.ts, this.#context, this.#resolver, this.#guard);
  }
}
