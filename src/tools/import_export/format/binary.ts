/**
 * The binary format: a head, then blocks of compressed pairs, each with its own checksum, then a block
 * with the totals. docs/reference/formats.md describes it byte by byte. PERSISTED: a change needs a new number.
 */

import { promisify } from "node:util";
import { constants, crc32, inflateRaw, type ZstdOptions, zstdCompress, zstdDecompress } from "node:zlib";
import { concatBytes, GIB, KIB, MIB, rethrowAssertion, utf8 } from "../../../base/index.js";
import { type ExportBlock, EXPORT_PAIR_HEAD_BYTES as PAIR_HEAD_BYTES } from "../../../base/kernel/index.js";
import { ExactReader } from "../../../engine/external_storage/index.js";
import {
  DataError,
  type DataPair,
  type Decoder,
  type Encoder,
  EXPIRES_MAX,
  RECORD_BYTES_MAX,
  type Totals,
} from "./pair.js";

const MAGIC = utf8("RUTILE\n");
const FORMAT_NUMBER = 2;
const HEAD = concatBytes(MAGIC, Uint8Array.of(FORMAT_NUMBER));
/** Stored length, length when unpacked, pairs, checksum: u32 each, little-endian. */
const BLOCK_HEAD_BYTES = 16;
const CHECKED_HEAD_BYTES = 12;
const TOTALS_BYTES = 24;
/** Follows the pairs of a block if they are transactional. Version 0.1.0 does not look there. */
const TXN_MARK = 1;
/** A larger block is stored without compression: so a small file cannot claim much memory. */
const PACKED_BYTES_MAX = 2 * RECORD_BYTES_MAX;
/** The largest write that a store can be set to take, and room for the small pairs before it. */
const BLOCK_BYTES_MAX = GIB + 2 * MIB;
/** Each chunk of zlib's output waits for a turn of the event loop. */
const chunkSizeFor = (bytes: number): number => Math.min(bytes + KIB, 4 * MIB);
/** Pairs of a block that are handed on together: a block can claim millions. */
const BATCH_PAIRS = 4096;

const PACKING = { [constants.ZSTD_c_compressionLevel]: 1 };
/** A frame names the memory that its decoder must reserve. RFC 8878 recommends this limit, 8 MiB. */
const UNPACKING = { [constants.ZSTD_d_windowLogMax]: 23 };

const compress = promisify<Uint8Array, ZstdOptions, Buffer>(zstdCompress);
const decompress = promisify<Uint8Array, ZstdOptions, Buffer>(zstdDecompress);
const inflate = promisify(inflateRaw);

/** Returns the content of a block. Rejects as soon as it exceeds `length`. */
type Unpack = (stored: Buffer, length: number) => Promise<Buffer>;

const limitsFor = (length: number) => ({ maxOutputLength: Math.max(length, 1), chunkSize: chunkSizeFor(length) });

/** By the format's number. The formats differ in nothing else. */
const UNPACKS: ReadonlyMap<number | undefined, Unpack> = new Map<number, Unpack>([
  [1, (stored, length) => inflate(stored, limitsFor(length))],
  [
    FORMAT_NUMBER,
    async (stored, length) =>
      stored.length === length ? stored : decompress(stored, { ...limitsFor(length), params: UNPACKING }),
  ],
]);

/** Returns a shorter Zstandard frame, or else `content` itself. So a reader can tell them apart by their length. */
async function packed(content: Uint8Array): Promise<Uint8Array> {
  if (content.length > PACKED_BYTES_MAX) return content;
  const frame = await compress(content, { params: PACKING, chunkSize: chunkSizeFor(content.length) });
  return frame.length < content.length ? frame : content;
}

async function blockOf(content: Uint8Array, pairs: number): Promise<Uint8Array> {
  const stored = await packed(content);
  const head = Buffer.alloc(BLOCK_HEAD_BYTES);
  head.writeUInt32LE(stored.length, 0);
  head.writeUInt32LE(content.length, 4);
  head.writeUInt32LE(pairs, 8);
  head.writeUInt32LE(crc32(stored, crc32(head.subarray(0, CHECKED_HEAD_BYTES))), 12);
  return concatBytes(head, stored);
}

/** Returns a block before its compression. */
export function contentOf(pairs: readonly DataPair[], isTxn: boolean): Uint8Array {
  let length = isTxn ? 1 : 0;
  for (const { key, value } of pairs) length += PAIR_HEAD_BYTES + key.length + value.length;
  const content = Buffer.allocUnsafe(length);
  let at = 0;
  for (const { expires, key, value } of pairs) {
    content.writeUInt32LE(key.length, at);
    content.writeUInt32LE(value.length, at + 4);
    content.writeDoubleLE(expires, at + 8);
    content.set(key, at + PAIR_HEAD_BYTES);
    content.set(value, at + PAIR_HEAD_BYTES + key.length);
    at += PAIR_HEAD_BYTES + key.length + value.length;
  }
  if (isTxn) content[at] = TXN_MARK;
  return content;
}

/** Returns what the binary encoder returns for the same pairs. */
export function encodeBlock({ content, pairs }: ExportBlock, isTxn: boolean): Promise<Uint8Array> {
  return blockOf(isTxn ? concatBytes(content, Uint8Array.of(TXN_MARK)) : content, pairs);
}

