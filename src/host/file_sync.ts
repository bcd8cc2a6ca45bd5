/** Syncs files by their descriptors, because the FileHandle of Yarn's Plug'n'Play cannot sync. */
import { fdatasync, fsync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { promisify } from "node:util";

export function syncFile({ fd }: FileHandle): Promise<void> {
  return promisify(fsync)(fd);
}

export function syncFileData({ fd }: FileHandle): Promise<void> {
  return promisify(fdatasync)(fd);
}
