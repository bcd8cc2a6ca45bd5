/** A page of pairs that is kept undecoded, as the store sent it in `ScanResponse.encoded_pairs`. */
import { kvrpcpb, MalformedWire, WireReader } from "../../format/pb/index.js";
import { ClientError } from "../errors.js";

export interface EncodedPairs {
  /** A ScanResponse with nothing but pairs, none of which has an error. */
  readonly bytes: Uint8Array;
  readonly count: number;
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
}

const malformed = (cause?: unknown): ClientError =>
  new ClientError("RUTILE:Client:Protocol", "a scan returned malformed pairs", { cause });

/** Counts the pairs, and decodes only the first and the last. Throws Protocol. */
export function encodedPairsOf(bytes: Uint8Array): EncodedPairs {
  const reader = new WireReader(bytes);
  let [count, firstEnd, lastAt] = [0, 0, 0];
  try {
    while (reader.more) {
      lastAt = reader.at;
      reader.skip(reader.tag());
      if (++count === 1) firstEnd = reader.at;
    }
  } catch (error) {
    throw error instanceof MalformedWire ? malformed(error) : error;
  }
  const [[first], [last]] = [decodedPairs(bytes.subarray(0, firstEnd)), decodedPairs(bytes.subarray(lastAt))];
  if (first === undefined || last === undefined) throw malformed();
  return { bytes, count, firstKey: first.key, lastKey: last.key };
}

/** Throws Protocol. */
export function decodedPairs(bytes: Uint8Array): readonly kvrpcpb.KvPair[] {
  let pairs: readonly kvrpcpb.KvPair[];
  try {
    ({ pairs } = kvrpcpb.ScanResponse.decode(bytes));
  } catch (error) {
    throw malformed(error);
  }
  if (pairs.some(({ error }) => error !== null)) throw malformed();
  return pairs;
}
