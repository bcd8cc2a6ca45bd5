/**
 * What docs/guide/transactions.md promises for the calls of one transaction on one key, while another commits
 * to that key. It knows values, and nothing of timestamps, requests or read sets.
 */
export const BASIC_CALLS = ["get", "scan", "getForUpdate", "lock", "put", "delete", "insert", "expire"] as const;
export const CALLS = [...BASIC_CALLS, "increment", "count", "deleteRange"] as const;
export type CallName = (typeof CALLS)[number];
export type Value = string | undefined;

export interface Mode {
  readonly isolation: "snapshot" | "serializable" | "readCommitted";
  readonly pessimistic: boolean;
}

export const DONE = "done";
export const CONFLICT = "WriteConflictError";
export const EXISTS = "KeyExistsError";

export class SequenceModel {
  /** What a new reader finds. */
  newest: Value;
  /** Whether the transaction has written or locked the key. */
  isClaimed = false;
  private own: { readonly value: Value } | undefined;
  private hasAskedForLock = false;
  private mustBeAbsent = false;
  private hasReadSnapshot = false;
  /** Whether the value that the program has seen last comes from the snapshot. */
  private believesSnapshot = false;
  /** Whether a call has only touched the key in a way that may count as a read. */
  private mayHaveRead = false;

  constructor(
    private readonly mode: Mode,
    private readonly snapshot: Value,
  ) {
    this.newest = snapshot;
  }

  /** Whether a writer that began before the commit must lose to it. An insert that was deleted again is no write. */
  get excludesRivals(): boolean {
    const isUndone = this.mustBeAbsent && this.own?.value === undefined;
    return this.hasAskedForLock || (this.isClaimed && !isUndone);
  }

  /** Others never write a value twice. */
  private get hasChanged(): boolean {
    return this.newest !== this.snapshot;
  }

  /** Returns the result of a call, or the name of its error. */
  call(name: CallName, value: string): Value | boolean {
    switch (name) {
      case "get":
      case "scan":
        this.mayHaveRead ||= name === "scan";
        return this.read();
      case "getForUpdate": {
        const found = this.lock();
        this.believesSnapshot = false;
        return found;
      }
      case "lock":
        this.lock();
        return DONE;
      case "put":
        return this.write(value);
      case "delete":
        return this.write(undefined);
      case "insert":
        return this.insert(value);
      case "increment": {
        const sum = String(Number(this.lock() ?? 0) + 1);
        return this.write(sum) === DONE ? sum : CONFLICT;
      }
      case "count":
        return this.call("scan", value) === undefined ? "0" : "1";
      case "deleteRange":
        return this.call("scan", value) === undefined ? DONE : this.write(undefined);
      case "expire": {
        const found = this.lock();
        if (this.wouldLoseUpdate) return CONFLICT;
        if (found !== undefined) this.write(found);
        return found !== undefined;
      }
    }
  }

  /** Returns the ways in which the commit may end. `writesElsewhere`: it has another key too. */
  endings(writesElsewhere: boolean): string[] {
    const { isolation, pessimistic } = this.mode;
    const exists = this.mustBeAbsent && (this.newest ?? this.snapshot) !== undefined ? [EXISTS] : [];
    if (!this.hasChanged) return exists.length > 0 ? exists : [DONE];
    if (!pessimistic && this.isClaimed) return [CONFLICT, ...exists];
    if (isolation !== "serializable" || !(this.isClaimed || writesElsewhere)) return [DONE];
    if (this.hasReadSnapshot) return [CONFLICT];
    return this.mayHaveRead ? [DONE, CONFLICT] : [DONE];
  }

  commit(): void {
    if (this.own !== undefined) this.newest = this.own.value;
  }

  private read(): Value {
    if (this.own !== undefined) return this.own.value;
    if (this.mode.isolation === "readCommitted") return this.newest;
    this.hasReadSnapshot = true;
    this.believesSnapshot = true;
    return this.snapshot;
  }

  private lock(): Value {
    this.isClaimed = true;
    this.hasAskedForLock = true;
    return this.mode.pessimistic && this.own === undefined ? this.newest : this.read();
  }

  private get wouldLoseUpdate(): boolean {
    return this.mode.pessimistic && !this.own && this.believesSnapshot && this.hasChanged;
  }

  private write(value: Value): string {
    this.isClaimed = true;
    if (this.wouldLoseUpdate) return CONFLICT;
    this.own = { value };
    return DONE;
  }

  private insert(value: string): string {
    const isSerializable = this.mode.isolation === "serializable";
    this.mayHaveRead = true;
    if (this.own !== undefined) return this.own.value === undefined ? this.write(value) : EXISTS;
    // A serializable insert counts as a read of the snapshot.
    if (isSerializable) this.read();
    if (!this.mode.pessimistic) this.mustBeAbsent = true;
    else if (this.newest !== undefined) {
      // Without a lock, no commit would notice that the answer contradicts the snapshot.
      return isSerializable && !this.isClaimed && this.snapshot === undefined ? CONFLICT : EXISTS;
    }
    return this.write(value);
  }
}
