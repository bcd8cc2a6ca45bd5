/** Files that people bring to an import and that it does not read: what each is, and what to do. */
import { DataError } from "./pair.js";

interface Foreign {
  /** A pattern of the file's first bytes: as a text it matches them in hex, else as Latin-1. */
  readonly start: string | RegExp;
  readonly is: string;
  readonly fix: string;
}

const AS_CSV = "save the sheet as CSV (UTF-8)";
const FROM_REDIS = "load it into Redis, and write the keys, values and TTLs into a CSV file";
const BY_DUCKDB = `convert it, such as with duckdb -c "COPY (FROM 'FILE') TO 'pairs.csv'"`;
const FROM_SQL = "export the table from its database as CSV";
const piped = (tool: string): string => `unpack it: ${tool} FILE | rutile ctl import -`;

/** The first that matches counts. */
const FOREIGN: readonly Foreign[] = [
  { start: /^(REDIS00\d\d|VALKEY0\d\d)[^\n\r,;\t -~]/, is: "a Redis dump (RDB)", fix: FROM_REDIS },
  { start: /^\*\d+\r\n\$\d+\r\n/, is: "a log of Redis commands (AOF)", fix: FROM_REDIS },
  { start: /^PK[\s\S]{28}mimetype.*opendocument/, is: "an OpenDocument file (ods)", fix: AS_CSV },
  {
    start: /^PK[\s\S]{28}(\[Content_Types\]\.xml|_rels\/|docProps\/|xl\/)/,
    is: "an Excel workbook (xlsx) or another Office file",
    fix: AS_CSV,
  },
  { start: "504b0304", is: "a zip archive", fix: piped("unzip -p") },
  { start: "504b0506", is: "a zip archive", fix: "it is empty" },
  {
    start: "d0cf11e0a1b11ae1",
    is: "an old Excel workbook (xls) or another Office file",
    fix: AS_CSV,
  },
  { start: /^PAR1[^\n\r\t -~]/, is: "a Parquet file", fix: BY_DUCKDB },
  { start: "4152524f573100", is: "an Arrow file", fix: "convert it to CSV or JSON Lines" },
  { start: "4f626a01", is: "an Avro file", fix: "convert it to JSON Lines" },
  {
    start: /^SQLite format 3/,
    is: "an SQLite database",
    fix: `export a table: sqlite3 -csv -header FILE "SELECT * FROM t" | rutile ctl import -`,
  },
  { start: /^PGDMP[^ -~]/, is: "a PostgreSQL dump", fix: FROM_SQL },
  {
    start: /^(--\r?\n)?-- (MySQL|MariaDB|PostgreSQL database) dump/,
    is: "an SQL dump",
    fix: FROM_SQL,
  },
  { start: /^(CREATE TABLE|INSERT INTO|PRAGMA|BEGIN TRANSACTION)\b/, is: "SQL", fix: FROM_SQL },
  {
    start: `${".".repeat(32)}edda0ced`,
    is: "a snapshot of etcd, or another bbolt database",
    fix: 'restore it, and import what etcdctl get "" --prefix -w json prints',
  },
  { start: `${".".repeat(514)}7573746172(00|202000)`, is: "a tar archive", fix: piped("tar -xOf") },
  { start: "1f8b", is: "gzip within gzip", fix: piped("zcat") },
  { start: "28b52ffd", is: "packed with zstd", fix: piped("zstd -dc") },
  { start: "fd377a585a00", is: "packed with xz", fix: piped("xz -dc") },
  { start: /^BZh\d1AY&SY/, is: "packed with bzip2", fix: piped("bzip2 -dc") },
  { start: "04224d18", is: "packed with LZ4", fix: piped("lz4 -dc") },
  { start: "377abcaf271c", is: "a 7z archive", fix: piped("7z e -so") },
  { start: /^%PDF-/, is: "a PDF document", fix: "export its table from the source as CSV" },
  { start: "fffe0000", is: "text in UTF-32", fix: "save it as UTF-8" },
  { start: "0000feff", is: "text in UTF-32", fix: "save it as UTF-8" },
  {
    start: /^(\xef\xbb\xbf)?\s*<(!doctype html|html)/i,
    is: "an HTML page",
    fix: "if it was downloaded, the server sent a page and not the file",
  },
  { start: /^(\xef\xbb\xbf)?\s*<\?xml/, is: "XML", fix: "convert it to CSV or JSON Lines" },
];

/** A table of RocksDB has its mark at the end, so only its name shows it. */
const SST = { is: "a RocksDB table (SST)", fix: "restore a BR backup with br restore" };
const SHOWN_BYTES = 512;

/** Throws DataError if the start of a file shows a well-known kind that is not read. */
export function checkNotForeign(head: Buffer, path: string): void {
  const [hex, text] = [head.toString("hex", 0, SHOWN_BYTES), head.toString("latin1", 0, SHOWN_BYTES)];
  const matches = ({ start }: Foreign): boolean =>
    typeof start === "string" ? new RegExp(`^${start}`).test(hex) : start.test(text);
  const found = FOREIGN.find(matches) ?? (/\.sst$/i.test(path) ? SST : undefined);
  if (found === undefined) return;
  throw new DataError(`this is ${found.is}, which cannot be imported; ${found.fix}`);
}
