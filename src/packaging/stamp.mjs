/** Skips a build whose inputs have not changed. For proto/build.mjs and assembly/build.mjs. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const OWN_PATH = fileURLToPath(import.meta.url);
const ROOT = join(dirname(OWN_PATH), "../..");

function fingerprint(paths) {
  const hash = createHash("sha256");
  for (const path of paths) {
    hash.update(relative(ROOT, path)).update("\0").update(readFileSync(path)).update("\0");
  }
  return hash.digest("hex");
}

/**
 * Runs `build`, unless `folder` holds all `outputs` and a stamp of the same `inputs`. Inputs are
 * paths: of the sources, and of each tool's package.json. A build that fails leaves no stamp.
 */
export async function buildIfChanged({ folder, inputs, outputs }, build) {
  const path = join(folder, ".stamp");
  const stamp = fingerprint([OWN_PATH, ...inputs]);
  const isBuilt = [".stamp", ...outputs].every((name) => existsSync(join(folder, name)));
  if (isBuilt && readFileSync(path, "utf8") === stamp) return;
  rmSync(path, { force: true });
  mkdirSync(folder, { recursive: true });
  await build();
  writeFileSync(path, stamp);
}
