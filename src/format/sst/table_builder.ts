/**
 * Writes a table file that RocksDB can ingest, with TiKV's defaults: version 2, CRC-32C, blocks of
 * 32 KiB. It has no filter. It does no I/O: the caller takes the bytes as they are finished. Only the
 * index stays in memory, with one key for each block.
 */
import { assert, compareBytes, KIB, utf8 } from "../../base/index.js";
import { BlockBuilder } from "./block.js";
import { type Compress, crcOfBlock } from "./codecs.js";
import {
  BLOCK_TYPE,
  CHECKSUM,
  FOOTER,
  FOOTER_MAGIC_AT,
  FOOTER_VERSION_AT,
  KEY_TRAILER_BYTES,
  KIND_PUT,
  MAGIC,
  PROPERTIES_BLOCK,
  TRAILER,
  varints,
} from "./format.js";

const VERSION = 2;
const BLOCK_BYTES = 32 * KIB;
const RESTART_INTERVAL = 16;
/** RocksDB's rule: a block is stored plain unless compression saves an eighth. */
const COMPRESSED_SHARE_MAX = 7 / 8;
const NO_COLUMN_FAMILY = 0x7fff_ffff;

export class TableBuilder {
  /** Bytes of the file so far. */
  size = 0;
  private readonly data = new BlockBuilder(RESTART_INTERVAL);
  private readonly index = new BlockBuilder(1);
  private finished: Uint8Array[] = [];
  private key = new Uint8Array(0);
  private readonly counts = { entries: 0, blocks: 0, keyBytes: 0, valueBytes: 0 };

  /** Every key gets `keyPrefix` in front of it. */
  constructor(
    private readonly compress: Compress,
    private readonly keyPrefix: Uint8Array,
  ) {}

  /** Adds an entry. Its key must be above the last one. */
  add(key: Uint8Array, value: Uint8Array): void {
    const { counts, data, keyPrefix } = this;
    const end = keyPrefix.length + key.length;
    if (this.key.length !== end + KEY_TRAILER_BYTES) {
      this.key = new Uint8Array(end + KEY_TRAILER_BYTES);
      this.key.set(keyPrefix);
      this.key[end] = KIND_PUT;
    }
    this.key.set(key, keyPrefix.length);
    if (data.size === 0 && counts.entries > 0) {
      const last = data.lastKey.subarray(0, -KEY_TRAILER_BYTES);
      assert(compareBytes(last, this.key.subarray(0, end)) < 0, "the keys of a table ascend");
    }
    data.add(this.key, value);
    counts.entries++;
    counts.keyBytes += this.key.length;
    counts.valueBytes += value.length;
    if (data.size >= BLOCK_BYTES) this.endDataBlock();
  }

  /** Returns the bytes that were finished since the last call. */
  take(): readonly Uint8Array[] {
    const { finished } = this;
    this.finished = [];
    return finished;
  }

  /** Ends the file, with further properties. Then `take` returns its rest. */
  finish(properties: Readonly<Record<string, Uint8Array>>): void {
    const { counts } = this;
    assert(counts.entries > 0, "RocksDB ingests no table without entries");
    if (this.data.size > 0) this.endDataBlock();
    const dataBytes = this.size;
    const index = this.store(this.index.finish());
    const all = {
      ...properties,
      "rocksdb.block.based.table.index.type": new Uint8Array(4),
      "rocksdb.column.family.id": varints(NO_COLUMN_FAMILY),
      "rocksdb.comparator": utf8("leveldb.BytewiseComparator"),
      "rocksdb.data.size": varints(dataBytes),
      "rocksdb.external_sst_file.global_seqno": new Uint8Array(8),
      "rocksdb.external_sst_file.version": Uint8Array.of(2, 0, 0, 0),
      "rocksdb.format.version": varints(VERSION),
      "rocksdb.index.size": varints(this.size - dataBytes),
      "rocksdb.num.data.blocks": varints(counts.blocks),
      "rocksdb.num.entries": varints(counts.entries),
      "rocksdb.raw.key.size": varints(counts.keyBytes),
      "rocksdb.raw.value.size": varints(counts.valueBytes),
    };
    const metaIndex = this.storeNamed({ [PROPERTIES_BLOCK]: this.storeNamed(all) });
    const footer = new Uint8Array(FOOTER);
    footer.set([CHECKSUM.crc32c, ...metaIndex, ...index]);
    const view = new DataView(footer.buffer);
    view.setUint32(FOOTER_VERSION_AT, VERSION, true);
    view.setBigUint64(FOOTER_MAGIC_AT, MAGIC, true);
    this.finished.push(footer);
    this.size += FOOTER;
  }

  private endDataBlock(): void {
    const plain = this.data.finish();
    const [packed, type] = this.compress(plain);
    const isWorthIt = packed.length < plain.length * COMPRESSED_SHARE_MAX;
    this.index.add(this.data.lastKey, isWorthIt ? this.store(packed, type) : this.store(plain));
    this.counts.blocks++;
  }

  private storeNamed(values: Readonly<Record<string, Uint8Array>>): Uint8Array {
    const block = new BlockBuilder(1);
    const entries = Object.entries(values).sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [name, value] of entries) block.add(utf8(name), value);
    return this.store(block.finish());
  }

  /** Appends a block with its trailer, and returns its encoded handle. */
  private store(contents: Uint8Array, type: number = BLOCK_TYPE.plain): Uint8Array {
    const { length } = contents;
    const stored = new Uint8Array(length + TRAILER);
    stored.set(contents);
    stored[length] = type;
    const checksum = crcOfBlock(stored.subarray(0, length + 1));
    new DataView(stored.buffer).setUint32(length + 1, checksum, true);
    const handle = varints(this.size, length);
    this.finished.push(stored);
    this.size += stored.length;
    return handle;
  }
}
