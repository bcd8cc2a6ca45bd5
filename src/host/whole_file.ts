/**
 * Gives a file new content by a rename: readers, and a start after a power cut, find all of the old content or all
 * of the new. All functions throw what the file system throws.
 */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { type FileHandle, open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { threadId } from "node:worker_threads";
import { syncDirectory, syncFileData, syncNames, syncPath } from "./file_sync.js";

/** Of the file that becomes the new content. The next write takes over one that a kill has left. */
export const NEW_SUFFIX = ".new";

export interface ReplaceOptions {
  readonly mode?: number;
  /** Whether other processes or threads may write the file at the same time. */
  readonly isShared?: boolean;
  /** False for a file that a power cut may take or damage. */
  readonly isDurable?: boolean;
}

export function replaceFileSync(
  path: string,
  content: string | Uint8Array,
  { isDurable = true, isShared = false, mode }: ReplaceOptions = {},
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
  if (isDurable) syncNames(dirname(path));
}

/** As replaceFileSync without options, on the thread pool. */
export async function replaceFile(path: string, content: string | Uint8Array): Promise<void> {
  const file = await open(path + NEW_SUFFIX, "w");
  try {
    await file.writeFile(content);
    await finishFile(file, path + NEW_SUFFIX, path);
  } finally {
    await file.close();
  }
}

/** Closes a file that was written piece by piece, and makes it durable under `path`. */
export async function finishFile(file: FileHandle, temporary: string, path: string): Promise<void> {
  await syncFileData(file);
  await file.close();
  await rename(temporary, path);
  await syncDirectory(dirname(path));
}
