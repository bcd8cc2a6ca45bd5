/**
 * Encodes the pairs of ScanResponse and BatchGetResponse directly from what storage found: user
 * keys are decoded into their place in the response, without a message object for each pair. Hot
 * path. Source: kvrpcpb.KvPair.
 */

import { varintSize } from "../../base/index.js";
import {
  memcomparableDecodedLength,
  memcomparableDecodeInto,
  memcomparableScan,
  PAIR_TAG,
  PAIR_TAG_KEY,
  PAIR_TAG_VALUE,
} from "../../base/kernel/index.js";
import { keyToRaw } from "../../format/codec/index.js";
import { bytesSize, fromBigInt, kvrpcpb, WireWriter } from "../../format/pb/index.js";
import type { TxnPair } from "../storage/index.js";
import { keyErrorToProto } from "./txn/key_error.js";

/** Returns the length of the user key of an encoded key. Throws KV:Codec:BadPadding. */
function rawLength(encoded: Uint8Array): number {
  const { length } = encoded;
  if (memcomparableScan(encoded, 0, length, 0) !== length) return keyToRaw(encoded).length;
  return memcomparableDecodedLength(encoded, 0, length);
}

/** Returns the encoded message of a pair that has more than a key and a value. */
function encodedPair(pair: TxnPair, needCommitTs: boolean, needExpiry: boolean): Uint8Array {
  if ("error" in pair) return kvrpcpb.KvPair.encode({ error: keyErrorToProto(pair.error) }).finish();
  const message: kvrpcpb.IKvPair = { key: keyToRaw(pair.key), value: pair.value };
  if (needCommitTs) message.commitTs = fromBigInt(pair.commitTs);
  if (needExpiry) message.expiresTs = fromBigInt(pair.expiresTs ?? 0n);
  return kvrpcpb.KvPair.encode(message).finish();
}

/** Returns the encoded `pairs` field, with the commit_ts and the expiry of each pair if asked for. */
export function encodePairs(pairs: readonly TxnPair[], needCommitTs: boolean, needExpiry = false): Uint8Array {
  const isPlain = (pair: TxnPair): pair is Exclude<TxnPair, { error: unknown }> =>
    !(needCommitTs || "error" in pair || (needExpiry && pair.expiresTs !== undefined));
  const sizes: number[] = [];
  const encoded = new Map<number, Uint8Array>();
  let total = 0;
  for (let i = 0; i < pairs.length; i++) {
    const pair = pairs[i] as TxnPair;
    let size: number;
    if (!isPlain(pair)) {
      const message = encodedPair(pair, needCommitTs, needExpiry);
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
    if (!isPlain(pair)) writer.copy(encoded.get(i) as Uint8Array, 0, size);
    else writePair(writer, pair.key, pair.value, size);
  }
  return writer.finish();
}

/** Tag of `encoded_pairs` in ScanResponse. */
const ENCODED_PAIRS_TAG = (1003 << 3) | 2;

/** Returns the tag and the length that make the parts of a `pairs` field into the field `encoded_pairs`. */
export function encodedPairsHead(parts: readonly Uint8Array[]): Uint8Array {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const writer = new WireWriter(new Uint8Array(varintSize(ENCODED_PAIRS_TAG) + varintSize(length)));
  writer.varint(ENCODED_PAIRS_TAG);
  writer.varint(length);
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
