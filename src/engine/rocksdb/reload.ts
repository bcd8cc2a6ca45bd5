/**
 * Loads the npm binding in a process that may have loaded it before. The library registers itself when it
 * is first mapped. Node forgets that when the last thread that loaded it ends, but the library stays
 * mapped, and so can never be loaded again. A copy under another name can.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { bindingFile, loadBinding, unavailable } from "./binary.js";
import { checkExecutable, firstPlaced, IN_MEMORY, nameOfCopy } from "./copies.js";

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
  try {
    const [name, bytes] = [nameOfCopy(file), readFileSync(file)];
    const fromMemory = (): string => {
      const copy = IN_MEMORY.keep(name, bytes);
      loadBinding(copy);
      return copy;
    };
    // Memory comes last, because each copy stays until the process ends.
    const fromFolders = [dirname(file), tmpdir()].map((parent) => () => loadBelow(parent, name, bytes));
    return firstPlaced([...fromFolders, fromMemory]);
  } catch (error) {
    throw unavailable(error);
  }
}

/** Loads a copy from a new folder in `parent`, and returns the path that it had. */
function loadBelow(parent: string, name: string, bytes: Uint8Array): string {
  const folder = mkdtempSync(join(parent, "rutile-again-"));
  const copy = join(folder, name);
  try {
    writeFileSync(copy, bytes, { mode: 0o755 });
    checkExecutable(copy);
    loadBinding(copy);
    return copy;
  } finally {
    // The linker knows a mapped library by its name, and needs no file for it.
    rmSync(folder, { recursive: true, force: true });
  }
}
