/** A process may have no file descriptor left for a while. What cannot be tried twice looks for spare ones first. */
import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { errorMessage, rethrowAssertion, TikvError } from "../index.js";

/** Enough for RocksDB's next log and tables, or for the files that an import reads at once. */
const SPARE_FILES = 16;

/** Returns whether an error of RocksDB or of Node says that no descriptor was left. */
export function lacksFiles(error: unknown): boolean {
  return /too many open files|no file descriptors available|\bE[MN]FILE\b/i.test(errorMessage(error));
}

export function hasSpareFiles(): boolean {
  const files: number[] = [];
  try {
    while (files.length < SPARE_FILES) files.push(openSync(devNull, "r"));
    return true;
  } catch (error) {
    rethrowAssertion(error);
    return !lacksFiles(error);
  } finally {
    for (const file of files) closeSync(file);
  }
}

/**
 * Returns a function that runs `load` once, for a step whose failure would last: Node never repeats an import that
 * has failed. While descriptors are short, it rejects with RUTILE:Client:StoreUnavailable instead.
 */
export function onceWithFiles<T>(load: () => Promise<T>): () => Promise<T> {
  let loading: Promise<T> | undefined;
  return async () => {
    if (loading === undefined && !hasSpareFiles()) {
      const text = "this process has too many open files; try again when it has closed some, or raise ulimit -n";
      throw new TikvError("RUTILE:Client:StoreUnavailable", text);
    }
    loading ??= load();
    return loading;
  };
}
