/** The metrics of backups, downloads and ingestions, with TiKV's names. */
import {
  type Counter,
  exponentialBuckets,
  type Histogram,
  type MetricsRegistry,
} from "../../base/index.js";

const BYTES = exponentialBuckets(32, 2, 24);
const SECONDS = exponentialBuckets(0.001, 2, 20);

export class FileMetrics {
  private readonly backupBytes: Histogram;
  private readonly backupSeconds: Histogram;
  private readonly backupErrors: Counter;
  private readonly downloadBytes: Histogram;
  private readonly ingestBytes: Histogram;
  private readonly importErrors: Counter;

  constructor(registry: MetricsRegistry) {
    this.backupBytes = registry.histogram({
      name: "tikv_backup_range_size_bytes",
      help: "Sizes of the files that backups have stored.",
      labelNames: ["cf"],
      buckets: BYTES,
    });
    this.backupSeconds = registry.histogram({
      name: "tikv_backup_range_duration_seconds",
      help: "Time that the backup of one Region has taken.",
      labelNames: ["type"],
      buckets: SECONDS,
    });
    this.backupErrors = registry.counter({
      name: "tikv_backup_error_counter",
      help: "Ranges whose backup has failed; BR asks again after a lock or a region error.",
      labelNames: ["error"],
    });
    this.downloadBytes = registry.histogram({
      name: "tikv_import_download_bytes",
      help: "Bytes of pairs in each download.",
      buckets: BYTES,
    });
    this.ingestBytes = registry.histogram({
      name: "tikv_import_ingest_bytes",
      help: "Bytes of pairs in each download that was ingested.",
      buckets: BYTES,
    });
    this.importErrors = registry.counter({
      name: "tikv_import_error_counter",
      help: "Downloads and ingestions that have failed.",
      labelNames: ["type"],
    });
  }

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
