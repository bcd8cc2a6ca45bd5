/**
 * The prebuilt libraries of the bundled engine, packed for Rutile's own package. The package
 * of the binding has 43 MB of sources, and on recent Node versions its install script runs a
 * compiler, so dependents get these files instead of that package (`pack.ts` writes them).
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

export const PACKED_FOLDER = fileURLToPath(new URL("../../../../app/native", import.meta.url));
/** Each build, and its file in the binding's folder `prebuilds`. */
export const PREBUILDS = {
  "linux-x64-glibc": "linux-x64/node.napi.glibc.node",
  "linux-x64-musl": "linux-x64/node.napi.musl.node",
  darwin: "darwin-x64+arm64/node.napi.node",
  "win32-x64": "win32-x64/node.napi.node",
} as const;
export type Prebuild = keyof typeof PREBUILDS;
/** Higher qualities save a tenth of the size, and make each build many seconds longer. */
const QUALITY = 9;
const CALL = 0xe8;
const CALL_BYTES = 5;

/** Returns the build for a system such as "darwin-arm64"; undefined if there is none. */
export function prebuildFor(system: string): Prebuild | undefined {
  if (system === "linux-x64") return usesMusl() ? "linux-x64-musl" : "linux-x64-glibc";
  if (system === "darwin-x64" || system === "darwin-arm64") return "darwin";
  return system === "win32-x64" ? system : undefined;
}

export function packedFile(build: Prebuild): string {
  return join(PACKED_FOLDER, `rocksdb-${build}.br`);
}

/** Returns the library of `packedFile`. */
export function packedLibrary(build: Prebuild): Buffer {
  return shiftCalls(brotliDecompressSync(readFileSync(packedFile(build))), -1);
}

/**
 * Makes the targets of x86's near calls absolute (1) or relative again (-1), in place, as xz's BCJ filter
 * does: calls of one function then look alike, and pack better. Any bytes come back as they were, because
 * both directions visit the same places, and a target of 25 bits stays one.
 */
function shiftCalls(bytes: Buffer, direction: 1 | -1): Buffer {
  const near = (target: number): number => (target << 7) >> 7;
  const last = bytes.length - CALL_BYTES;
  for (let at = bytes.indexOf(CALL); at >= 0 && at <= last; at = bytes.indexOf(CALL, at + CALL_BYTES)) {
    const target = bytes.readInt32LE(at + 1);
    if (near(target) === target) bytes.writeInt32LE(near(target + direction * at), at + 1);
  }
  return bytes;
}

/** Does not ask `process.report`, which waits for every thread, and which other runtimes only imitate. */
function usesMusl(): boolean {
  try {
    return /\/(ld-musl-[^/]*|libc\.so)$/m.test(readFileSync("/proc/self/maps", "latin1"));
  } catch {
    return existsSync("/etc/alpine-release");
  }
}

/** Returns the packed library. */
export function pack(library: Uint8Array): Buffer {
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: QUALITY,
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
    [constants.BROTLI_PARAM_SIZE_HINT]: library.length,
  };
  return brotliCompressSync(shiftCalls(Buffer.from(library), 1), { params });
}
