/** Installs the applications that are not up to date: `node build/js/test/applications/install.js`. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildFiler } from "../support/interop.js";
import { type Application, folderOf, markOf, VERSIONS } from "./installed.js";

const run = promisify(execFile);

async function install(application: Application, recipe: (folder: string) => Promise<unknown>): Promise<void> {
  if (existsSync(markOf(application))) return;
  console.log(`installing ${application}`);
  const folder = folderOf(application);
  rmSync(folder, { recursive: true, force: true });
  await recipe(folder);
  mkdirSync(folder, { recursive: true });
  writeFileSync(markOf(application), "");
}

await install("kubernetes", (folder) => {
  const wanted = `kubernetes-server=${VERSIONS.kubernetes}`;
  return run("micromamba", ["create", "-y", "-q", "-p", folder, "-c", "conda-forge", wanted]);
});
await install("python", async (folder) => {
  // tikv-client has no build for a later Python.
  await run("micromamba", ["create", "-y", "-q", "-p", folder, "-c", "conda-forge", "python=3.11", "pip"]);
  const flags = ["--disable-pip-version-check", "--only-binary=:all:"];
  await run(join(folder, "bin/python"), ["-m", "pip", "install", ...flags, `tikv-client==${VERSIONS.python}`]);
});
await install("seaweedfs", buildFiler);
