/**
 * What a client throws. The code says what happened and is stable; the message is for people and
 * ends with the remedy; `attempts` lists what was tried before the client gave up.
 */
import { isUtf8 } from "node:buffer";
import { EMPTY_BYTES, ERROR_CODES, type ErrorCode, TikvError, withoutClusterSecrets } from "../base/index.js";
import { decodeArrayKey, isAmongArrays, type KeyPart, quoteKey } from "../format/codec/index.js";

/** The name of the process warnings of this package. */
export const WARNING_NAME = "RutileWarning";

/** The error for a failed client operation. */
export class ClientError extends TikvError {
  override readonly name: string = "ClientError";
  /** The reasons for the retries that preceded this error, oldest first. At most a few are kept. */
  readonly attempts: readonly string[];
  /** The message without its remedy, for embedding in another error that adds its own remedy. */
  readonly withoutRemedy: string;

  constructor(
    code: ErrorCode,
    message: string,
    options: {
      readonly cause?: unknown;
      readonly attempts?: readonly string[];
      /** Replaces the code's general remedy; "": the message already says what to do. */
      readonly remedy?: string;
    } = {},
  ) {
    const attempts = options.attempts ?? [];
    const tried = attempts.length === 0 ? "" : ` (tried: ${attempts.join("; ")})`;
    const remedy = options.remedy ?? ERROR_CODES[code].remedy;
    super(code, `${message}${tried}. ${remedy}`.trimEnd(), { cause: options.cause });
    this.attempts = attempts;
    this.withoutRemedy = withoutClusterSecrets(`${message}${tried}`);
  }

  /** Returns the message and the fields for JSON.stringify. Bigints, such as timestamps, become decimal strings. */
  toJSON(): Record<string, unknown> {
    const withoutBigints = (_: string, value: unknown): unknown => (typeof value === "bigint" ? `${value}` : value);
    const fields = { ...Object.fromEntries(Object.entries(this)), message: this.message };
    return JSON.parse(JSON.stringify(fields, withoutBigints));
  }
}

/** A key in the form in which programs write it. */
export type UserKey = KeyPart[] | string | Uint8Array;

/**
 * Returns the array, or else the string, that names the same key as these bytes. If there is neither, returns the
 * bytes.
 */
export function userKeyOf(key: Uint8Array): UserKey {
  return decodeArrayKey(key) ?? (isUtf8(key) && !isAmongArrays(key) ? Buffer.from(key).toString() : key);
}

/** Ends the message of an error with another remedy. */
export function replaceRemedy(error: ClientError, remedy: string): void {
  const text = `${error.withoutRemedy}. ${remedy}`;
  const { message, stack = "" } = error;
  error.message = text;
  error.stack = stack.replace(message, () => text);
}

/** The errors that withCaller() has extended, each with its original stack. */
const FIRST_STACKS = new WeakMap<ClientError, string>();

/**
 * Appends the awaiting callers to the stack of an error, once. An error is created far below its call, or in work that
 * several calls share. Capturing the stack when the call begins would slow down the calls that succeed.
 */
export function withCaller(error: unknown): unknown {
  if (!(error instanceof ClientError) || FIRST_STACKS.has(error)) return error;
  // The calls that are refused together share their error, because memory is short.
  if (error.code === "RUTILE:Client:TooManyPending") return error;
  const here = { stack: "" };
  Error.captureStackTrace(here, withCaller);
  const first = String(error.stack);
  const callers = String(here.stack).split("\n").slice(1);
  const below = first.split("\n").filter((line) => !callers.includes(line));
  FIRST_STACKS.set(error, first);
  error.stack = [...below, ...callers].join("\n");
  return error;
}

/**
 * Throws the error of a single call, with the caller's stack. Further calls that fail with the same error get copies of
 * it.
 */
export function throwToCaller(error: unknown): never {
  if (!(error instanceof ClientError && FIRST_STACKS.has(error))) throw withCaller(error);
  const copy = new Error(error.message, { cause: error.cause });
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error));
  throw withCaller(Object.assign(copy, error, { stack: FIRST_STACKS.get(error) }));
}

/** Returns an error for an argument that cannot be sent. */
export function invalidArgument(message: string): ClientError {
  return new ClientError("RUTILE:Client:InvalidArgument", message, { remedy: "" });
}

export function readOnlyError(): ClientError {
  return new ClientError("RUTILE:Client:ReadOnly", "this client was opened with readOnly, so it cannot write or lock");
}

/**
 * Texts by which stores refuse requests, with their codes. Source: tikv storage/errors.rs.
 */
const STORE_TEXTS: readonly (readonly [RegExp, ErrorCode])[] = [
  [/max key size exceeded/i, "KV:Storage:KeyTooLarge"],
  [/ttl is not enabled|ttl not enabled/i, "KV:Storage:TtlNotEnabled"],
  [/api version in request does not match/i, "KV:Storage:ApiVersionNotMatched"],
  [/invalid (key mode|key range mode)|key mode mismatched/i, "KV:Storage:ApiVersionNotMatched"],
  [/invalid cf|cf .* not found/i, "KV:Storage:InvalidCf"],
  [/undetermined write result/i, "RUTILE:Client:Undetermined"],
];

/**
 * A store reports only the size of a key that is too large. Returns its error with the longest of the user's `keys`
 * added.
 */
export function withLongKey(error: unknown, keys: () => readonly Uint8Array[]): unknown {
  if (!(error instanceof ClientError) || error.code !== "KV:Storage:KeyTooLarge") return error;
  const longest = keys().reduce((a, b) => (b.length > a.length ? b : a), EMPTY_BYTES);
  if (longest.length === 0 || error.message.startsWith("key ")) return error;
  return new ClientError(error.code, `key ${quoteKey(longest)}: ${error.withoutRemedy}`);
}

const RAW_REFUSED = "RUTILE:Client:RawRefused";

/** Returns whether a store has refused a raw call to protect transactional data. */
export function isRawRefused(error: unknown): boolean {
  return error instanceof ClientError && error.code === RAW_REFUSED;
}

/** Returns whether `text` is a refusal by the access rules. It quotes keys, so it may match any other pattern. */
export function isDenial(text: string): boolean {
  return text.startsWith("permission denied");
}

/** Returns the error for a store's refusal `text` of `command`. */
export function refusal(command: string, text: string): ClientError {
  if (isDenial(text)) return new ClientError("RUTILE:Client:Refused", `${command}: ${text}`);
  if (text.includes("raw call refused beside transactional data")) {
    return new ClientError(RAW_REFUSED, `${command}: ${text}`, { remedy: "" });
  }
  const code = STORE_TEXTS.find(([pattern]) => pattern.test(text))?.[1] ?? "RUTILE:Client:Refused";
  return new ClientError(code, `${command}: ${text}`);
}

export function closedError(): ClientError {
  return new ClientError("RUTILE:Client:Closed", "the client was closed");
}

/** An error about a key. */
export class KeyedError extends ClientError {
  readonly key: Uint8Array;
  /** The same key as an array or a string, if it represents one. */
  readonly userKey: UserKey;

  constructor(code: ErrorCode, key: Uint8Array, message: string) {
    super(code, `key ${quoteKey(key)}: ${message}`);
    this.key = key;
    this.userKey = userKeyOf(key);
  }
}
