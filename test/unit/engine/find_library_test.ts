/** Which librocksdb files are tried, and what a system without one is told to install. */
import { renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { installCommand } from "../../../src/engine/install_hint.js";
import { loadLibrocksdb } from "../../../src/engine/librocksdb/api.js";
import { libraryCandidates } from "../../../src/engine/librocksdb/find.js";
import { noBinaryText } from "../../../src/engine/rocksdb/binary.js";
import { tmpDir } from "../../support/tmp.js";

const test = suite("find library");

function directoryWith(...versions: string[]): string {
  const directory = tmpDir("lib");
  for (const version of versions) writeFileSync(join(directory, `librocksdb.so.${version}`), "");
  return directory;
}

if (process.platform === "linux") {
  test("every version from 7.7 on is tried: LD_LIBRARY_PATH first, then the system's, oldest first", () => {
    const [chosen, system] = [
      directoryWith("11"),
      directoryWith("6.11", "7.6", "7.6.0", "7", "7.7", "12.3", "9.10", "9.7"),
    ];
    const linkerCache = join(system, "ld.so.cache");
    writeFileSync(linkerCache, "\0librocksdb.so.23\0/opt/librocksdb.so.23\0librocksdb.so.7.8\0");
    const libraryPath = `${join(chosen, "missing")}::${chosen}`;
    assert.equal(libraryCandidates({ libraryPath, linkerCache, directories: [system] }), [
      join(chosen, "librocksdb.so.11"),
      "librocksdb.so.7.8",
      "librocksdb.so.23",
      ...["7", "7.7", "9.7", "9.10", "12.3"].map((version) => join(system, `librocksdb.so.${version}`)),
      "librocksdb.so",
    ]);
  });

  test("a link to an old library is refused without loading it", () => {
    const link = join(directoryWith("7.6.0"), "librocksdb.so.7");
    symlinkSync("librocksdb.so.7.6.0", link);
    assert.throws(() => loadLibrocksdb(link), /version 7\.7 or newer.*so\.7\.6\.0 is too old/);
  });
}

test("the command is that of the system", () => {
  for (const [osRelease, command] of [
    ['VERSION_ID="12"\nID=debian', "apt-get install librocksdb7.8"],
    ['VERSION_ID="13"\nID=debian', "apt-get install librocksdb9.10"],
    ['VERSION_ID="24.04"\nID=ubuntu\nID_LIKE=debian', "apt-get install librocksdb8.9"],
    ['VERSION_ID="22.04"\nID=ubuntu\nID_LIKE=debian', "older than version 7.7"],
    ["ID=raspbian\nID_LIKE=debian", "apt-get install librocksdb-dev"],
    ['ID="rocky"\nID_LIKE="rhel centos fedora"', "dnf install rocksdb (from EPEL)"],
    ["ID=alpine\nVERSION_ID=3.20.3", "apk add rocksdb"],
    ["", "conda-forge"],
  ] as const) {
    assert.match(installCommand({ platform: "linux", osRelease }), command);
  }
  assert.is(installCommand({ platform: "darwin", osRelease: "" }), "brew install rocksdb");
});

test("conda's library comes after LD_LIBRARY_PATH and before the system's", () => {
  const [libraryPath, system, condaPrefix] = [directoryWith("9"), directoryWith("8"), tmpDir()];
  renameSync(directoryWith("11"), join(condaPrefix, "lib"));
  const places = { libraryPath, condaPrefix, linkerCache: "", directories: [system] };
  assert.equal(libraryCandidates(places, "linux").slice(0, 3), [
    join(libraryPath, "librocksdb.so.9"),
    join(condaPrefix, "lib/librocksdb.so.11"),
    join(system, "librocksdb.so.8"),
  ]);
  assert.is(libraryCandidates(places, "darwin")[1], join(condaPrefix, "lib/librocksdb.dylib"));
});

test("a system without a binary is told what to use", () => {
  assert.match(noBinaryText("linux-arm64"), "no binary for linux-arm64");
  assert.match(noBinaryText("linux-arm64"), installCommand());
  assert.not.match(noBinaryText("linux-arm64"), "npm install");
  assert.match(noBinaryText("win32-arm64"), "Node for x64");
});

test.run();