function totalsContent({ bytes, checksum, pairs }: Totals): Uint8Array {
  const content = Buffer.alloc(TOTALS_BYTES);
  content.writeBigUInt64LE(BigInt(pairs), 0);
  content.writeBigUInt64LE(BigInt(bytes), 8);
  content.writeBigUInt64LE(checksum, 16);
  return content;
}

/** `isTxn`: whether each block says that its pairs are transactional. */
export function binaryEncoder(isTxn: boolean): Encoder {
  return {
    head: HEAD,
    encode: (pairs) => blockOf(contentOf(pairs, isTxn), pairs.length),
    end: (totals) => blockOf(totalsContent(totals), 0),
  };
}

const DAMAGED = "take another copy of the file";

/** Returns where the pairs of a block end. Throws RangeError if they are not `count` valid ones. */
function endOfPairs(content: Buffer, count: number): number {
  let at = 0;
  for (let i = 0; i < count; i++) {
    const expires = content.readDoubleLE(at + 8);
    if (!Number.isInteger(expires) || expires < 0) throw new RangeError("no expiry time");
    at += PAIR_HEAD_BYTES + content.readUInt32LE(at) + content.readUInt32LE(at + 4);
    if (at > content.length) throw new RangeError("a pair is longer than its block");
  }
  return at;
}

/** `before`: the number of pairs in the blocks before this one. */
function* batchesOf({ content, count, isTxn }: Block, before: number): Generator<DataPair[]> {
  let pairs: DataPair[] = [];
  let at = 0;
  for (let i = 1; i <= count; i++) {
    const keyAt = at + PAIR_HEAD_BYTES;
    const valueAt = keyAt + content.readUInt32LE(at);
    const end = valueAt + content.readUInt32LE(at + 4);
    pairs.push({
      key: content.subarray(keyAt, valueAt),
      value: content.subarray(valueAt, end),
      expires: Math.min(content.readDoubleLE(at + 8), EXPIRES_MAX),
      item: before + i,
      isTxn,
    });
    at = end;
    if (pairs.length < BATCH_PAIRS && i < count) continue;
    yield pairs;
    pairs = [];
  }
}

interface Block {
  readonly content: Buffer;
  /** Pairs; none in the end block. */
  readonly count: number;
  readonly isTxn: boolean;
}

async function readBlock(reader: ExactReader, unpack: Unpack): Promise<Block> {
  const at = reader.offset;
  const head = await reader.take(BLOCK_HEAD_BYTES);
  const cut = `the file ends at byte ${at + head.length}, before its end block; ${DAMAGED}`;
  if (head.length < BLOCK_HEAD_BYTES) throw new DataError(cut);
  const [storedLength, length] = [head.readUInt32LE(0), head.readUInt32LE(4)];
  const damaged = `the block at byte ${at} is damaged; ${DAMAGED}`;
  const isLarge = Math.max(storedLength, length) > PACKED_BYTES_MAX;
  // In format 1, deflate adds a few bytes to each stretch that it stores as it is.
  const isStored = length <= storedLength && storedLength <= length + MIB;
  if (isLarge && (!isStored || storedLength > BLOCK_BYTES_MAX)) throw new DataError(damaged);
  const stored = await reader.take(storedLength);
  if (stored.length < storedLength) throw new DataError(cut);
  const checksum = crc32(stored, crc32(head.subarray(0, CHECKED_HEAD_BYTES)));
  if (checksum !== head.readUInt32LE(12)) throw new DataError(damaged);
  try {
    const content = await unpack(stored, length);
    if (content.length !== length) throw new RangeError("a block is shorter than its head says");
    const count = head.readUInt32LE(8);
    return { content, count, isTxn: content[endOfPairs(content, count)] === TXN_MARK };
  } catch (error) {
    rethrowAssertion(error);
    throw new DataError(damaged);
  }
}

/** Returns whether a file begins like a binary export; a title "RUTILE" has text after it. */
export function isBinaryExport(head: Buffer): boolean {
  return head.subarray(0, MAGIC.length).equals(MAGIC) && (head[MAGIC.length] ?? 0) < 0x09;
}

export const BINARY_DECODER: Decoder = async function* decode(chunks) {
  const reader = new ExactReader(chunks[Symbol.asyncIterator]());
  const head = await reader.take(HEAD.length);
  if (!head.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw new DataError("this is not a binary export; specify its format with --format");
  }
  const unpack = UNPACKS.get(head[MAGIC.length]);
  if (unpack === undefined) {
    const known = `this version reads up to ${FORMAT_NUMBER}`;
    throw new DataError(`the file has format ${head[MAGIC.length]}, ${known}; use a newer version of Rutile`);
  }
  let count = 0;
  for (;;) {
    const block = await readBlock(reader, unpack);
    if (block.count > 0) {
      yield* batchesOf(block, count);
      count += block.count;
      continue;
    }
    const { content } = block;
    if (content.length !== TOTALS_BYTES || content.readBigUInt64LE(0) !== BigInt(count)) {
      throw new DataError(`blocks are missing: there are ${count} pairs; ${DAMAGED}`);
    }
    if ((await reader.take(1)).length > 0) {
      throw new DataError(`unexpected data after the end block at byte ${reader.offset - 1}`);
    }
    return;
  }
};
