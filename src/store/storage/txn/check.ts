/**
 * Checks of transactional requests that need neither context nor data: API version and key mode,
 * key size. Texts are TiKV's. Pure. Source: tikv src/storage/mod.rs check_api_version.
 */
import { equalBytes, err, ok, type Result, toHex } from "../../../base/index.js";
import {
  API_VERSION,
  type ApiVersion,
  type KeyMode,
  keyFromRaw,
  keyModeOf,
  rangeModeOf,
} from "../../../format/codec/index.js";
import { apiVersionName } from "../../raw/index.js";
import type { AddingCommit, TxnRequest } from "../../txn/index.js";
import { invalidRequest, type TxnFailure } from "./errors.js";

/** What a request is checked against. */
export interface TxnCheck {
  readonly storage: ApiVersion;
  /** As sent; may be an unknown version. */
  readonly request: number;
  /** TiKV's name of the command: "get", "prewrite". */
  readonly command: string;
}

/**
 * Returns the key mode that a request of this API version may use; a failure: the versions do not
 * match.
 */
function wantedMode({ storage, request, command }: TxnCheck): Result<KeyMode | "any", TxnFailure> {
  if (storage === API_VERSION.V1 && request === API_VERSION.V1) return ok("any");
  if (storage === API_VERSION.V2 && request === API_VERSION.V2) return ok("txn");
  if (storage === API_VERSION.V2 && request === API_VERSION.V1) return ok("tidb");
  const text =
    "Api version in request does not match with TiKV storage, " +
    `cmd: ${command}, storage: ${apiVersionName(storage)}, request: ${apiVersionName(request)}`;
  return err(invalidRequest(text));
}

const MISMATCHED = "Key mode mismatched with the request mode";
const upperHex = (key: Uint8Array): string => toHex(key).toUpperCase();

/**
 * Checks the API version, and in V2 that each key belongs to transactions: to a keyspace ("x"), or
 * for a client of V1 to TiDB ("m", "t"). Keys are encoded; their first byte is the user key's.
 */
export function checkTxnVersion(check: TxnCheck, keys: Iterable<Uint8Array>): TxnFailure | undefined {
  const wanted = wantedMode(check);
  if (!wanted.ok) return wanted.error;
  if (wanted.value === "any") return undefined;
  const { command, storage } = check;
  for (const key of keys) {
    if (keyModeOf(storage, key) === wanted.value) continue;
    return invalidRequest(`${MISMATCHED}, cmd: ${command}, storage: ${apiVersionName(storage)}, key: ${upperHex(key)}`);
  }
  return undefined;
}

/**
 * As `checkTxnVersion`, for a command on `[start, end)` in encoded keys: in V2 neither end is open, and
 * both belong to the same mode, so that no range reaches into data of another kind.
 */
export function checkTxnRange(check: TxnCheck, start: Uint8Array, end: Uint8Array): TxnFailure | undefined {
  const wanted = wantedMode(check);
  if (!wanted.ok) return wanted.error;
  if (wanted.value === "any" || rangeModeOfTxn(start, end) === wanted.value) return undefined;
  const { command, storage } = check;
  const to = end.length === 0 ? "None" : `Some("${upperHex(end)}")`;
  return invalidRequest(
    `${MISMATCHED}, cmd: ${command}, storage: ${apiVersionName(storage)}, ` +
      `range: (Some("${upperHex(start)}"), ${to})`,
  );
}

/**
 * As `rangeModeOf`, but a range may end at the end of a mode's last keyspace: the byte after the
 * mode's prefix, alone.
 */
function rangeModeOfTxn(start: Uint8Array, end: Uint8Array): KeyMode {
  const [first] = start;
  if (first !== undefined && equalBytes(end, keyFromRaw(Uint8Array.of(first + 1)))) {
    return keyModeOf(API_VERSION.V2, start);
  }
  return rangeModeOf(API_VERSION.V2, start, end);
}

/** Returns the text of a refusal, for responses that have no KeyError. */
export function textOfInvalid({ error }: TxnFailure): string {
  return error.type === "txn" && error.error.kind === "invalidRequest" ? error.error.message : "";
}

/** Checks the length of encoded keys. */
export function checkTxnKeySize(keys: Iterable<Uint8Array>, limit: number): TxnFailure | undefined {
  for (const { length } of keys) {
    if (length > limit) {
      return invalidRequest(`max key size exceeded, size: ${length}, limit: ${limit}`);
    }
  }
  return undefined;
}

/**
 * Checks that the primary is short enough to be a key. Every lock of a request repeats it, so a
 * primary of a few megabytes would exhaust the store's memory.
 */
export function checkPrimarySize(request: TxnRequest, limit: number): TxnFailure | undefined {
  if (request.kind === "add")
    return checkTxnKeySize(
      request.commits.map(({ prewrite }) => prewrite.primary),
      limit,
    );
  return "primary" in request ? checkTxnKeySize([request.primary], limit) : undefined;
}

/**
 * Whether a command begins a transaction on its keys, which must then have the request's mode.
 * Commands that end transactions accept keys of any mode, as in TiKV: garbage collection resolves
 * all locks.
 */
export function beginsTxn({ kind }: TxnRequest): boolean {
  return kind === "prewrite" || kind === "add" || kind === "flush" || kind === "acquirePessimisticLock";
}

/** Approximate bytes that a command holds without its keys and values. */
const COMMAND_OVERHEAD_BYTES = 512;

/** Approximate bytes of an Addition. */
const ADDITION_BYTES = 128;

/** As `requestBytes`, for one commit of a round of adds. */
export function addingBytes({ additions, prewrite }: Pick<AddingCommit, "additions" | "prewrite">): number {
  let bytes = requestBytes(prewrite, []);
  for (const { length } of additions.values()) bytes += length * ADDITION_BYTES;
  return bytes;
}

/** Returns approximately how many bytes a command on `keys` holds while it waits or runs. */
export function requestBytes(request: TxnRequest, keys: readonly Uint8Array[]): number {
  let bytes = COMMAND_OVERHEAD_BYTES;
  if (request.kind === "add") return request.commits.reduce((sum, it) => sum + addingBytes(it), bytes);
  if (request.kind === "prewrite" || request.kind === "flush") {
    const each = request.primary.length + 64;
    if (request.kind === "prewrite" && request.block !== undefined) {
      return bytes + request.block.dataBytes + keys.length * each;
    }
    for (const { key, value } of request.mutations) bytes += key.length + value.length + each;
    if (request.kind === "prewrite") {
      for (const key of request.secondaries ?? []) bytes += key.length;
    }
  } else {
    for (const key of keys) bytes += key.length + 64;
  }
  return bytes;
}
