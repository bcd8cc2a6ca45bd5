/**
 * Packs the library of the npm `rocksdb` binding for Rutile's own package, with the licences of its
 * parts: `npm run build:native`. Does nothing if the packed file is up to date.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { PACKED_FILE, pack, packedLibrary } from "./packed.js";

const LICENCES = [
  "LICENSE",
  "deps/rocksdb/rocksdb/LICENSE.Apache",
  "deps/rocksdb/rocksdb/LICENSE.leveldb",
  "deps/snappy/snappy-1.1.7/COPYING",
];

const binding = dirname(createRequire(import.meta.url).resolve("rocksdb/package.json"));
const library = readFileSync(join(binding, "prebuilds/linux-x64/node.napi.glibc.node"));

function isUpToDate(): boolean {
  try {
    return packedLibrary().equals(library);
  } catch {
    // There is none yet, or an earlier version has written it.
    return false;
  }
}

if (!isUpToDate()) {
  const texts = LICENCES.map(
    (file) => `== ${file}\n\n${readFileSync(join(binding, file), "utf8")}`,
  );
  mkdirSync(dirname(PACKED_FILE), { recursive: true });
  writeFileSync(join(dirname(PACKED_FILE), "LICENSES"), texts.join("\n"));
  writeFileSync(PACKED_FILE, pack(library));
}
