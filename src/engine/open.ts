/**
 * Opens the engine that the configuration names; the only place that chooses a binding. A binding's
 * library is loaded only when the binding is chosen: a process that loads both RocksDBs aborts.
 */

import { resolve } from "node:path";
import { assert, errorMessage, rethrowAssertion, TikvError } from "../base/index.js";
import { sleep } from "../base/timers/index.js";
import { lockedError, lockHolder } from "./directory/holder.js";
import { type DirectoryLock, lockDirectory } from "./directory/lock.js";
import { lastOpeningOf } from "./directory/openings.js";
import { lockAfterReaders, watchForWriter } from "./directory/readers.js";
import { noSpaceError } from "./disk_full.js";
import { prepareDirectory, prepareMarker } from "./format.js";
import { librocksdbPresent, loadLibrocksdb } from "./librocksdb/api.js";
import { openLibrocksdbEngine } from "./librocksdb/engine.js";
import { openMemoryEngine } from "./memory/engine.js";
import { OverlayEngine } from "./read_only/engine.js";
import { openRocksdbEngine, ROCKSDB_TUNING } from "./rocksdb/engine.js";
import { sharedWorker } from "./rocksdb/thread.js";
import type { Engine, EngineBinding, EngineOptions, ReadOnlyOptions } from "./types.js";

/**
 * RocksDB replaces CURRENT at each start, which Windows refuses while anybody has that file open: a virus scanner, or a
 * process that only checks whether the directory holds a store. The directory is then as after a crash during a start.
 */
const CURRENT_IN_USE = /Failed to rename: .*CURRENT: /;
const RENAME_DELAYS_MS = [20, 50, 100, 200, 400, 800, 1600];

/** The binding whose RocksDB this process has loaded; closing an engine does not unload it. */
let loadedBinding: EngineBinding | undefined;

/**
 * Returns an open engine. Creates the directory if it is missing, unless it is to be read only.
 * Errs with TikvError: RUTILE:Engine:Locked, Corruption, Format, Unavailable or Io.
 */
export async function openEngine(options: EngineOptions): Promise<Engine> {
  for (const delayMs of RENAME_DELAYS_MS) {
    try {
      return await openOnce(options);
    } catch (error) {
      rethrowAssertion(error);
      if (!CURRENT_IN_USE.test(errorMessage(error))) throw error;
    }
    await sleep(delayMs);
  }
  return openOnce(options);
}

async function openOnce(options: EngineOptions): Promise<Engine> {
  const binding = chooseBinding(options);
  if (binding === "memory") return openMemoryEngine(options.onFatal);
  assert(options.path !== "", "an engine on disk has a directory");
  claimProcess(binding, options.library);
  const onDisk = {
    ...options,
    onFatal: (error: Error) => options.onFatal(noSpaceError(options.path, error) ?? error),
  };
  let lock: DirectoryLock | undefined;
  try {
    const { path, readOnly } = options;
    if (readOnly === undefined) prepareDirectory(path);
    // When a worker thread ends, the bundled engine closes its databases. Those of librocksdb may run on.
    const outlivesThread = binding === "librocksdb";
    lock = readOnly ? lockForReading(path, outlivesThread, readOnly) : await lockAfterReaders(path, outlivesThread);
    await prepareMarker(path, readOnly !== undefined);
    const previous = lastOpeningOf(lock.pinnedPath);
    const engine = await (binding === "librocksdb"
      ? openLibrocksdbEngine(onDisk, lock)
      : openRocksdbEngine(onDisk, lock));
    const openings = { previous, current: lastOpeningOf(lock.pinnedPath) };
    return Object.assign(readOnly ? new OverlayEngine(engine, options.onFatal) : engine, { openings });
  } catch (error) {
    lock?.release();
    // An older version holds only RocksDB's lock, and its files change while the check reads them.
    const looksDamaged = error instanceof TikvError && error.code === "RUTILE:Engine:Corruption";
    if (looksDamaged && lockHolder(options.path) !== undefined) {
      throw lockedError(options.path, error);
    }
    throw noSpaceError(options.path, error) ?? typed(options.path, error);
  }
}

type BindingChoice = Pick<EngineOptions, "binding" | "library">;

/** Loads the binding and starts its thread, for an `openEngine` that follows after other work. */
export function prepareEngine(choice: BindingChoice): void {
  try {
    const binding = chooseBinding(choice);
    if (binding !== "memory") claimProcess(binding, choice.library);
    if (binding === "rocksdb") sharedWorker(ROCKSDB_TUNING.workerUrl);
  } catch (error) {
    rethrowAssertion(error);
    // `openEngine` meets it again.
  }
}

function lockForReading(path: string, outlivesThread: boolean, { onWanted }: ReadOnlyOptions): DirectoryLock {
  const lock = lockDirectory(path, outlivesThread, true);
  const watch = onWanted && watchForWriter(lock.pinnedPath, onWanted);
  const release = (): void => {
    watch?.stop();
    lock.release();
  };
  return { ...lock, release };
}

function typed(path: string, error: unknown): TikvError {
  if (error instanceof TikvError) return error;
  const text = `${path} cannot be used as a data directory: ${errorMessage(error)}`;
  return new TikvError("RUTILE:Engine:Io", text, { cause: error });
}

/** Returns the binding that "auto" stands for on this machine. */
function chooseBinding({ binding, library }: BindingChoice): EngineBinding {
  if (binding !== "auto") return binding;
  if (library) return "librocksdb";
  return loadedBinding ?? (librocksdbPresent() ? "librocksdb" : "rocksdb");
}

/** Refuses a second RocksDB. A program can ask for one: `rutile/testing` runs clusters in its process. */
function claimProcess(binding: EngineBinding, library: string | undefined): void {
  if (loadedBinding !== undefined && loadedBinding !== binding) {
    const text =
      `cannot open the binding ${binding}: this process has loaded ${loadedBinding}; ` +
      "use one engine.binding in a process";
    throw new TikvError("RUTILE:Engine:Unavailable", text);
  }
  if (binding === "librocksdb" && library) loadLibrocksdb(resolve(library));
  // A library that is missing leaves the process free for the other.
  if (binding === "rocksdb" || librocksdbPresent()) loadedBinding = binding;
}
