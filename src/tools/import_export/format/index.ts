import { BINARY_DECODER, binaryEncoder, isBinaryExport } from "./binary.js";
import { choosesColumns, type ReadOptions } from "./columns.js";
import { csvDecoder, csvEncoder } from "./csv.js";
import { gunzipped, isGzip } from "./gzip.js";
import { jsonlDecoder, jsonlEncoder } from "./jsonl.js";
import { DataError, type Decoder, type Encoder } from "./pair.js";
import { headText, peek } from "./text.js";

export { binaryEncoder, type Compression } from "./binary.js";
export type { ColumnChoice } from "./columns.js";
export { EPOCH_FIX, EPOCH_UNITS } from "./fields.js";
export type { Notes } from "./notes.js";
export { DECIMAL_MARKS, numberJson } from "./numbers.js";
export {
  DataError,
  type DataPair,
  type Encoder,
  EXPIRES_MAX,
  placeText,
  quoted,
  type Totals,
} from "./pair.js";
export {
  booleanOf,
  looseName,
  type TableShape,
  TYPE_FLAGS,
  type TypeChoice,
  type TypeFlag,
  templateColumns,
} from "./row.js";

interface Format {
  readonly encoder: Encoder;
  /** For transactional pairs. Both encoders begin and end a file alike, so one file can have pairs of both. */
  readonly txnEncoder: Encoder;
  /** `nowSeconds`: from when a `ttl` in text formats counts. */
  readonly decoder: (nowSeconds: number, options?: ReadOptions) => Decoder;
  /** How the names of its exports end. */
  readonly endings: RegExp;
}

export const FORMATS = {
  jsonl: {
    encoder: jsonlEncoder(false),
    txnEncoder: jsonlEncoder(true),
    decoder: jsonlDecoder,
    endings: /\.(jsonl|ndjson)$/i,
  },
  csv: {
    encoder: csvEncoder(false),
    txnEncoder: csvEncoder(true),
    decoder: csvDecoder,
    endings: /\.csv$/i,
  },
  binary: {
    encoder: binaryEncoder(false),
    txnEncoder: binaryEncoder(true),
    decoder: () => BINARY_DECODER,
    endings: /\.(bin|rutile)$/i,
  },
} as const satisfies Record<string, Format>;

export type FormatName = keyof typeof FORMATS;
export const FORMAT_NAMES = Object.keys(FORMATS) as FormatName[];

/** Returns the format that a file's name ends with. */
export function formatOf(path: string): FormatName | undefined {
  return FORMAT_NAMES.find((name) => FORMATS[name].endings.test(path));
}

/** Returns the format of a file to read: by its content where that is certain, else by its name. */
function detectedFormat(path: string, head: Buffer): FormatName {
  if (isBinaryExport(head)) return "binary";
  const text = headText(head).trimStart();
  if (/^(\[\s*)?\{\s*"/.test(text)) return "jsonl";
  const name = path.replace(/\.gz$/i, "");
  if (/\.(tsv|tab)$/i.test(name)) return "csv";
  return formatOf(name) ?? (/\.json$/i.test(name) || /^([[{]|$)/.test(text) ? "jsonl" : "csv");
}

/**
 * Returns a decoder for a file as a user brings it: packed with gzip or not, and in `format` or else
 * in the one that it is found to have.
 */
export function fileDecoder(
  path: string,
  format: FormatName | undefined,
  nowSeconds: number,
  options: ReadOptions,
): Decoder {
  return async function* decode(source) {
    const outer = await peek(source);
    try {
      const file = isGzip(outer.head) ? await peek(gunzipped(outer.chunks)) : outer;
      try {
        const found: Format = FORMATS[format ?? detectedFormat(path, file.head)];
        if (found === FORMATS.binary && choosesColumns(options)) {
          throw new DataError("a binary export has no columns to choose");
        }
        yield* found.decoder(nowSeconds, options)(file.chunks);
      } finally {
        await file.close();
      }
    } finally {
      await outer.close();
    }
  };
}
