/** Other versions of Node, from the package registry. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { cached } from "../support/cache.js";
import type { Run } from "./runs.js";

async function fetchNode(major: number): Promise<string> {
  const name = `node-${process.platform}-${process.arch}`;
  const folder = await cached(`node${major}`, [name], (into) => {
    const flags = ["--silent", "--no-save", "--no-package-lock", "--prefix", into];
    execFileSync("npm", ["install", ...flags, `${name}@${major}`]);
  });
  return join(folder, "node_modules", name, "bin/node");
}

/** Returns the path of each major version that `runs` ask for, unless it is the running one. */
export async function nodesFor(runs: readonly Run[]): Promise<Map<number, string>> {
  const paths = new Map<number, string>();
  for (const major of new Set(runs.flatMap(({ node }) => node ?? []))) {
    if (major !== Number.parseInt(process.versions.node, 10)) paths.set(major, await fetchNode(major));
  }
  return paths;
}
