/** What a backup and a download are asked for, and what they answer. All of it is plain data. */
import type { KeyRange } from "../../base/index.js";
import type { StorageLocation } from "../../engine/external_storage/index.js";
import type { ApiVersion } from "../../format/codec/index.js";
import type { Compression } from "../../format/sst/index.js";
import type { MvccCf } from "../mvcc/index.js";
import type { RawSums } from "../raw/index.js";
import type { Cipher } from "./cipher.js";

/** The newest version of each key in `(startTs, endTs]`. A `startTs` of 0 makes a full backup. */
export interface TxnSelection {
  readonly kind: "txn";
  readonly startTs: bigint;
  readonly endTs: bigint;
  /** As in ReadPoint. */
  readonly bypassLocks: readonly bigint[];
  readonly accessLocks: readonly bigint[];
}

/** The raw pairs that are alive. */
export interface RawSelection {
  readonly kind: "raw";
  readonly cf: MvccCf;
  readonly storeVersion: ApiVersion;
  /** The form of the pairs in the files: the store's own, or V2. */
  readonly fileVersion: ApiVersion;
}

export interface FileOptions {
  readonly location: StorageLocation;
  readonly compression: Compression;
  readonly compressionLevel: number;
  readonly cipher: Cipher | undefined;
}

/** The backup of a range that lies in one region. */
export interface RangeBackup extends FileOptions {
  readonly selection: TxnSelection | RawSelection;
  /** In user keys, and as the region stores them. */
  readonly range: KeyRange;
  readonly storedRange: KeyRange;
  /** The beginning of the names of its files: store, region and the region's version. */
  readonly namePrefix: string;
  readonly nowMs: number;
  /** Bytes of pairs after which new files begin. */
  readonly pieceBytesMax: number;
}

export interface BackupFile extends RawSums {
  readonly name: string;
  readonly cf: MvccCf;
  /** Of the stored bytes. */
  readonly size: number;
  readonly sha256: Uint8Array;
  /** Empty without encryption. */
  readonly cipherIv: Uint8Array;
}

/** A range of user keys that is backed up. Without data it has no files. */
export interface BackupPiece extends KeyRange {
  readonly files: readonly BackupFile[];
  /** The same range in the keys of the files, which differ after a conversion to API V2. */
  readonly fileRange: KeyRange;
}

/** How the keys of a file become those of this cluster. A timestamp of 0 means "none". */
export interface RewriteRule {
  /** Whether the prefixes and the range are user keys. Otherwise they are encoded, as stored. */
  readonly isOnUserKeys: boolean;
  readonly oldPrefix: Uint8Array;
  readonly newPrefix: Uint8Array;
  readonly newTs: bigint;
  readonly ignoreAfterTs: bigint;
  readonly ignoreBeforeTs: bigint;
}

/** The part of a file that belongs into one region. */
export interface Download {
  readonly location: StorageLocation;
  readonly name: string;
  /** 0: unknown. */
  readonly length: number;
  readonly cipher: Cipher | undefined;
  readonly cipherIv: Uint8Array;
  readonly cf: "default" | "write";
  readonly isRaw: boolean;
  /** In rewritten keys. An empty end is open. */
  readonly range: KeyRange;
  readonly isEndExclusive: boolean;
  readonly rule: RewriteRule;
}

/** Resolves when so many bytes may go to the storage or come from it. Rejects if the work must end. */
export type Pace = (bytes: number) => Promise<void>;
