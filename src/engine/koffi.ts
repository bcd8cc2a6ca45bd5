/** Loads koffi, the optional package through which the engine calls C. */
import { createRequire } from "node:module";
import type KoffiModule from "koffi";
import { throughExitGate } from "../base/os/index.js";

export type Koffi = typeof KoffiModule;

/** What `koffi.load` takes for the C library. */
export const LIBC_NAME = process.platform === "darwin" ? "libSystem.B.dylib" : null;

/** Throws if the package is not installed, or has no binary for this system. */
export function loadKoffi(): Koffi {
  return throughExitGate(() => createRequire(import.meta.url)("koffi") as Koffi);
}

type Library = ReturnType<Koffi["load"]>;

/** Loads a C library, or with null the process itself. Throws as `loadKoffi`, or if it is absent. */
export function loadLibrary(name: string | null): {
  func(symbol: string, result: string, parameters: string[]): ReturnType<Library["func"]>;
} {
  const library = throughExitGate(() => loadKoffi().load(name));
  return { func: (...signature) => throughExitGate(() => library.func(...signature)) };
}
