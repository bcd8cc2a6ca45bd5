/** Builds that outlive a checkout, named by a hash of their inputs. The folder can be deleted between runs. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

/** test/hosts/install.sh and .ci/run name the same folder. */
export const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "rutile-tests");

export function cacheFolderOf(name: string, inputs: readonly string[]): string {
  const hash = createHash("sha256").update(JSON.stringify(inputs)).digest("hex");
  return join(CACHE, `${name}-${hash.slice(0, 16)}`);
}

/** Returns the folder of a build, which `build` fills unless it is there. Processes may race for it. */
export async function cached(
  name: string,
  inputs: readonly string[],
  build: (folder: string) => unknown,
): Promise<string> {
  const folder = cacheFolderOf(name, inputs);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  // The folder gets its name last, so that a build that was cut off is never used.
  const unfinished = mkdtempSync(join(CACHE, "unfinished-"));
  try {
    await build(unfinished);
    renameSync(unfinished, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}
