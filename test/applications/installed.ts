/** Which versions of the applications the tests run, and where `install.ts` puts them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Test, test } from "uvu";
import { cacheFolderOf } from "../support/cache.js";
import { requires } from "../support/requires.js";

/** The version of SeaweedFS is in filer/go.mod. */
export const VERSIONS = { kubernetes: "1.34.3", python: "0.0.4", seaweedfs: "module" } as const;

export type Application = keyof typeof VERSIONS;

export function folderOf(application: Application): string {
  return cacheFolderOf(application, [VERSIONS[application]]);
}

/** Returns the file that is written at the end of an installation. */
export function markOf(application: Application): string {
  return join(folderOf(application), "installed");
}

/** Returns `test`, or `test.skip` if the application is missing. */
export function testWith(application: Application): Test["skip"] {
  const isThere = () => existsSync(markOf(application));
  return requires(`${application}, from test/applications/install.ts`, isThere) ? (test as Test["skip"]) : test.skip;
}
