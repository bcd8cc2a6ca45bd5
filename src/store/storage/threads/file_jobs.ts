/** What a store asks of a file thread, and what the thread asks back while it works. */

import type { KeyRange, Result } from "../../../base/index.js";
import type { AllowedStorage } from "../../../engine/external_storage/index.js";
import type { ApiVersion } from "../../../format/codec/index.js";
import type { BackupPiece, Download, Downloaded, RangeBackup, StoredBlock } from "../../br/index.js";
import type { MvccCf, ReadError } from "../../mvcc/index.js";
import type { LentRegion } from "../region/kv_engine.js";

export interface BackupJob {
  readonly kind: "backup";
  readonly backup: RangeBackup;
  /** Undefined: the engine cannot lend its snapshot, so the thread asks for entries. */
  readonly region: LentRegion | undefined;
}

export interface DownloadJob {
  readonly kind: "download";
  readonly download: Download;
  readonly storeVersion: ApiVersion;
  /** If given, the entries are written, in batches of about this size. */
  readonly batchBytes?: number;
}

export type Job = BackupJob | DownloadJob;

export type JobResult<J extends Job> = J extends BackupJob ? ReadError | undefined : Downloaded;

/** The store's side of a job. A method that throws ends the job. */
export interface JobHost {
  pace(bytes: number): Promise<void>;
  readEntries(cf: MvccCf, range: KeyRange): Promise<StoredBlock>;
  onPiece(piece: BackupPiece): Promise<void>;
  /** `records` is a write batch; `found` covers at least its entries. */
  write(records: Uint8Array, found: Downloaded): Promise<void>;
}

/** A thread waits for the answer to one question before it asks the next. */
export type FromThread =
  | { readonly kind: "ask"; readonly method: keyof JobHost; readonly args: readonly unknown[] }
  | { readonly kind: "done"; readonly outcome: Result<unknown, string> };

export type ToThread =
  | { readonly kind: "run"; readonly job: Job; readonly allowed: AllowedStorage }
  | { readonly kind: "answer"; readonly value: unknown }
  /** It takes the place of any answer that is due. */
  | { readonly kind: "abort" };
