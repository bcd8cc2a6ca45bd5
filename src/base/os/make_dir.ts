/** Creates directories without Node's `recursive`, which never returns for some paths in /proc. */
import { mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { folderMode } from "./modes.js";

/** Creates `path` and its missing parents, private as `folderMode` says; throws the operating system's error. */
export function makeDirectory(path: string): void {
  const mode = folderMode(path);
  try {
    mkdirSync(path, mode);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST" && statSync(path).isDirectory()) return;
    const parent = dirname(path);
    if (code !== "ENOENT" || parent === path) throw error;
    makeDirectory(parent);
    mkdirSync(path, mode);
  }
}
