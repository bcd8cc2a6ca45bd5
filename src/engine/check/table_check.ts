/**
 * Verifies every block checksum of a block-based table file. An uncorrected bundled engine needs this at
 * start-up: its iterators do not verify checksums, and a seek into a block that cannot be decoded
 * returns "not found". The corrected one and librocksdb verify each block that they read.
 */
import { readFileSync } from "node:fs";
import { ENGINE_TABLES, type Span, TableReader } from "../../format/sst/index.js";

/** Checks a table file. Throws RUTILE:Engine:Corruption with the offset. */
export function checkTable(file: string): void {
  const bytes = readFileSync(file);
  const read = ({ length, offset }: Span): Uint8Array => bytes.subarray(offset, offset + length);
  const table = new TableReader(file, bytes.length, ENGINE_TABLES);
  const { blocks, metaBlocks } = table.index(read);
  for (const handle of metaBlocks.values()) table.contents(handle, read(table.spanOf(handle)));
  for (const handle of blocks) table.verify(handle, read(table.spanOf(handle)));
}
