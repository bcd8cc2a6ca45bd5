/** Options of backups and restores by BR: TiKV's [backup] and [import] keys, and the allowed storage. */
import { MIB } from "../../../base/index.js";
import type { AllowedStorage } from "../../../engine/external_storage/index.js";

export interface BackupOptions {
  /** backup.num-threads. */
  readonly threads: number;
  /** import.num-threads. */
  readonly importThreads: number;
  /** backup.sst-max-size: bytes of pairs after which a backup begins new files. */
  readonly sstMaxSizeBytes: number;
  readonly allowed: AllowedStorage;
}

export const BACKUP_DEFAULTS: BackupOptions = {
  threads: 2,
  importThreads: 2,
  sstMaxSizeBytes: 144 * MIB,
  allowed: { folders: [], endpoints: [], isOneMachine: false },
};
