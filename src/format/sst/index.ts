export { BlockCursor } from "./block.js";
export { ByteEnd, ByteReader } from "./byte_reader.js";
export {
  type Compress,
  type Compression,
  ENGINE_TABLES,
  loadBackupTables,
  loadCompression,
  type TableKind,
} from "./codecs.js";
export { crc32c, maskedCrc } from "./crc32c.js";
export { damaged, namingFile } from "./damage.js";
export { type Handle, KEY_TRAILER_BYTES, KIND_PUT, TRAILER } from "./format.js";
export { TableBuilder } from "./table_builder.js";
export { type Span, type TableIndex, TableReader } from "./table_reader.js";
