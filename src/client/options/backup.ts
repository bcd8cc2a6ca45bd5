/** What `backup()` takes and returns, and what it tells the thread that does the work. */
import type { ErrorCode } from "../../base/index.js";
import type { IpcTarget } from "../../rpc/ipc/index.js";
import type { TlsOptions } from "../tls.js";

export interface BackupOptions {
  /** Interrupts the backup. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Interrupts it after so many ms.
   * @default Infinity
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Encrypts the backup with the key in this file.
   * @default backup.key-path in the config of open()
   */
  readonly keyFile?: string | undefined;
}

export interface BackupResult {
  /** The backup has what was committed up to it. */
  readonly timestamp: bigint;
  readonly pairs: number;
  /** What the store has and the backup does not, in words. */
  readonly leftOut: readonly string[];
}

/** How the continuous backup fares. */
export interface BackupStatus {
  /** The newest point in time that can be restored; undefined if there is none yet. */
  readonly timestamp: bigint | undefined;
  /** The same, to the millisecond. */
  readonly time: Date | undefined;
  /**
   * The backup has all commits that are older. If none is restorable, it counts from when the backup was turned on.
   */
  readonly lagMs: number;
  /** What is wrong, and what to do; undefined while the backup is sound and in time. */
  readonly fault: string | undefined;
}

/** The backups of one client. */
export interface Backups {
  run(target: string | URL, options: BackupOptions): Promise<BackupResult>;
  /** Interrupts those that run, and waits for their end. */
  close(): Promise<void>;
}

export type BackupSource =
  | { readonly ipcTarget: IpcTarget }
  | { readonly pdEndpoints: readonly string[]; readonly tls: TlsOptions | undefined };

export interface BackupTask {
  readonly source: BackupSource;
  readonly target: string;
  readonly keyFile: string | undefined;
}

export type BackupOutcome = BackupResult | { readonly code: ErrorCode; readonly message: string };
