/**
 * A synced write to the disk of a directory that passes RocksDB by. It tells a disk that hangs or is slow
 * from an engine that holds writes back for its compactions.
 */
import { type FileHandle, open, unlink } from "node:fs/promises";
import { join } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { syncFileData } from "../../base/os/index.js";

/** The file loses its name at once, so that copies of the directory do not meet it. */
const PROBE_FILE = "RUTILE_PROBE";

export class DiskProbe {
  private file: FileHandle | undefined;
  private last = Promise.resolve();

  constructor(private readonly directory: string) {}

  /** See Engine.probeDisk. */
  run(): Promise<void> {
    // A disk that refuses has answered. The engine's own writes report one that fails or is full.
    this.last = this.write().catch(rethrowAssertion);
    return this.last;
  }

  async close(): Promise<void> {
    await this.last;
    await this.file?.close().catch(rethrowAssertion);
  }

  private async write(): Promise<void> {
    if (this.file === undefined) {
      const path = join(this.directory, PROBE_FILE);
      this.file = await open(path, "w");
      await unlink(path);
    }
    await this.file.write("?", 0);
    await syncFileData(this.file);
  }
}
