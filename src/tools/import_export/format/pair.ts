/** What all formats carry, and what an encoder and a decoder are. PURE: bytes in, bytes out. */
import { escapeControls, MIB } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";

/** Where a decoder has found something. Both numbers count from 1. */
export interface Place {
  /** In a text file. */
  readonly line?: number | undefined;
  /** In a binary file or a JSON array. */
  readonly item?: number | undefined;
}

export interface DataPair extends Place {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Unix seconds; 0: never. */
  readonly expires: number;
  /** Set by a decoder if the file says whether the pair is transactional or raw. */
  readonly isTxn?: boolean;
  /** Set by a decoder if the file names no kind, and looks like an export of raw pairs by 0.7.0. */
  readonly mayBeRaw?: boolean;
  /** The expiry of a value that the pair must replace. If only the pair has expired, a writer deletes its key. */
  readonly replacedExpires?: number;
}

/** Sums over pairs, in which their order does not matter. */
export interface Totals {
  readonly pairs: number;
  /** Bytes of keys and values. */
  readonly bytes: number;
  /** XOR of their CRC-64, as stored formats have it. Equal changes cancel out, so no check may rely on it alone. */
  readonly checksum: bigint;
  /** Sum of their `pairHash` modulo 2^64, if the plan has asked for it. */
  readonly hash?: bigint | undefined;
}

export interface Encoder {
  /** What a file begins with. */
  readonly head: Uint8Array;
  /**
   * Returns the bytes of some pairs; a file may be cut after any of them and continued there. Throws
   * DataError for a pair that is too large for the format's decoder.
   */
  encode(pairs: readonly DataPair[]): Promise<Uint8Array>;
  /** Returns what a file ends with. */
  end(totals: Totals): Promise<Uint8Array>;
}

/** Yields the pairs of a file in batches. Throws DataError, which names the place. */
export type Decoder = (chunks: AsyncIterable<Uint8Array>) => AsyncGenerator<readonly DataPair[]>;

/** The data are not what they should be; the message says where, why, and what to do. */
export class DataError extends Error {
  override readonly name = "DataError";

  /** The message may quote the file: its control characters are escaped here. */
  constructor(message: string, place: Place = {}) {
    const where = placeText(place);
    super(escapeControls(where === "" ? message : `${where}: ${message}`));
  }
}

/** Returns "line 3", "line 1, item 7", "pair 7", or "" if the place is not known. */
export function placeText({ item, line }: Place): string {
  if (line === undefined) return item === undefined ? "" : `pair ${item}`;
  return item === undefined ? `line ${line}` : `line ${line}, item ${item}`;
}

/** Runs `read`; a DataError gets the place that `place` names at that moment. */
export function atPlace<T>(place: Place, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof DataError ? new DataError(error.message, place) : error;
  }
}

const QUOTED_MAX = 60;

/** Returns the start of a text or key from a file, in quotes and safe for a terminal. */
export function quoted(given: string | Uint8Array): string {
  if (typeof given !== "string") return quoteKey(given, QUOTED_MAX);
  const shown = given.length > QUOTED_MAX ? `${given.slice(0, QUOTED_MAX)}…` : given;
  return escapeControls(JSON.stringify(shown));
}

/** Longest record that is read, bytes. */
export const RECORD_BYTES_MAX = 64 * MIB;
export const TOO_LONG = `the record is longer than the limit of ${RECORD_BYTES_MAX / MIB} MiB`;
/** Most cells or members of a record; as many as a sheet of Excel has columns. */
export const COLUMNS_MAX = 16_384;
/** The latest expiry time that a file carries. Stores keep times up to 2^64. */
export const EXPIRES_MAX = Number.MAX_SAFE_INTEGER;
