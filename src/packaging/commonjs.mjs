/**
 * Copies what the package's exports import to build/app/commonjs, as CommonJS: `npm run build:commonjs`.
 * The copy is for loaders that cannot require an ES module, such as Jest's. Node and bundlers never
 * take it (the conditions "module-sync" and "module"), so their programs have each class once.
 * Threads and child processes run the ES modules in every case.
 */
import { readdir, readFile, rm } from "node:fs/promises";
import { join, relative } from "node:path";
import { build } from "esbuild";
import { relativeImport } from "./imports.mjs";
import { writeIfChanged } from "./write.mjs";

const ROOT = join(import.meta.dirname, "../..");
const APP = join(ROOT, "build/app");
const OUT = join(APP, "commonjs");
/** The dependency that has no CommonJS of its own, and so becomes part of the copy. */
const JOINED = "hysnappy";

const manifest = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
const common = { write: false, absWorkingDir: ROOT, outbase: APP, outdir: OUT, bundle: true, platform: "node" };

const { metafile } = await build({
  ...common,
  entryPoints: Object.values(manifest.exports).flatMap((entry) => entry.default ?? []),
  format: "esm",
  splitting: true,
  packages: "external",
  metafile: true,
});

/** Each file stays one of its own, so that what is loaded on demand stays so. */
const FILE_BY_FILE = {
  name: "file-by-file",
  setup({ onResolve }) {
    onResolve({ filter: /^#lazy$/ }, ({ importer, path }) => ({
      path: relativeImport(path, join("commonjs", relative(APP, importer))),
      external: true,
    }));
    onResolve({ filter: /^/ }, ({ importer, path }) =>
      importer.startsWith(APP) && path !== JOINED
        ? { path: relativeImport(path, relative(APP, importer)), external: true }
        : undefined,
    );
  },
};

const { outputFiles } = await build({
  ...common,
  // The files behind "#lazy" are CommonJS already, so the copy shares them.
  entryPoints: Object.keys(metafile.inputs).filter((path) => !path.startsWith("build/app/lazy/")),
  format: "cjs",
  target: "node26",
  supported: { "dynamic-import": false },
  define: { "import.meta.url": "__fileUrl" },
  banner: { js: '"use strict";const __fileUrl=require("node:url").pathToFileURL(__filename).href;' },
  minify: true,
  keepNames: true,
  lineLimit: 200,
  plugins: [FILE_BY_FILE],
});

const files = new Map([
  ...outputFiles.map(({ contents, path }) => [path, contents]),
  [join(OUT, "package.json"), Buffer.from('{ "type": "commonjs" }\n')],
  [join(OUT, `LICENSE.${JOINED}`), await readFile(join(ROOT, "node_modules", JOINED, "LICENSE"))],
]);

for (const [path, contents] of files) writeIfChanged(path, contents);
for (const entry of await readdir(OUT, { recursive: true, withFileTypes: true })) {
  const path = join(entry.parentPath, entry.name);
  if (entry.isFile() && !files.has(path)) await rm(path);
}
