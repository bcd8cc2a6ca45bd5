/**
 * Encodes the pairs of ScanResponse and BatchGetResponse directly from what storage found: user
 * keys are decoded into their place in the response, without a message object for each pair. Hot
 * path. Source: kvrpcpb.KvPair.
 */
import { keyToRaw } from "../codec/index.js";
import {
  type Kernels,
  memcomparableDecodedLength,
  memcomparableDecodeInto,
  memcomparableScan,
  PAIR_TAG,
  PAIR_TAG_KEY,
  PAIR_TAG_VALUE,
  pairsEncode,
} from "../kernel/index.js";
import type { RowsEncoder } from "../mvcc/index.js";
import { bytesSize, fromBigInt, kvrpcpb, varintSize, WireWriter } from "../pb/index.js";
import type { TxnPair } from "../storage/index.js";
import { keyErrorToProto } from "./txn/key_error.js";

/** Encodes the first rows of a scan where they lie in linear memory, by the kernel. */
export class EncodedRows implements RowsEncoder {
  /** Parts of the field `pairs`. */
  parts: Uint8Array[] = [];

  encode(kernels: Kernels, rows: number, count: number): boolean {
    const view = pairsEncode(kernels, rows, count);
    if (view !== undefined) this.parts.push(Buffer.from(view));
    return view !== undefined;
  }

  clear(): void {
    this.parts = [];
  }
}

/** Returns the length of the user key of an encoded key. Throws KV:Codec:BadPadding. */
function rawLength(encoded: Uint8Array): number {
  const { length } = encoded;
  if (memcomparableScan(encoded, 0, length, 0) !== length) return keyToRaw(encoded).length;
  return memcomparableDecodedLength(encoded, 0, length);
}

/** Returns the encoded message of a pair that has an error or a commit_ts. */
function encodedPair(pair: TxnPair): Uint8Array {
  const message =
    "error" in pair
      ? { error: keyErrorToProto(pair.error) }
      : { key: keyToRaw(pair.key), value: pair.value, commitTs: fromBigInt(pair.commitTs) };
  return kvrpcpb.KvPair.encode(message).finish();
}

/** Returns the encoded `pairs` field, with the commit_ts of each pair if `needCommitTs`. */
export function encodePairs(pairs: readonly TxnPair[], needCommitTs: boolean): Uint8Array {
  const sizes: number[] = [];
  const encoded = new Map<number, Uint8Array>();
  let total = 0;
  for (let i = 0; i < pairs.length; i++) {
    const pair = pairs[i] as TxnPair;
    let size: number;
    if (needCommitTs || "error" in pair) {
      const message = encodedPair(pair);
      encoded.set(i, message);
      size = message.length;
    } else size = bytesSize(rawLength(pair.key)) + bytesSize(pair.value.length);
    sizes.push(size);
    total += 1 + varintSize(size) + size;
  }
  const writer = new WireWriter(new Uint8Array(total));
  for (let i = 0; i < pairs.length; i++) {
    const pair = pairs[i] as TxnPair;
    const size = sizes[i] as number;
    writer.open(PAIR_TAG, size);
    if (needCommitTs || "error" in pair) writer.copy(encoded.get(i) as Uint8Array, 0, size);
    else writePair(writer, pair.key, pair.value, size);
  }
  return writer.finish();
}

function writePair(writer: WireWriter, key: Uint8Array, value: Uint8Array, size: number): void {
  const valueSize = bytesSize(value.length);
  if (size > valueSize) {
    writer.open(PAIR_TAG_KEY, rawLength(key));
    writer.at = memcomparableDecodeInto(writer.bytes, writer.at, key, 0, key.length, 0);
  }
  writer.bytesField(PAIR_TAG_VALUE, value);
}
