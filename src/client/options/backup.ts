/** What `backup()` takes and returns, and what it tells the thread that does the work. */
import type { ErrorCode } from "../../base/index.js";
import type { IpcTarget } from "../../rpc/ipc/index.js";
import type { TlsOptions } from "../tls.js";

export interface BackupOptions {
  /** Interrupts the backup. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Interrupts the backup after this many milliseconds.
   * @default Infinity
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Encrypts the backup with the key in this file.
   * @default backup.key-path of open() or of the directory
   */
  readonly keyFile?: string | undefined;
}

export interface BackupResult {
  /** The backup contains everything that was committed up to this timestamp. */
  readonly timestamp: bigint;
  readonly pairs: number;
  /** Descriptions of the data that is in the store but not in the backup. */
  readonly leftOut: readonly string[];
}

/** The status of the continuous backup. */
export interface BackupStatus {
  /** The latest point in time that can be restored; undefined if there is none yet. */
  readonly timestamp: bigint | undefined;
  /** The same point in time as `timestamp`, to the millisecond. */
  readonly time: Date | undefined;
  /**
   * The backup contains all commits that are older than this many milliseconds. If no point in time can be restored,
   * the lag is measured from when the backup was enabled.
   */
  readonly lagMs: number;
  /** Describes what is wrong and what to do; undefined while the backup is healthy and on time. */
  readonly fault: string | undefined;
}

/** The backups of one client. */
export interface Backups {
  run(target: string | URL, options: BackupOptions): Promise<BackupResult>;
  /** Interrupts the running backups, and waits until they have ended. */
  close(): Promise<void>;
}

export type BackupSource =
  { readonly ipcTarget: IpcTarget } | { readonly pdEndpoints: readonly string[]; readonly tls: TlsOptions | undefined };

export interface BackupTask {
  readonly source: BackupSource;
  readonly target: string;
  readonly keyFile: string | undefined;
}

export type BackupOutcome = BackupResult | { readonly code: ErrorCode; readonly message: string };
