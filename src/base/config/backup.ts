/** `[backup]` and `[import]`: PD's continuous backup; backups and restores by BR, and where a store may put them. */
import { err, ok, type Result } from "../index.js";
import {
  bool,
  duration,
  type Field,
  filePath,
  int,
  kept,
  online,
  size,
  type TomlValue,
  text,
  texts,
} from "./schema.js";

/** The entry that stands for what suits one machine; see external_storage/allowed.ts. */
const AUTO = "auto";
const ENDPOINT = /^https?:\/\/(\*\.)?[^\s/@?#*]+\/?$/i;

/** A list whose default is "auto". `problemOf` returns what was expected in place of a wrong entry. */
function places(doc: string, problemOf: (entry: string) => string | undefined): Field<readonly string[]> {
  const list = texts(doc);
  const parse = (value: TomlValue): Result<readonly string[], string> => {
    const parsed = list.parse(value);
    if (!parsed.ok) return parsed;
    const entries = parsed.value.map((entry) => entry.trim());
    const problem = entries.map((entry) => (entry === AUTO ? undefined : problemOf(entry))).find(Boolean);
    return problem === undefined ? ok(entries) : err(problem);
  };
  return { ...list, parse, defaultValue: [AUTO] };
}

export const BACKUP_FIELDS = {
  "backup.allowed-folders": places(
    "Directories that BR may read and write through this store. While server.addr is a loopback address, " +
      '"auto" means the working directory, the home directory and the temporary directory.',
    (entry) => (entry === "" || entry.includes("://") ? 'folders, such as ["/mnt/backups"]' : undefined),
  ),
  "backup.allowed-endpoints": places(
    'S3 endpoints that BR may access through this store, such as "https://*.amazonaws.com". While ' +
      'server.addr is a loopback address, "auto" means all loopback addresses.',
    (entry) =>
      ENDPOINT.test(entry) && URL.canParse(entry.replace("*.", ""))
        ? undefined
        : 'endpoints, such as ["http://minio:9000", "https://*.amazonaws.com"]',
  ),
  "backup.num-threads": online(int(2, 1, 1024, "Number of Regions backed up concurrently, one per thread.")),
  "backup.sst-max-size": size("144MiB", "1B", "1PiB", "Data size at which a backup starts a new file."),
  "import.num-threads": online(int(2, 1, 1024, "Number of files that a restore reads concurrently, one per thread.")),
} as const;

/** A key as hex or base64. */
const KEY_TEXT = /^\s*([0-9a-f]{64}|[\w+/-]{43}=)\s*$/i;

/** A path that is not the key itself, which the directory would record and /config would show. */
function keyFilePath(doc: string): Field<string> {
  const path = filePath(doc);
  const parse = (value: TomlValue): Result<string, string> =>
    typeof value === "string" && KEY_TEXT.test(value)
      ? err("the path of a file, not the key itself")
      : path.parse(value);
  return { ...path, parse };
}

/** In PD's /config, this and the cause stand for a `backup.key-path` that a damaged directory cannot tell. */
export const UNKNOWN_KEY_PATH = "unknown: ";

export const CONTINUOUS_FIELDS = {
  "backup.continuous": kept(
    text(
      "",
      "Target of the continuous backup, for point-in-time recovery: a directory or s3://BUCKET/PREFIX. If not set, " +
        'the target recorded in the data directory applies; "" turns the backup off.',
    ),
  ),
  "backup.retention": kept(
    duration(
      "7d",
      "1s",
      "3650d",
      "Retention period of the continuous backup: how far back it can restore. If not " +
        "set, the value recorded in the data directory applies.",
    ),
  ),
  "backup.interval": duration("5s", "100ms", "1h", "How often the continuous backup uploads changes."),
  "backup.gc-hold-time": kept(
    duration(
      "24h",
      "1s",
      "365d",
      "How long GC waits for a continuous backup that makes no progress; after that, the backup needs a " +
        "new base. If not set, the value recorded in the data directory applies.",
    ),
  ),
  "backup.key-path": kept(
    keyFilePath(
      "File with the key that encrypts the continuous backup, and the backups of db.backup() and rutile ctl. If not " +
        'set, the path recorded in the data directory applies; "" removes it.',
    ),
  ),
  "backup.restore-if-empty": bool(
    false,
    "Whether a single store with an empty directory restores the latest state of backup.continuous at startup.",
  ),
} as const;
