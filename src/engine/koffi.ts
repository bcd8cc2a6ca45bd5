/** Loads koffi, the optional package through which the engine calls C. */
import { createRequire } from "node:module";
import type KoffiModule from "koffi";

export type Koffi = typeof KoffiModule;

/** What `koffi.load` takes for the C library. */
export const LIBC_NAME = process.platform === "darwin" ? "libSystem.B.dylib" : null;

/** Throws if the package is not installed, or has no binary for this system. */
export function loadKoffi(): Koffi {
  return createRequire(import.meta.url)("koffi") as Koffi;
}
