/**
 * Reads the entries of a backup's file that belong into one region, rewritten and checked. A Download runs
 * this to learn that the file is whole, and the Ingest runs it again and writes the entries. An entry that a
 * later read could not parse is refused here, because in the engine it would stop every scan of its range.
 */
import { compareBytes, EMPTY_BYTES, keyInRange, TikvError } from "../../base/index.js";
import type { ExternalStorage } from "../../engine/external_storage/index.js";
import {
  API_VERSION,
  type ApiVersion,
  decodeRawValue,
  encodeWrite,
  isDataKey,
  keyModeOf,
  keyToRawVersioned,
  keyTs,
  parseWrite,
  tidbPrefixOf,
} from "../../format/codec/index.js";
import { BlockCursor, damaged, KEY_TRAILER_BYTES, KIND_PUT, namingFile } from "../../format/sst/index.js";
import { RemoteTable } from "./remote_table.js";
import { rangeInFile, rewriteKey, shownKey } from "./rewrite.js";
import type { Download, Pace } from "./types.js";
import { withoutFence } from "./versions.js";

/** What the entries of a download are like. */
export interface Downloaded {
  readonly entries: number;
  readonly bytes: number;
  /** Rewritten, with their timestamps. */
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
  /** Whether a key is not TiDB's: only TiDB's have the same form in every API version. */
  readonly hasOtherKeys: boolean;
  /** Whether a key could be one of open(), which may begin with the same letter as TiDB's. */
  readonly hasProgramKeys: boolean;
  /** Of the raw pairs of API V2; otherwise 0. */
  readonly newestRawTs: bigint;
}

export interface DownloadDeps {
  readonly storage: ExternalStorage;
  readonly storeVersion: ApiVersion;
  readonly pace: Pace;
  /** Gets each entry, and what is known up to it. If it returns a promise, the reading waits for that. */
  readonly take?: (key: Uint8Array, value: Uint8Array, found: Downloaded) => Promise<void> | undefined;
}

class EntryChecks {
  readonly found = {
    entries: 0,
    bytes: 0,
    firstKey: EMPTY_BYTES,
    lastKey: EMPTY_BYTES,
    hasOtherKeys: false,
    hasProgramKeys: false,
    newestRawTs: 0n,
  };

  constructor(
    private readonly download: Download,
    private readonly storeVersion: ApiVersion,
  ) {}

  /** Counts a rewritten key, and returns the value to store with it. */
  accept(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const { found } = this;
    if (found.entries === 0) found.firstKey = key;
    else if (compareBytes(found.lastKey, key) >= 0) throw badFormat(key, "the keys do not ascend");
    try {
      const value = this.checkedValue(key, stored);
      found.entries++;
      found.bytes += key.length + value.length;
      found.lastKey = key;
      found.hasOtherKeys ||= keyModeOf(API_VERSION.V1, key) !== "tidb";
      found.hasProgramKeys ||= tidbPrefixOf(key) === undefined;
      return value;
    } catch (error) {
      if (!(error instanceof TikvError)) throw error;
      const hint = "it may be the backup of a cluster with another storage.api-version or enable-ttl";
      throw badFormat(key, `${error.message}; ${hint}`);
    }
  }

  private checkedValue(key: Uint8Array, value: Uint8Array): Uint8Array {
    const { found, storeVersion } = this;
    const { cf, isRaw, rule } = this.download;
    const isV2 = storeVersion === API_VERSION.V2;
    const isRecord = cf === "write" && (isV2 || !isRaw);
    if (isV2 || isRecord) keyToRawVersioned(key);
    if (isRecord) {
      const write = parseWrite(value);
      if (rule.newTs === 0n) return withoutFence(write, value);
      const unmarked = { hasOverlappedRollback: false, gcFence: undefined };
      return encodeWrite({ ...write, ...unmarked, startTs: rule.newTs });
    }
    if (keyModeOf(storeVersion, key) !== "raw") return value;
    decodeRawValue(storeVersion, value);
    if (isV2 && keyTs(key) > found.newestRawTs) found.newestRawTs = keyTs(key);
    return value;
  }
}

function badFormat(key: Uint8Array, what: string): TikvError {
  return new TikvError("KV:SstImporter:BadFormat", `key ${shownKey(key)}: ${what}`);
}

/** Returns the region key of an entry of a table, as a view. */
function regionKeyOf(stored: Uint8Array): Uint8Array {
  const end = stored.length - KEY_TRAILER_BYTES;
  if (end < 1 || !isDataKey(stored)) throw badFormat(stored, "it is not a TiKV data key");
  if (stored[end] !== KIND_PUT) throw badFormat(stored, "a backup holds only puts");
  return stored.subarray(1, end);
}

async function readEntries(table: RemoteTable, download: Download, deps: DownloadDeps): Promise<Downloaded> {
  const entries = new EntryChecks(download, deps.storeVersion);
  const range = rangeInFile(download);
  for await (const block of table.blocksOf(range)) {
    const cursor = new BlockCursor(block);
    while (cursor.next()) {
      const old = regionKeyOf(cursor.key);
      const key = keyInRange(old, range.start, range.end) && rewriteKey(old, download.rule);
      if (!key) continue;
      const value = entries.accept(key, cursor.value);
      const taken = deps.take?.(key, value, entries.found);
      if (taken !== undefined) await taken;
    }
  }
  return entries.found;
}

/** Returns an error whose message names the file, and says what may be wrong. */
function explained(place: string, { cipher }: Download, thrown: unknown): unknown {
  const error = namingFile(place, thrown);
  if (!(error instanceof TikvError)) return error;
  if (error.code.startsWith("KV:")) return new TikvError(error.code, `${place}: ${error.message}`);
  if (!error.message.endsWith("no table magic")) return error;
  // After these words of RocksDB, BR tries a file once more without its key.
  const cause =
    cipher === undefined
      ? "it is cut off, encrypted, or not an SST file"
      : "it is cut off, or the key is wrong (Engine Engine: Corruption: Bad table magic number)";
  return new TikvError(error.code, `${error.message}; ${cause}`);
}

/** Throws a TikvError that names the file. */
export async function readDownload(download: Download, deps: DownloadDeps): Promise<Downloaded> {
  const { length, name } = download;
  const place = deps.storage.placeOf(name);
  const file = await deps.storage.open(name);
  if (file === undefined) {
    const hint = "every store must see all files of a backup";
    throw new TikvError("RUTILE:ExternalStorage:Failed", `${place} does not exist; ${hint}`);
  }
  try {
    if (length !== 0 && file.size !== length) {
      throw damaged(place, undefined, `it has ${file.size} bytes instead of ${length}`);
    }
    return await readEntries(new RemoteTable(place, file, download, deps.pace), download, deps);
  } catch (error) {
    throw explained(place, download, error);
  } finally {
    await file.close();
  }
}
