/** Arguments and results that all clients share. */
import type { KeyPart } from "../format/codec/index.js";

/**
 * Bytes that a call returns. They are backed by an ArrayBuffer, as `new Response()` and `new Blob()` require. This way
 * of writing `Uint8Array<ArrayBuffer>` also works before TypeScript 5.7.
 */
export type OwnBytes = ReturnType<Uint8Array["slice"]>;

/** A string is encoded as UTF-8. */
export type Bytes = Uint8Array | string;

/**
 * The types of keys and values that calls accept: a well-formed string, or any view or buffer. A call copies its keys
 * and values when it begins, so later changes by the caller are not sent.
 */
export type BytesLike = string | ArrayBufferView | ArrayBufferLike;

/** A key with several parts, such as `["user", 10]`. Array keys are sorted by their parts. */
export type ArrayKey = readonly KeyPart[];

/** The types of keys that calls accept. */
export type KeyLike = BytesLike | ArrayKey;

export interface OperationOptions {
  /** Aborts the operation. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Time limit for this operation, in ms.
   * @default the client's timeoutMs
   */
  readonly timeoutMs?: number | undefined;
}

export interface KvPair<K = Uint8Array, V = Uint8Array> {
  readonly key: K;
  /** With keyOnly, the value is empty; in the `json` and `values` views, it is undefined instead. */
  readonly value: V;
}

/** The pairs of a scan, for use with `for await`. */
export interface Scan<K = Uint8Array, V = Uint8Array> extends AsyncGenerator<KvPair<K, V>, void> {
  /** Reads all remaining pairs into memory. */
  toArray(): Promise<KvPair<K, V>[]>;
}

/** Options of a read, in which null means that the start or the end is not given. */
export type OrNull<O extends KeyRange<KeyLike>> = Omit<O, "start" | "end"> & {
  readonly [bound in "start" | "end"]?: O[bound] | null;
};

/** The keys in `[start, end)` that begin with `prefix`. With array keys, `start` and `end` must begin with it too. */
export interface KeyRange<B extends KeyLike = Bytes> {
  /** The inclusive start of the range. If omitted or empty, the range starts at the first key. */
  readonly start?: B | undefined;
  /** The exclusive end of the range. If omitted or empty, the range extends through the last key. */
  readonly end?: B | undefined;
  /**
   * Matches keys that begin with this value. If omitted or empty, any key matches. An array matches itself and the
   * arrays that begin with its parts.
   */
  readonly prefix?: B | undefined;
  /**
   * Matches keys in which whatever follows the prefix begins with this value. After an array prefix, it applies to the
   * next part: `{ prefix: ["user"], startsWith: "Ad" }` matches `["user", "Ada"]` and `["user", "Adam", 7]`.
   */
  readonly startsWith?: BytesLike | undefined;
}

export interface ScanOptions<B extends KeyLike = Bytes> extends OperationOptions, KeyRange<B> {
  /**
   * Continues after this key, in the direction of the scan. Pass the last key of the previous page.
   * @default from the beginning
   */
  readonly after?: B | null | undefined;
  /**
   * Maximum number of pairs.
   * @default all
   */
  readonly limit?: number | undefined;
  /**
   * Scans from the last pair of the range to the first; `limit` then counts from the last pair.
   * @default false
   */
  readonly reverse?: boolean | undefined;
  /**
   * Omits the values.
   * @default false
   */
  readonly keyOnly?: boolean | undefined;
  /**
   * Number of pairs to fetch in one request, from 1 to 10,240. If this option is omitted and the database was opened on
   * a directory, the page size grows to 4,096.
   * @default 256
   */
  readonly pageSize?: number | undefined;
}

export interface PutOptions extends OperationOptions {
  /**
   * Number of seconds until the pair expires, above 0. With Infinity, the pair never expires. If omitted, the pair
   * never expires, except that increment and add keep the existing expiry. For raw pairs, the number is rounded up.
   */
  readonly ttlSeconds?: number | undefined;
}

export interface IncrementOptions extends PutOptions {
  /**
   * An alternative to `ttlSeconds`: the number of seconds until the key expires, if this call creates it. An existing
   * key keeps its expiry.
   */
  readonly initialTtlSeconds?: number | undefined;
  /** The least sum that is allowed. A lower one is not written, and throws OutOfBounds. */
  readonly min?: number | bigint | undefined;
  /** The greatest sum that is allowed. */
  readonly max?: number | bigint | undefined;
}

/** The type of a sum, by the type of what was added. */
export type Sum<N extends number | bigint> = N extends bigint ? bigint : number;
