/**
 * The prebuilt Linux library of the npm `rocksdb` binding, packed for Rutile's own package. The
 * package of the binding has 43 MB of sources, and on recent Node versions its install script runs
 * a compiler, so dependents get this file instead of that package (`pack.ts` writes it).
 */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

export const PACKED_FILE = fileURLToPath(
  new URL("../../../../app/native/rocksdb-linux-x64-glibc.br", import.meta.url),
);
/** Higher qualities save a tenth of the size, and make each build many seconds longer. */
const QUALITY = 9;

/** Returns whether there is a packed library for this platform. */
export function hasPackedLibrary(): boolean {
  const { platform, arch } = process;
  return platform === "linux" && arch === "x64" && existsSync(PACKED_FILE) && usesGlibc();
}

/** Returns the library of PACKED_FILE. */
export function packedLibrary(): Buffer {
  return brotliDecompressSync(readFileSync(PACKED_FILE));
}

function usesGlibc(): boolean {
  const report = process.report as NodeJS.ProcessReport & { excludeNetwork: boolean };
  const { excludeNetwork } = report;
  // Otherwise the report looks up the name of every connected host and waits for DNS.
  report.excludeNetwork = true;
  const { header } = report.getReport() as { header: Record<string, unknown> };
  report.excludeNetwork = excludeNetwork;
  return header.glibcVersionRuntime !== undefined;
}

/** Returns the packed library. */
export function pack(library: Uint8Array): Buffer {
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: QUALITY,
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
    [constants.BROTLI_PARAM_SIZE_HINT]: library.length,
  };
  return brotliCompressSync(library, { params });
}
