/** The check before the start that a data directory can be written to. */
import { accessSync, closeSync, constants, openSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { makeDirectory } from "../../base/os/index.js";
import { noSpaceError } from "../../engine/index.js";

/** Creates `path` if missing and writes into it. Errs with RUTILE:Engine:Io, naming path and flag. */
export function checkDataDir(path: string): void {
  const probe = join(path, `.write-probe-${process.pid}`);
  try {
    makeDirectory(path);
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
    closeSync(openSync(probe, "w"));
    unlinkSync(probe);
  } catch (cause) {
    rethrowAssertion(cause);
    const full = noSpaceError(path, cause);
    if (full !== undefined) throw full;
    const why = `cannot use the data directory ${path}: ${errorMessage(cause)}`;
    const text = `${why}; make it writable, or choose another --data-dir`;
    throw new TikvError("RUTILE:Engine:Io", text, { cause });
  }
}
