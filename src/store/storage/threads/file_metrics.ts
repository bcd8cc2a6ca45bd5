/** The metrics of backups, downloads and ingestions, with TiKV's names. */
import { exponentialBuckets, Meters } from "../../../base/index.js";

const BYTES = exponentialBuckets(32, 2, 24);
const SECONDS = exponentialBuckets(0.001, 2, 20);

export class FileMetrics extends Meters {
  private readonly backupBytes = this.histogram(
    "tikv_backup_range_size_bytes{cf}",
    "Sizes of the files that backups have stored.",
    BYTES,
  );
  private readonly backupSeconds = this.histogram(
    "tikv_backup_range_duration_seconds{type}",
    "Time that the backup of one Region has taken.",
    SECONDS,
  );
  private readonly backupErrors = this.counter(
    "tikv_backup_error_counter{error}",
    "Ranges whose backup has failed; BR asks again after a lock or a region error.",
  );
  private readonly downloadBytes = this.histogram(
    "tikv_import_download_bytes",
    "Bytes of pairs in each download.",
    BYTES,
  );
  private readonly ingestBytes = this.histogram(
    "tikv_import_ingest_bytes",
    "Bytes of pairs in each download that was ingested.",
    BYTES,
  );
  private readonly importErrors = this.counter(
    "tikv_import_error_counter{type}",
    "Downloads and ingestions that have failed.",
  );

  onBackupFile(cf: string, bytes: number): void {
    this.backupBytes.observe(bytes, { cf });
  }

  onBackupRange(elapsedMs: number): void {
    this.backupSeconds.observe(elapsedMs / 1000, { type: "scan" });
  }

  onBackupError(error: string): void {
    this.backupErrors.inc(1, { error });
  }

  onImported(type: "download" | "ingest", bytes: number): void {
    (type === "download" ? this.downloadBytes : this.ingestBytes).observe(bytes);
  }

  onImportError(type: "download" | "ingest"): void {
    this.importErrors.inc(1, { type });
  }
}
