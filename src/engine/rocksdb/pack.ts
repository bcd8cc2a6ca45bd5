/**
 * Packs the libraries of the bundled engine for Rutile's own package, with the licences of their
 * parts: `npm run build:native`. Leaves the files that are up to date.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { PACKED_FOLDER, PREBUILDS, type Prebuild, pack, packedFile, packedLibrary } from "./packed.js";

const LICENCES = [
  "LICENSE",
  "deps/rocksdb/rocksdb/LICENSE.Apache",
  "deps/rocksdb/rocksdb/LICENSE.leveldb",
  "deps/snappy/snappy-1.1.7/COPYING",
];

const binding = dirname(createRequire(import.meta.url).resolve("rocksdb/package.json"));

function isUpToDate(build: Prebuild, library: Buffer): boolean {
  try {
    return packedLibrary(build).equals(library);
  } catch (error) {
    rethrowAssertion(error);
    // There is none yet, or an earlier version has written it.
    return false;
  }
}

const texts = LICENCES.map((file) => `== ${file}\n\n${readFileSync(join(binding, file), "utf8")}`);
for (const build of Object.keys(PREBUILDS) as Prebuild[]) {
  const library = readFileSync(join(binding, "prebuilds", PREBUILDS[build]));
  if (isUpToDate(build, library)) continue;
  mkdirSync(PACKED_FOLDER, { recursive: true });
  writeFileSync(join(PACKED_FOLDER, "LICENSES"), texts.join("\n"));
  writeFileSync(packedFile(build), pack(library));
}
