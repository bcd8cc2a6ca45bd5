/** Arguments and results that all clients share. */
import type { KeyPart } from "../format/codec/index.js";

/**
 * Bytes that a call returns. They lie in an ArrayBuffer, as `new Response()` and `new Blob()` demand. This spelling
 * of `Uint8Array<ArrayBuffer>` also works before TypeScript 5.7.
 */
export type OwnBytes = ReturnType<Uint8Array["slice"]>;

/** Text is taken as UTF-8. */
export type Bytes = Uint8Array | string;

/**
 * The types of keys and values that calls accept: well-formed text, or any view or buffer. A call
 * copies them when it begins; later changes by the caller are not sent.
 */
export type BytesLike = string | ArrayBufferView | ArrayBufferLike;

/**
 * A key of several parts, such as `["user", 10]`. Such keys sort by their parts. The clients of open() and
 * connect() take them; RawClient and TxnClient do not.
 */
export type ArrayKey = readonly KeyPart[];

/** The types of keys that calls accept. */
export type KeyLike = BytesLike | ArrayKey;

export interface OperationOptions {
  /** Aborts the operation. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Longest time for this operation, ms.
   * @default the client's timeoutMs
   */
  readonly timeoutMs?: number | undefined;
}

export interface KvPair<K = Uint8Array, V = Uint8Array> {
  readonly key: K;
  /** With keyOnly it is empty, and undefined in the views `json` and `values`. */
  readonly value: V;
}

/** The pairs of a scan, for `for await`. */
export interface Scan<K = Uint8Array, V = Uint8Array> extends AsyncGenerator<KvPair<K, V>, void> {
  /** Reads all pairs that are left, and holds them in memory. */
  toArray(): Promise<KvPair<K, V>[]>;
}

/** Options of a read, in which null stands for a start or an end that is not given. */
export type OrNull<O extends KeyRange<KeyLike>> = Omit<O, "start" | "end"> & {
  readonly [bound in "start" | "end"]?: O[bound] | null;
};

/** Keys of `[start, end)` that begin with `prefix`. */
export interface KeyRange<B extends KeyLike = Bytes> {
  /** Inclusive; missing or empty: from the first key. */
  readonly start?: B | undefined;
  /** Exclusive; missing or empty: to the last key. */
  readonly end?: B | undefined;
  /** Missing or empty: any. An array stands for itself and the arrays that begin with its parts. */
  readonly prefix?: B | undefined;
  /**
   * What follows the prefix begins with this. After an array that is the next part: `{ prefix: ["user"],
   * startsWith: "Ad" }` holds `["user", "Ada"]` and `["user", "Adam", 7]`.
   */
  readonly startsWith?: BytesLike | undefined;
}

export interface ScanOptions<B extends KeyLike = Bytes> extends OperationOptions, KeyRange<B> {
  /**
   * Goes on behind this key, in the direction of the scan: the last key of the page before.
   * @default from the beginning
   */
  readonly after?: B | null | undefined;
  /**
   * Most pairs.
   * @default all
   */
  readonly limit?: number | undefined;
  /**
   * Goes from the last pair of the range to the first; `limit` then counts from the last.
   * @default false
   */
  readonly reverse?: boolean | undefined;
  /**
   * Leaves the values out.
   * @default false
   */
  readonly keyOnly?: boolean | undefined;
  /**
   * Pairs that one request asks for, 1 to 10,240. Without it, the pages of a directory grow to 4,096.
   * @default 256
   */
  readonly pageSize?: number | undefined;
}

export interface PutOptions extends OperationOptions {
  /** Seconds until the pair expires; 0: never. Missing: never, but increment keeps it. Raw pairs round it up. */
  readonly ttlSeconds?: number | undefined;
}

export interface IncrementOptions extends PutOptions {
  /** In place of `ttlSeconds`: seconds until a key that this call creates expires. Others keep their expiry. */
  readonly initialTtlSeconds?: number | undefined;
}
