/**
 * Compression and checksums of blocks, by libraries. Every process can read the engine's own tables. The
 * libraries for all others are loaded by the threads that need them.
 */
import { createRequire } from "node:module";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { snappyCompressor, snappyUncompressor } from "hysnappy";
import { concatBytes, MIB } from "../../base/index.js";
import { ByteEnd, ByteReader } from "./byte_reader.js";
import { crc32c, maskedCrc } from "./crc32c.js";
import { BLOCK_TYPE, CHECKSUM, varints } from "./format.js";

/** Returns the checksum of the contents of a block and its type byte. */
type Checksum = (stored: Uint8Array) => number;
/** Returns the plain contents of a block, or throws. */
type Decompress = (contents: Uint8Array) => Uint8Array;

/** The tables that a reader accepts. */
export interface TableKind {
  readonly versions: readonly number[];
  readonly checksums: ReadonlyMap<number, Checksum>;
  readonly decompressors: ReadonlyMap<number, Decompress>;
}

export type Compression = "lz4" | "snappy" | "zstd";

/** Returns the stored contents of a block and their type. They may be larger than the plain ones. */
export type Compress = (plain: Uint8Array) => readonly [contents: Uint8Array, type: number];

/** Real blocks are far smaller. A damaged length must not exhaust the memory. */
export const BLOCK_BYTES_MAX = 256 * MIB;
/** On rows of tables it packs as well as Zstandard's default of 3, in half the time. */
const ZSTD_LEVEL = 1;
const XXH3_TYPE_FACTOR = 0x6b9083d9;

/** The part of lz4js that works on blocks; the package has no types. */
interface Lz4 {
  compressBound(length: number): number;
  compressBlock(source: Uint8Array, target: Uint8Array, from: number, length: number, hashTable: Uint32Array): number;
  decompressBlock(source: Uint8Array, target: Uint8Array, from: number, length: number, to: number): number;
}

const loadLz4 = (): Lz4 => createRequire(import.meta.url)("lz4js");

/** In all three formats, the contents begin with the plain length as a varint. */
function sized(decode: (contents: Uint8Array, bodyAt: number, length: number) => Uint8Array): Decompress {
  return (contents) => {
    const reader = new ByteReader(contents);
    const length = reader.varint();
    if (length > BLOCK_BYTES_MAX) throw new ByteEnd("a compressed block is too large");
    const plain = decode(contents, reader.at, length);
    if (plain.length !== length) throw new ByteEnd("a compressed block has the wrong length");
    return plain;
  };
}

let uncompressSnappy: ReturnType<typeof snappyUncompressor> | undefined;

const snappy = sized((contents, _bodyAt, length) => {
  uncompressSnappy ??= snappyUncompressor();
  return uncompressSnappy(contents, length);
});

export const crcOfBlock: Checksum = (stored) => maskedCrc(crc32c(stored, 0, stored.length));

/** What both bindings write. Anything else in a data directory is damage. */
export const ENGINE_TABLES: TableKind = {
  versions: [4],
  checksums: new Map([[CHECKSUM.crc32c, crcOfBlock]]),
  decompressors: new Map([[BLOCK_TYPE.snappy, snappy]]),
};

/** Returns what the configuration of a TiKV can make its backups use. */
export async function loadBackupTables(): Promise<TableKind> {
  const { decompressBlock } = loadLz4();
  const fromLz4 = sized((contents, bodyAt, length) => {
    const plain = new Uint8Array(length);
    const end = decompressBlock(contents, plain, bodyAt, contents.length - bodyAt, 0);
    if (end !== length) throw new ByteEnd("a compressed block has the wrong length");
    return plain;
  });
  const fromZstd = sized((contents, bodyAt, length) =>
    zstdDecompressSync(contents.subarray(bodyAt), { maxOutputLength: Math.max(1, length) }),
  );
  return {
    versions: [2, 3, 4, 5],
    checksums: new Map([...ENGINE_TABLES.checksums, ...(await loadXxHashes())]),
    decompressors: new Map([
      ...ENGINE_TABLES.decompressors,
      [BLOCK_TYPE.lz4, fromLz4],
      [BLOCK_TYPE.lz4hc, fromLz4],
      [BLOCK_TYPE.zstd, fromZstd],
      [BLOCK_TYPE.zstdOld, fromZstd],
    ]),
  };
}

async function loadXxHashes(): Promise<readonly (readonly [number, Checksum])[]> {
  const { createXXHash3, createXXHash32, createXXHash64 } = await import("hash-wasm");
  const lowHalf = async (create: typeof createXXHash32): Promise<Checksum> => {
    const hasher = await create();
    return (bytes) => {
      const digest = hasher.init().update(bytes).digest("binary");
      return new DataView(digest.buffer, digest.byteOffset).getUint32(digest.length - 4);
    };
  };
  const xxh3 = await lowHalf(createXXHash3);
  const typeMixedIn: Checksum = (stored) =>
    (xxh3(stored.subarray(0, -1)) ^ Math.imul(stored.at(-1) ?? 0, XXH3_TYPE_FACTOR)) >>> 0;
  return [
    [CHECKSUM.xxh32, await lowHalf(createXXHash32)],
    [CHECKSUM.xxh64, await lowHalf(createXXHash64)],
    [CHECKSUM.xxh3, typeMixedIn],
  ];
}

/** `level` counts for Zstandard only; 0 is the default. */
export function loadCompression(compression: Compression, level: number): Compress {
  if (compression === "lz4") return lz4Compression();
  if (compression === "snappy") return snappyCompression();
  const params = { [constants.ZSTD_c_compressionLevel]: level === 0 ? ZSTD_LEVEL : level };
  return (plain) => {
    const frame = zstdCompressSync(plain, { params });
    return [concatBytes(varints(plain.length), frame), BLOCK_TYPE.zstd];
  };
}

let compressSnappy: ReturnType<typeof snappyCompressor> | undefined;

function snappyCompression(): Compress {
  return (plain) => {
    compressSnappy ??= snappyCompressor();
    return [compressSnappy(plain), BLOCK_TYPE.snappy];
  };
}

function lz4Compression(): Compress {
  const { compressBlock, compressBound } = loadLz4();
  const hashTable = new Uint32Array(1 << 16);
  const otherwise = snappyCompression();
  return (plain) => {
    const body = new Uint8Array(compressBound(plain.length));
    const end = compressBlock(plain, body, 0, plain.length, hashTable.fill(0));
    // LZ4's own decoder refuses a match that begins in the last 12 bytes, and lz4js can write one. It is
    // then followed by at most 7 literals. Each block names its own type, so such a block gets another.
    const mayEndLate = [5, 6, 7].some((literals) => body[end - literals - 1] === literals << 4);
    if (end === 0 || mayEndLate) return otherwise(plain);
    return [concatBytes(varints(plain.length), body.subarray(0, end)), BLOCK_TYPE.lz4];
  };
}
