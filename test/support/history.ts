/** Files of earlier commits, read from git's history. */
import { execFileSync, spawnSync } from "node:child_process";
import { ROOT } from "../tidy/sources.js";
import { requires } from "./requires.js";

const git = (...args: string[]): string => execFileSync("git", args, { cwd: ROOT, encoding: "utf8" });

/**
 * Returns whether the checkout has the commit, and prints a SKIP line if not. That is no failure even under
 * RUTILE_REQUIRE_ALL, because nothing can be installed to mend a shallow clone.
 */
export function commitPresent(commit: string): boolean {
  const isThere = (): boolean => spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).status === 0;
  return requires(`commit ${commit} in git's history`, isThere, { isOptional: true });
}

export const textAt = (commit: string, path: string): string => git("show", `${commit}:${path}`);

/** Returns the files that are at or below `paths`. */
export const filesAt = (commit: string, ...paths: string[]): string[] =>
  git("ls-tree", "-r", "--name-only", commit, ...paths)
    .trimEnd()
    .split("\n");
