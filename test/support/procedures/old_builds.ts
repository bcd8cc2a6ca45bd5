/** Programs of earlier commits, built from git's history into the cache. */

import { execFileSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import type { connect } from "../../../src/client/index.js";
import type { open } from "../../../src/open/index.js";
import { ROOT, textOf } from "../../tidy/sources.js";
import { cached } from "../cache.js";
import { commitPresent } from "../history.js";
import type { Program } from "./host.js";

/** The commit of 0.8.0, from which a rolling upgrade must work. */
export const LAST_RELEASE = "94dd6fb86";

const MAIN = "build/js/src/cli/main.js";
const ARCHIVE_BYTES_MAX = 256 << 20;

/** Builds without checking types, which takes long. */
function build(commit: string, folder: string, packages: string): void {
  const paths = ["package.json", "tsconfig.json", "asconfig.json", "assembly", "proto", "src"];
  const options = { cwd: ROOT, maxBuffer: ARCHIVE_BYTES_MAX };
  const archive = execFileSync("git", ["archive", commit, ...paths], options);
  execFileSync("tar", ["-x"], { cwd: folder, input: archive });
  symlinkSync(join(packages, "node_modules"), join(folder, "node_modules"));
  execFileSync(process.execPath, ["proto/build.mjs"], { cwd: folder });
  const compiler = ["node_modules/assemblyscript/bin/asc.js", "assembly/index.ts"];
  const flags = ["--target", "release", "--outFile", "build/app/wasm/release.wasm"];
  execFileSync(process.execPath, [...compiler, ...flags], { cwd: folder });
  const shared = {
    absWorkingDir: folder,
    outbase: ".",
    outdir: "build/js",
    target: "node26",
    logLevel: "error",
  } as const;
  buildSync({ ...shared, entryPoints: ["src/**/*.ts", "assembly/**/*abi.ts"] });
  buildSync({
    ...shared,
    entryPoints: ["src/**/*.cts"],
    format: "cjs",
    outExtension: { ".js": ".cjs" },
  });
}

/** Returns the program of a commit; undefined, after a SKIP line, where the checkout lacks the commit. */
export async function programOf(commit: string): Promise<Program | undefined> {
  if (!commitPresent(commit)) return undefined;
  // A copy, because the builds outlive this checkout. What only old commits import stays a devDependency.
  const packages = await cached("packages", [textOf("package-lock.json")], (into) =>
    execFileSync("cp", ["-a", join(ROOT, "node_modules"), into]),
  );
  const inputs = [packages, String(build)];
  const folder = await cached(commit, inputs, (into) => build(commit, into, packages));
  return { main: join(folder, MAIN), env: { KERNEL: "js" } };
}

/** Loads the `open` of a program into this process. */
export async function openOf({ main }: Program): Promise<typeof open> {
  return (await import(pathToFileURL(join(main, "../../open/index.js")).href)).open;
}

/** Loads the `connect` of a program into this process. */
export async function connectOf({ main }: Program): Promise<typeof connect> {
  return (await import(pathToFileURL(join(main, "../../client/index.js")).href)).connect;
}
