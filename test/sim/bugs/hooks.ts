/** Module hooks that plant one bug. */
import { registerHooks } from "node:module";
import { type Bug, plantInto, withoutAsserts } from "./bug.js";

/** Call it before the production code is imported. */
export function plantAtLoad(planted: Bug): void {
  registerHooks({
    // A real process runs the separate modules instead of the joined ones, in which no edit fits.
    resolve(specifier, context, nextResolve) {
      const resolved = nextResolve(specifier, context);
      return { ...resolved, url: resolved.url.replace("/build/app/src/", "/build/js/src/") };
    },
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const isFile = (file: string): boolean => url.endsWith(`/${file.replace(/\.ts$/, ".js")}`);
      const text = (): string => Buffer.from(loaded.source as Uint8Array).toString("utf8");
      if (isFile(planted.file)) return { ...loaded, source: plantInto(planted, text()) };
      if (planted.quiet?.some(isFile)) return { ...loaded, source: withoutAsserts(text()) };
      return loaded;
    },
  });
}
