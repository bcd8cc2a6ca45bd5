/**
 * Tests that need something from outside npm (librocksdb, etcd, Go, strace …) skip visibly where it
 * is missing, and only through `requires`. With RUTILE_REQUIRE_ALL=1, which `.ci/run` sets, a missing one is a
 * failure, and so is a case that skips without a reason (runner/execute.ts).
 */
import { spawnSync } from "node:child_process";

/**
 * Returns whether `name` is present; prints a SKIP line, or throws under RUTILE_REQUIRE_ALL=1. `isOptional` is for what
 * no script can install: the gate lists such skips at its end.
 */
export function requires(name: string, present: () => boolean, { isOptional = false } = {}): boolean {
  let found = false;
  try {
    found = present();
  } catch {
    found = false;
  }
  if (found) return true;
  if (process.env.RUTILE_REQUIRE_ALL === "1" && !isOptional) throw new Error(`required but missing: ${name}`);
  console.log(`SKIP needs ${name}`);
  return false;
}

/** Returns whether a program is on the PATH. */
export function hasProgram(program: string): boolean {
  return spawnSync("sh", ["-c", `command -v ${program}`]).status === 0;
}

/** Returns whether npm can install packages; skips visibly if not. */
export function registryPresent(): boolean {
  return requires("npm and its registry", () => {
    return spawnSync("npm", ["view", "uvu", "name"], { timeout: 60_000 }).status === 0;
  });
}
