/** A hook of Node's module loader: who imports uvu gets ./uvu.ts, which imports uvu itself. */
import type { ResolveHookSync } from "node:module";

const CHOOSING = new URL("./uvu.js", import.meta.url).href;

export const resolve: ResolveHookSync = (specifier, context, nextResolve) =>
  specifier === "uvu" && context.parentURL !== CHOOSING
    ? { url: CHOOSING, shortCircuit: true }
    : nextResolve(specifier, context);
