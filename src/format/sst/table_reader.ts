/**
 * Reads the blocks of a table file, and verifies their checksums. It does no I/O: the caller brings the
 * bytes, from a disk or over the network. It throws RUTILE:Engine:Corruption, with file and offset.
 */
import { errorMessage, rethrowAssertion, utf8Decode } from "../../base/index.js";
import { BlockCursor } from "./block.js";
import { ByteReader } from "./byte_reader.js";
import { BLOCK_BYTES_MAX, type TableKind } from "./codecs.js";
import { damaged, namingFile } from "./damage.js";
import {
  BLOCK_TYPE,
  FOOTER,
  FOOTER_MAGIC_AT,
  FOOTER_VERSION_AT,
  type Handle,
  MAGIC,
  PROPERTIES_BLOCK,
  TRAILER,
} from "./format.js";
import { handleOf, IndexCursor } from "./index_cursor.js";

/** Bytes that lie inside the file. */
export interface Span {
  readonly offset: number;
  readonly length: number;
}

export interface IndexEntry extends Handle {
  /** No key of the block is above it, and no key of the next block is below it. */
  readonly bound: Uint8Array;
}

export interface TableIndex {
  /** The data blocks, in the order of their keys. They follow each other from the start of the file. */
  readonly blocks: readonly IndexEntry[];
  /** The blocks beside data and index, by name: filter, properties, range deletions. */
  readonly metaBlocks: ReadonlyMap<string, Handle>;
}

export class TableReader {
  private checksum: ((stored: Uint8Array) => number) | undefined;

  constructor(
    private readonly file: string,
    private readonly sizeBytes: number,
    private readonly kind: TableKind,
  ) {}

  /** Yields each span that it needs, takes its bytes, and returns the index. Call it first. */
  *readIndex(): Generator<Span, TableIndex, Uint8Array> {
    const { cursor, metaBlocks } = yield* this.openIndex();
    const blocks: IndexEntry[] = [];
    while (cursor.next()) blocks.push({ offset: cursor.offset, size: cursor.size, bound: cursor.bound() });
    return { blocks, metaBlocks };
  }

  /** As `readIndex`, for a caller that walks a large index a part at a time. */
  *openIndex(): Generator<Span, { cursor: IndexCursor } & Pick<TableIndex, "metaBlocks">, Uint8Array> {
    try {
      const at = this.sizeBytes - FOOTER;
      if (at < 0) throw damaged(this.file, 0, "it is shorter than a footer");
      const [metaIndex, index] = this.footer(yield { offset: at, length: FOOTER }, at);
      const names = yield* this.readNamed(metaIndex);
      const metaBlocks = new Map([...names].map(([name, value]) => [name, handleOf(value)]));
      const place = metaBlocks.get(PROPERTIES_BLOCK);
      if (place === undefined) throw damaged(this.file, metaIndex.offset, "it has no properties");
      const properties = yield* this.readNamed(place);
      const block = this.contents(index, yield this.spanOf(index));
      return { cursor: new IndexCursor(this.file, block, index.offset, properties), metaBlocks };
    } catch (error) {
      throw namingFile(this.file, error);
    }
  }

  /** As `readIndex`, where bytes come without waiting. */
  index(read: (span: Span) => Uint8Array): TableIndex {
    const steps = this.readIndex();
    let step = steps.next();
    while (step.done !== true) step = steps.next(read(step.value));
    return step.value;
  }

  /** Returns where a block is stored, with its trailer. */
  spanOf({ offset, size }: Handle): Span {
    if (offset + size + TRAILER > this.sizeBytes) {
      throw damaged(this.file, offset, "a block is cut off");
    }
    if (size > BLOCK_BYTES_MAX) throw damaged(this.file, offset, `a block has ${size} bytes`);
    return { offset, length: size + TRAILER };
  }

  /** Checks the bytes of a block's span. */
  verify({ offset, size }: Handle, stored: Uint8Array): void {
    if (this.checksum?.(stored.subarray(0, size + 1)) !== new ByteReader(stored, size + 1).u32()) {
      throw damaged(this.file, offset, "a block checksum does not match");
    }
  }

  /** Checks the bytes of a block's span, and returns its contents, decompressed. */
  contents(handle: Handle, stored: Uint8Array): Uint8Array {
    this.verify(handle, stored);
    const { offset, size } = handle;
    const [contents, type] = [stored.subarray(0, size), stored[size] as number];
    if (type === BLOCK_TYPE.plain) return contents;
    const decompress = this.kind.decompressors.get(type);
    if (decompress === undefined) throw damaged(this.file, offset + size, `compression type ${type}`);
    try {
      return decompress(contents);
    } catch (error) {
      rethrowAssertion(error);
      throw damaged(this.file, offset, `a block does not decompress: ${errorMessage(error)}`);
    }
  }

  /** Returns the handles of the meta index and of the index. */
  private footer(bytes: Uint8Array, at: number): readonly [Handle, Handle] {
    const { file, kind } = this;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    if (view.getBigUint64(FOOTER_MAGIC_AT, true) !== MAGIC) {
      throw damaged(file, at + FOOTER_MAGIC_AT, "no table magic");
    }
    const version = view.getUint32(FOOTER_VERSION_AT, true);
    if (!kind.versions.includes(version)) {
      throw damaged(file, at + FOOTER_VERSION_AT, `table format ${version}`);
    }
    this.checksum = kind.checksums.get(view.getUint8(0));
    if (this.checksum === undefined) throw damaged(file, at, `checksum type ${bytes[0]}`);
    const reader = new ByteReader(bytes, 1, FOOTER_VERSION_AT);
    return [handleOf(reader), handleOf(reader)];
  }

  /** Reads a block whose keys are names. */
  private *readNamed(handle: Handle): Generator<Span, Map<string, ByteReader>, Uint8Array> {
    const cursor = new BlockCursor(this.contents(handle, yield this.spanOf(handle)));
    const values = new Map<string, ByteReader>();
    while (cursor.next()) values.set(utf8Decode(cursor.key), new ByteReader(cursor.value));
    return values;
  }
}
