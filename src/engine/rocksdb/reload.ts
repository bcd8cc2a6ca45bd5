/**
 * Loads the npm binding in a process that may have loaded it before. The library registers itself when it
 * is first mapped. Node forgets that when the last thread that loaded it ends, but the library stays
 * mapped, and so can never be loaded again. A copy under another name can.
 */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { bindingFile, loadBinding } from "./binary.js";

let heldFile: string | undefined;

/**
 * Returns a name under which the threads of this one can load the binding, for as long as this one lives.
 * Throws RUTILE:Engine:Unavailable.
 */
export function holdBinding(): string {
  heldFile ??= load(bindingFile());
  return heldFile;
}

function load(file: string): string {
  try {
    loadBinding(file);
    return file;
  } catch (error) {
    rethrowAssertion(error);
    if (!errorMessage(error).includes("did not self-register")) throw error;
  }
  const folder = newFolderNear(file);
  const copy = join(folder, basename(file));
  try {
    copyFileSync(file, copy);
    loadBinding(copy);
    return copy;
  } finally {
    // The linker knows a mapped library by its name, and needs no file for it.
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The system's temporary folder comes second: it may not allow code to run. */
function newFolderNear(file: string): string {
  try {
    return mkdtempSync(join(dirname(file), "again-"));
  } catch {
    return mkdtempSync(join(tmpdir(), "rutile-native-"));
  }
}
