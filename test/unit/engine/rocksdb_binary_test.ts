/** The prebuilt RocksDB binary is changed in a few known bytes, and nowhere else. */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { TikvError } from "../../../src/base/index.js";
import { bindingFile, bindingWarning, isCorrected, loadBinding } from "../../../src/engine/rocksdb/binary.js";
import { correctClose, correctIterators } from "../../../src/engine/rocksdb/edits.js";
import { hideSymbols, renameImport } from "../../../src/engine/rocksdb/elf.js";
import { hasCrcInstruction, useCrcInstruction } from "../../../src/engine/rocksdb/fast_crc.js";
import { PREBUILDS, packedLibrary, prebuildFor } from "../../../src/engine/rocksdb/packed.js";
import { crc32c } from "../../../src/format/sst/crc32c.js";

const require = createRequire(import.meta.url);
const REGEX = /regex|St8__detail/;

if (process.platform === "linux") {
  test("hiding symbols changes their visibility only, and is the same when done again", () => {
    const directory = dirname(require.resolve("rocksdb/package.json"));
    const nodeGypBuild = createRequire(join(directory, "binding.js"))("node-gyp-build") as {
      path(directory: string): string;
    };
    const before = readFileSync(nodeGypBuild.path(directory));
    const after = Buffer.from(before);
    const hidden = hideSymbols(after, (name) => REGEX.test(name));
    assert.ok(hidden > 100, `${hidden} symbols`);
    let changed = 0;
    for (let at = 0; at < before.length; at++) {
      if (before[at] === after[at]) continue;
      assert.equal([before[at], after[at]], [0, 2], `byte ${at}`);
      changed++;
    }
    assert.is(changed, hidden);
    const again = Buffer.from(after);
    assert.is(
      hideSymbols(again, (name) => REGEX.test(name)),
      hidden,
    );
    assert.is(Buffer.compare(after, again), 0);
  });
}

test("the iterators of the binaries for Linux and Windows are corrected, in a few bytes, once", () => {
  const directory = dirname(require.resolve("rocksdb/package.json"));
  for (const build of ["linux-x64-glibc", "linux-x64-musl", "win32-x64"] as const) {
    const before = readFileSync(join(directory, "prebuilds", PREBUILDS[build]));
    const after = Buffer.from(before);
    assert.ok(correctIterators(after), `${build} is known`);
    const changed = before.filter((byte, at) => byte !== after[at]).length;
    assert.ok(changed > 1 && changed <= 6, `${build}: ${changed} bytes`);
    assert.not.ok(correctIterators(after), `${build}: nothing is left to correct`);
  }
  const other = Buffer.alloc(1000, 7);
  assert.not.ok(correctIterators(other));
  assert.ok(
    other.every((byte) => byte === 7),
    "an unknown binary stays as it is",
  );
});

test("the close of both libraries for Linux is corrected, once", () => {
  for (const build of ["linux-x64-glibc", "linux-x64-musl"] as const) {
    const bytes = readFileSync(require.resolve(`rocksdb/prebuilds/${PREBUILDS[build]}`));
    assert.equal([correctClose(bytes), correctClose(bytes)], [true, false], build);
  }
});

test("both libraries for Linux can import another function, by a change of one name", () => {
  const [from, to] = ["napi_create_string_utf8", "napi_create_string_latin1"];
  for (const build of ["linux-x64-glibc", "linux-x64-musl"] as const) {
    const before = readFileSync(require.resolve(`rocksdb/prebuilds/${PREBUILDS[build]}`));
    const after = Buffer.from(before);
    renameImport(after, from, to);
    assert.ok(before.filter((byte, at) => byte !== after[at]).length <= to.length + 5);
    assert.throws(() => renameImport(after, from, to), /cannot be replaced/);
    renameImport(after, to, from);
  }
});

test("both processors of macOS get the binding's own library, with its signature", () => {
  assert.equal(["darwin-x64", "darwin-arm64"].map(prebuildFor), ["darwin", "darwin"]);
  const library = packedLibrary("darwin");
  assert.not.ok(correctIterators(library));
  assert.ok(library.equals(readFileSync(require.resolve(`rocksdb/prebuilds/${PREBUILDS.darwin}`))));
});

test("macOS is warned of checksums, and a corrected library of nothing", () => {
  assert.match(bindingWarning("rocksdb.node", "darwin") ?? "", /macOS.*checksums.*brew install/);
  if (process.platform !== "darwin") assert.is(bindingWarning(bindingFile()), undefined);
});

test("the binding loads on this Node", () => {
  assert.is(isCorrected(bindingFile()), process.platform !== "darwin");
  const exports = loadBinding(bindingFile()) as Record<string, unknown>;
  assert.type(exports.db_open, "function");
});

test("only the library for glibc gets the instruction for checksums", () => {
  for (const [build, file] of Object.entries(PREBUILDS)) {
    const bytes = readFileSync(require.resolve(`rocksdb/prebuilds/${file}`));
    assert.is(useCrcInstruction(bytes), build === "linux-x64-glibc", build);
  }
});

if (hasCrcInstruction()) {
  test("the loaded copy computes CRC-32C for every length and alignment", async () => {
    assert.match(readFileSync("/proc/cpuinfo", "latin1"), "sse4_2");
    assert.not.ok(useCrcInstruction(readFileSync(bindingFile())), "it is changed already");
    const { default: koffi } = await import("koffi");
    const extend = koffi
      .load(bindingFile())
      .func("uint32_t _ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t, const void *, size_t)");
    assert.is(extend(0, Buffer.from("123456789"), 9), 0xe306_9283);
    const bytes = Buffer.from(Array.from({ length: 300 }, (_, i) => i * i + 7 * i));
    let crc = 0;
    for (let start = 0; start < 16; start++) {
      for (let end = start; end <= bytes.length; end++) {
        const next = crc32c(bytes, start, end, crc);
        assert.is(extend(crc, bytes.subarray(start), end - start), next);
        crc = next;
      }
    }
  });
}

test("a file that is no library is refused with the code that says so", () => {
  assert.throws(() => hideSymbols(Buffer.alloc(100), () => true), "not a 64-bit little-endian ELF");
  try {
    loadBinding(import.meta.url.slice("file://".length));
    assert.unreachable();
  } catch (error) {
    assert.is((error as TikvError).code, "RUTILE:Engine:Unavailable");
  }
});

test.run();
