/** Builds, their exports, the choice between them, and the arena's rules. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../../src/base/index.js";
import {
  Arena,
  chooseBuild,
  HEADER_PTR,
  KERNEL_NAMES,
  linearMemory,
  loadKernels,
  memcomparableEncode,
  PAGE_BYTES,
  writeSlices,
} from "../../../../src/base/kernel/index.js";
import { ON_TWINS_ENV, TWINS } from "../../../diff/twins/index.js";
import { readSlices } from "../../../support/kernel_tables.js";
import { ANY_PORTS } from "../../../support/process/rutile.js";

const SMALL = 8 * PAGE_BYTES;
const WASM_FOLDER = new URL("../../../../../wasm/", import.meta.url);

const { WebAssembly } = globalThis as unknown as {
  WebAssembly: {
    Module: {
      new (bytes: Uint8Array): object;
      imports(module: object): unknown[];
      exports(module: object): { name: string; kind: string }[];
    };
  };
};

function isUnavailable(error: unknown): boolean {
  return error instanceof TikvError && error.code === "RUTILE:Kernel:Unavailable";
}

for (const file of ["debug.wasm", "release.wasm"]) {
  test(`${file} imports nothing and exports what is listed`, () => {
    const module = new WebAssembly.Module(readFileSync(new URL(file, WASM_FOLDER)));
    assert.equal(WebAssembly.Module.imports(module), []);
    const names = WebAssembly.Module.exports(module).map(({ name }) => name);
    assert.equal(names.sort(), [...KERNEL_NAMES, "init", "memory"].sort());
  });
}

for (const [name, options] of [
  ["twins", { backend: TWINS }],
  ["debug", { build: "debug" }],
  ["release", { build: "release" }],
] as const) {
  test(`${name}: memory has its final size and the façade counts calls`, () => {
    const kernels = loadKernels({ ...options, memoryBytes: SMALL });
    const { arena } = kernels;
    assert.is(arena.u8.length, SMALL);
    arena.enter();
    const table = writeSlices(arena, arena.input, [Uint8Array.of(1), new Uint8Array(9)]);
    const outTable = arena.scratch.reserve(16);
    const { start, end } = arena.output;
    assert.is(memcomparableEncode(kernels, table, 2, outTable, start, end, false), 2);
    assert.is(arena.outEnd, start + 27);
    assert.is(readSlices(arena, outTable, 2)[0]?.join(), "1,0,0,0,0,0,0,0,248");
    arena.leave();
    assert.is(kernels.calls.memcomparableEncode, 1);
    assert.is(kernels.impl, name === "twins" ? "js" : "wasm");
  });
}

test("every value of KERNEL but debug selects the release build; a wrong name is refused", () => {
  for (const name of ["", "js", "wasm", "simd"]) assert.is(chooseBuild(name), "release", name);
  assert.is(chooseBuild("debug"), "debug");
  for (const name of ["native", "constructor"]) {
    assert.throws(() => chooseBuild(name), isUnavailable);
  }
});

test("a process runs the twins in all its threads if a test asks for it, and only then", () => {
  const kernel = new URL("../../../../src/base/kernel/index.js", import.meta.url);
  const folder = mkdtempSync(join(tmpdir(), "rutile-kernel-"));
  const program = join(folder, "program.mjs");
  writeFileSync(
    program,
    `import { isMainThread, Worker } from "node:worker_threads";
    import { loadKernels } from "${kernel}";
    console.log(loadKernels().impl);
    if (isMainThread) new Worker(new URL(import.meta.url));`,
  );
  const implsWith = (env: object): string =>
    execFileSync(process.execPath, [program], { env: { ...process.env, ...env } }).toString();
  try {
    assert.is(implsWith(ON_TWINS_ENV), "js\njs\n");
    assert.is(implsWith({ KERNEL: "js" }), "wasm\nwasm\n");
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a store on a Node without WebAssembly says so and ends", () => {
  const main = fileURLToPath(new URL("../../../../../app/src/cli/main.js", import.meta.url));
  const folder = mkdtempSync(join(tmpdir(), "rutile-kernel-"));
  try {
    const args = ["--jitless", main, "start", "--data-dir", folder, ...ANY_PORTS];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    assert.match(stderr, /a store needs WebAssembly.*without --jitless/);
    assert.not.match(stderr, /^\s+at /m, "no stack trace");
    assert.is(status, 1);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("an oversize or broken memory size is a bug", () => {
  assert.throws(() => loadKernels({ memoryBytes: PAGE_BYTES + 1 }), /whole pages/);
  assert.throws(() => loadKernels({ memoryBytes: PAGE_BYTES }), /./);
  assert.throws(() => loadKernels({ memoryBytes: 2 ** 31 }), /1 GiB/);
});

test("turns do not nest", () => {
  const { arena } = loadKernels({ memoryBytes: SMALL });
  arena.enter();
  assert.throws(() => arena.enter(), /one user at a time/);
  arena.leave();
  assert.throws(() => arena.leave(), /leave follows enter/);
});

test("regions are disjoint, aligned, above the header and below the slack", () => {
  const { arena } = loadKernels({ memoryBytes: SMALL });
  assert.ok(arena.input.start > HEADER_PTR);
  assert.is(arena.input.end, arena.output.start);
  assert.is(arena.output.end, arena.scratch.start);
  assert.is(arena.scratch.end, SMALL - 64);
  for (const region of [arena.input, arena.output]) assert.is(region.start % 64, 0, "aligned");
});

test("a full region says so and changes nothing", () => {
  const { input } = loadKernels({ memoryBytes: SMALL }).arena;
  assert.is(input.reserve(3, 1), input.start);
  assert.is(input.reserve(8), input.start + 8, "aligned to 8");
  const before = input.next;
  assert.is(input.reserve(input.free + 1, 1), 0);
  assert.is(input.next, before);
  assert.is(input.reserve(input.free, 1), before, "exactly full");
  assert.is(input.free, 0);
  input.trim(before);
  assert.is(input.next, before);
  assert.throws(() => input.trim(before + 1), /trim/);
});

test("a debug turn poisons what it used", () => {
  const { arena } = loadKernels({ memoryBytes: SMALL, poison: true });
  arena.enter();
  const at = arena.input.reserve(100);
  arena.u8.fill(1, at, at + 100);
  arena.input.trim(at);
  arena.leave();
  assert.ok(arena.u8.subarray(at, at + 100).every((byte) => byte === 0xcc));
  assert.is(arena.u8[at + 100], 0);
});

test("an arena refuses views that do not cover its memory", () => {
  const memory = linearMemory(new ArrayBuffer(SMALL));
  const short = { ...memory, u32: memory.u32.subarray(1) };
  const options = { poison: false, inputShare: 0.25, outputShare: 0.25 };
  assert.throws(() => new Arena(short, options), /covers the memory/);
});

test.run();
