/** Walks the index of a table file, and checks that its data blocks follow each other without a gap. */
import { BlockCursor } from "./block.js";
import { ByteReader } from "./byte_reader.js";
import { damaged, namingFile } from "./damage.js";
import { type Handle, KEY_TRAILER_BYTES, TRAILER } from "./format.js";

/** The higher types of index have two levels, or first keys. */
const INDEX_TYPE_MAX = 1;

export function handleOf(reader: ByteReader): Handle {
  return { offset: reader.varint(), size: reader.varint() };
}

/** After `next`, it is the handle of a data block. */
export class IndexCursor implements Handle {
  offset = 0;
  size = 0;
  /** Where the block ends, with its trailer. */
  end = 0;
  /** The bytes of all data blocks, if the file says. */
  readonly dataBytes: number | undefined;
  private readonly entries: BlockCursor;
  private readonly isDeltaEncoded: boolean;
  private readonly keyTrailerBytes: number;

  constructor(
    private readonly file: string,
    index: Uint8Array,
    private readonly indexAt: number,
    properties: ReadonlyMap<string, ByteReader>,
  ) {
    const number = (name: string): number | undefined => properties.get(`rocksdb.${name}`)?.varint();
    const type = properties.get("rocksdb.block.based.table.index.type")?.u32() ?? 0;
    if (type > INDEX_TYPE_MAX) throw damaged(file, indexAt, `index type ${type}`);
    this.isDeltaEncoded = number("index.value.is.delta.encoded") === 1;
    this.keyTrailerBytes = number("index.key.is.user.key") === 1 ? 0 : KEY_TRAILER_BYTES;
    this.dataBytes = number("data.size");
    this.entries = new BlockCursor(index, !this.isDeltaEncoded);
  }

  /** Moves to the next block, and returns whether there is one. */
  next(): boolean {
    const { end, dataBytes = end, entries, file, indexAt, isDeltaEncoded } = this;
    try {
      if (!entries.next()) {
        if (end === dataBytes) return false;
        throw damaged(file, indexAt, `its index covers ${end} of ${dataBytes} bytes`);
      }
      const reader = isDeltaEncoded ? entries.reader : new ByteReader(entries.value);
      const { offset, size } =
        isDeltaEncoded && entries.shared > 0
          ? { offset: end, size: this.size + reader.signedVarint() }
          : handleOf(reader);
      if (offset !== end || size < 0) throw damaged(file, indexAt, "its index has a gap");
      this.offset = offset;
      this.size = size;
      this.end += size + TRAILER;
      return true;
    } catch (error) {
      throw namingFile(file, error);
    }
  }

  /** Returns a copy; see IndexEntry. */
  bound(): Uint8Array {
    const { key } = this.entries;
    return key.slice(0, key.length - this.keyTrailerBytes);
  }
}
