/**
 * Resolves the `imports` of package.json for build/app/commonjs and build/app/types. Both mirror build/app under a
 * package.json of their own, where those names do not apply.
 */
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const { imports } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));

/** Returns a specifier such as "#pb/wire.js" relative to `importer`, a path in build/app. Others stay as they are. */
export function relativeImport(specifier, importer) {
  if (!specifier.startsWith("#")) return specifier;
  const [folder, ...rest] = specifier.split("/");
  const target = imports[specifier] ?? imports[`${folder}/*`].replace("*", rest.join("/"));
  const path = relative(dirname(join("build/app", importer)), target).replaceAll("\\", "/");
  return path.startsWith("../") ? path : `./${path}`;
}
