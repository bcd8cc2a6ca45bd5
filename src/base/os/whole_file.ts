/**
 * Gives a file new content by a rename: readers, and a start after a power cut, find all of the old content or all
 * of the new. All functions throw what the file system throws.
 */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { type FileHandle, open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { threadId } from "node:worker_threads";
import { syncDirectory, syncFileData, syncNames, syncPath, throwIfDiskFault } from "./file_sync.js";

/** Of the file that becomes the new content. The next write takes over one that a kill has left. */
export const NEW_SUFFIX = ".new";

interface FolderOptions {
  /** Whether the file may lie in a folder that cannot be synced. Never for a store or a backup's manifest. */
  readonly takesAnyFolder?: boolean;
}

export interface ReplaceOptions extends FolderOptions {
  readonly mode?: number;
  /** Whether other processes or threads may write the file at the same time. */
  readonly isShared?: boolean;
  /** False for a file that a power cut may take or damage. */
  readonly isDurable?: boolean;
}

export function replaceFileSync(
  path: string,
  content: string | Uint8Array,
  { isDurable = true, isShared = false, mode, takesAnyFolder }: ReplaceOptions = {},
): void {
  const temporary = `${path}${isShared ? `.${process.pid}-${threadId}` : ""}${NEW_SUFFIX}`;
  try {
    writeFileSync(temporary, content, { mode });
    if (isDurable) syncPath(temporary);
    renameSync(temporary, path);
  } catch (error) {
    try {
      rmSync(temporary, { force: true });
    } catch {
      // The first error names the cause.
    }
    throw error;
  }
  try {
    if (isDurable) syncNames(dirname(path));
  } catch (error) {
    // Assertions: none, only Node runs here.
    if (!takesAnyFolder) throw error;
    throwIfDiskFault(error);
  }
}

/** As replaceFileSync, on the thread pool. */
export async function replaceFile(
  path: string,
  content: string | Uint8Array,
  options: Pick<ReplaceOptions, "mode" | "takesAnyFolder"> = {},
): Promise<void> {
  const file = await open(path + NEW_SUFFIX, "w", options.mode);
  try {
    await file.writeFile(content);
    await finishFile(file, path + NEW_SUFFIX, path, options);
  } finally {
    await file.close();
  }
}

/** Closes a file that was written piece by piece, and makes it durable under `path`. */
export async function finishFile(
  file: FileHandle,
  temporary: string,
  path: string,
  { takesAnyFolder }: FolderOptions = {},
): Promise<void> {
  await syncFileData(file);
  await file.close();
  await rename(temporary, path);
  // Assertions: none, only Node runs here.
  await syncDirectory(dirname(path)).catch(takesAnyFolder ? throwIfDiskFault : undefined);
}
