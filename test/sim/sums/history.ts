/**
 * What the clients of sums have done and seen, and the versions that the stores have written. Each value of a put and
 * each addend occurs once in a run, so a version shows which call has written it.
 */

export interface Add {
  readonly kind: "add";
  readonly by: bigint;
  readonly min?: bigint;
  readonly max?: bigint;
  readonly ttlSeconds?: number;
  readonly initialTtlSeconds?: number;
}

export type Write = Add | { readonly kind: "put" | "insert"; readonly value: string } | { readonly kind: "delete" };

export interface Read {
  readonly key: string;
  readonly value: string | undefined;
  /** What the transaction had added to the key before. */
  readonly own?: bigint | undefined;
}

/** A single call, or one attempt of a transaction. */
export interface Call {
  readonly id: number;
  readonly calledUs: number;
  /** The newest timestamp of PD when it was called. */
  readonly fromTs: bigint;
  /** "unknown" also while it is open. */
  outcome: "committed" | "aborted" | "unknown";
  /** Undefined while the outcome is unknown. */
  end?: { readonly returnedUs: number; readonly untilTs: bigint };
  /** Undefined for a single call. A pessimistic transaction reads only under locks. */
  txn?: { readonly startTs: bigint; readonly mode: "snapshot" | "serializable" | "pessimistic" };
  commitTs?: bigint | undefined;
  readonly reads: Read[];
  readonly writes: Map<string, Write>;
  /** What an increment has returned. */
  sum?: bigint;
  /** With `sum`, the error was OutOfBounds; without it, NotANumber. */
  refusal?: { readonly key: string; readonly sum?: bigint };
}

export interface Version {
  readonly key: string;
  readonly startTs: bigint;
  readonly commitTs: bigint;
  readonly value: string | undefined;
  /** 0n: never. */
  readonly expiresTs: bigint;
}

/** A missing key counts as 0. Returns undefined if the value is no number. */
export function numberIn(value: string | undefined): bigint | undefined {
  if (value === undefined) return 0n;
  return /^-?\d+$/.test(value) ? BigInt(value) : undefined;
}

export function breaksBound({ max, min }: Add, sum: bigint): boolean {
  return sum < (min ?? sum) || sum > (max ?? sum);
}

/** Returns calls or versions as lines of text. */
export function show(...items: readonly (Call | Version | undefined)[]): string {
  const plain = (_key: string, item: unknown): unknown => {
    if (item instanceof Map) return Object.fromEntries(item);
    return typeof item === "bigint" ? `${item}` : item;
  };
  return items.map((item) => `\n  ${JSON.stringify(item, plain)?.replaceAll('"', "") ?? "none"}`).join("");
}
