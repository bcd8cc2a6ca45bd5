/** Programs of earlier commits, built from git's history into build/old and kept there. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { ROOT } from "../../tidy/sources.js";
import type { Program } from "./host.js";

const CACHE = join(ROOT, "build/old");
const MAIN = "build/js/src/cli/main.js";
const ARCHIVE_BYTES_MAX = 256 << 20;

/** These run their kernels as JavaScript twins, which later programs do not contain. */
const WITH_TWINS = ["74b8804", "f8c8a979"];

/** Builds without checking types, and if possible without WebAssembly: both take long. */
function build(commit: string, folder: string): void {
  const paths = ["package.json", "tsconfig.json", "asconfig.json", "assembly", "proto", "src"];
  const options = { cwd: ROOT, maxBuffer: ARCHIVE_BYTES_MAX };
  const archive = execFileSync("git", ["archive", commit, ...paths], options);
  execFileSync("tar", ["-x"], { cwd: folder, input: archive });
  symlinkSync("../../../node_modules", join(folder, "node_modules"));
  execFileSync(process.execPath, ["proto/build.mjs"], { cwd: folder });
  if (!WITH_TWINS.includes(commit)) {
    const compiler = ["node_modules/assemblyscript/bin/asc.js", "assembly/index.ts"];
    const flags = ["--target", "release", "--outFile", "build/app/wasm/release.wasm"];
    execFileSync(process.execPath, [...compiler, ...flags], { cwd: folder });
  }
  buildSync({
    absWorkingDir: folder,
    entryPoints: ["src/**/*.ts", "assembly/*abi.ts"],
    outbase: ".",
    outdir: "build/js",
    target: "node20",
    logLevel: "error",
  });
}

/**
 * Returns the program of a commit. Where the checkout lacks the commit, prints a SKIP line and returns
 * undefined. That is no failure even under RUTILE_REQUIRE_ALL, because nothing can be installed to mend a
 * shallow clone.
 */
export function programOf(commit: string): Program | undefined {
  const folder = join(CACHE, commit);
  const program = { main: join(folder, MAIN), env: { KERNEL: "js" } };
  if (existsSync(program.main)) return program;
  if (spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).status !== 0) {
    console.log(`SKIP needs commit ${commit} in git's history`);
    return undefined;
  }
  mkdirSync(CACHE, { recursive: true });
  // The folder gets its name last, so that a build that was cut off is never used.
  const unfinished = mkdtempSync(join(CACHE, "unfinished-"));
  try {
    build(commit, unfinished);
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return program;
}
