/**
 * The binary format: a head, then blocks of compressed pairs, each with its own checksum, then a block
 * with the totals. docs/reference/formats.md describes it byte by byte. PERSISTED: a change needs a new number.
 */

import { promisify } from "node:util";
import { constants, crc32, deflateRaw, inflateRaw, type ZstdOptions, zstdCompress, zstdDecompress } from "node:zlib";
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
/** Stored length, length when unpacked, pairs, checksum: u32 each, little-endian. */
const BLOCK_HEAD_BYTES = 16;
const CHECKED_HEAD_BYTES = 12;
const TOTALS_BYTES = 24;
/** Follows the pairs of a block if they are transactional. Version 0.1.0 does not look there. */
const TXN_MARK = 1;
/** A larger block is stored without compression: so a small file cannot claim much memory. */
const PACKED_BYTES_MAX = 2 * RECORD_BYTES_MAX;
/** Leaves room for bytes that grow under deflate. */
const DEFLATED_BYTES_MAX = PACKED_BYTES_MAX - 2 * MIB;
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
const deflate = promisify(deflateRaw);
const inflate = promisify(inflateRaw);

/** The formats differ only in their compression. */
interface Codec {
  readonly formatNumber: number;
  pack(content: Uint8Array): Promise<Uint8Array>;
  /** Returns the content of a block. Rejects as soon as it exceeds `length`. */
  unpack(stored: Buffer, length: number): Promise<Buffer>;
}

export type Compression = "deflate" | "zstd";

const limitsFor = (length: number) => ({ maxOutputLength: Math.max(length, 1), chunkSize: chunkSizeFor(length) });

const CODECS: Readonly<Record<Compression, Codec>> = {
  deflate: {
    formatNumber: 1,
    pack: (content) =>
      deflate(content, { level: content.length > DEFLATED_BYTES_MAX ? 0 : 1, chunkSize: chunkSizeFor(content.length) }),
    unpack: (stored, length) => inflate(stored, limitsFor(length)),
  },
  // A block is a shorter frame, or else its content itself. So a reader can tell them apart by their length.
  zstd: {
    formatNumber: 2,
    async pack(content) {
      if (content.length > PACKED_BYTES_MAX) return content;
      const frame = await compress(content, { params: PACKING, chunkSize: chunkSizeFor(content.length) });
      return frame.length < content.length ? frame : content;
    },
    unpack: async (stored, length) =>
      stored.length === length ? stored : decompress(stored, { ...limitsFor(length), params: UNPACKING }),
  },
};

async function blockOf(codec: Codec, content: Uint8Array, pairs: number): Promise<Uint8Array> {
  const stored = await codec.pack(content);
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

function totalsContent({ bytes, checksum, pairs }: Totals): Uint8Array {
  const content = Buffer.alloc(TOTALS_BYTES);
  content.writeBigUInt64LE(BigInt(pairs), 0);
  content.writeBigUInt64LE(BigInt(bytes), 8);
  content.writeBigUInt64LE(checksum, 16);
  return content;
}

export interface BinaryEncoder extends Encoder {
  /** Returns what `encode` returns for the same pairs. */
  encodeBlock(block: ExportBlock): Promise<Uint8Array>;
}

/** `isTxn`: whether each block says that its pairs are transactional. */
export function binaryEncoder(isTxn: boolean, compression: Compression = "zstd"): BinaryEncoder {
  const codec = CODECS[compression];
  return {
    head: concatBytes(MAGIC, Uint8Array.of(codec.formatNumber)),
    encode: (pairs) => blockOf(codec, contentOf(pairs, isTxn), pairs.length),
    encodeBlock: ({ content, pairs }) =>
      blockOf(codec, isTxn ? concatBytes(content, Uint8Array.of(TXN_MARK)) : content, pairs),
    end: (totals) => blockOf(codec, totalsContent(totals), 0),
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

async function readBlock(reader: ExactReader, codec: Codec): Promise<Block> {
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
    const content = await codec.unpack(stored, length);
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
  const head = await reader.take(MAGIC.length + 1);
  if (!head.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw new DataError("this is not a binary export; specify its format with --format");
  }
  const codec = Object.values(CODECS).find(({ formatNumber }) => formatNumber === head[MAGIC.length]);
  if (codec === undefined) {
    const known = `this version reads up to ${CODECS.zstd.formatNumber}`;
    throw new DataError(`the file has format ${head[MAGIC.length]}, ${known}; use a newer version of Rutile`);
  }
  let count = 0;
  for (;;) {
    const block = await readBlock(reader, codec);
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
