/**
 * Joins the modules of build/js/src into a few files below build/app, which is what runs and what
 * the package holds: `npm run build:app`. Loading a thousand files takes as long as all else that a
 * start does.
 *
 * Programs, exports and threads keep their paths (build/js/src/cli/main.js is
 * build/app/src/cli/main.js); what they share is in chunks beside them. Most dependencies stay outside
 * (joined.mjs).
 * The threads that open() waits for are scripts of their own (threads.mjs).
 * The files of the page are copied as they are. Other steps write pb, wasm, native, types and commonjs there.
 */
import { copyFile, mkdir, readdir, readFile, rm, utimes, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { build } from "esbuild";
import { joinedPackages, licensesOf } from "./joined.mjs";
import { LAZY_FILES, lazyImports } from "./lazy.mjs";
import { THREAD_SCRIPTS, threadFiles } from "./threads.mjs";

const ROOT = join(import.meta.dirname, "../..");
const MODULES = join(ROOT, "build/js");
const OUT = join(ROOT, "build/app");
const ENTRIES = [
  "cli/main.js",
  "client/index.js",
  "engine/librocksdb/reader_thread.js",
  "engine/librocksdb/writer_thread.js",
  "node/diagnostics/thread.js",
  "node/restore/thread/main.js",
  "open/index.js",
  "open/keyv.js",
  "open/level.js",
  "open/unstorage.js",
  "store/storage/threads/thread.js",
  "testing/index.js",
  "tools/backup/thread/main.js",
];
/** Each thread requires it before its program. */
const PRELOAD = "src/base/os/thread_preload.cjs";

/**
 * Returns the URL of build/app. A program's bundler moves this code away from the threads, kernels
 * and libraries there. A client needs none of them, so only a module that asks gets the error.
 */
const APP_URL = `
import { existsSync } from "node:fs";
import { TikvError } from "./src/base/index.js";
export function appUrl() {
  const own = String(import.meta.url);
  const app = own.slice(0, own.lastIndexOf("/app/") + 5);
  if (/^file:.*\\/app\\/$/.test(app) && existsSync(new URL(app + "src/open/index.js"))) return app;
  throw new TikvError(
    "RUTILE:Engine:Unavailable",
    'a store needs the files of its package, so "rutile" must stay external in a bundled program ' +
      '(esbuild: --external:rutile; Next.js: serverExternalPackages: ["rutile"]; ' +
      "Nitro: externals: { trace: false })",
  );
}`;

const isScript = (stem) => THREAD_SCRIPTS.some((name) => join(MODULES, "src", name) === stem);

/** A module finds files by its own URL, which is then that of a chunk: says where it would be. */
const OWN_URL = {
  name: "own-url",
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^app-url$/ }, ({ path }) => ({ path, namespace: "own-url" }));
    onLoad({ filter: /^/, namespace: "own-url" }, () => ({ contents: APP_URL, resolveDir: MODULES }));
    onLoad({ filter: /[\\/]build[\\/]js[\\/]src[\\/].*\.js$/ }, async ({ path }) => {
      const contents = await readFile(path, "utf8");
      if (!contents.includes("import.meta.url")) return { contents };
      const own = JSON.stringify(relative(MODULES, path).replaceAll("\\", "/"));
      const moved = contents
        .replace(/new URL\("([^"]+)\.js", import\.meta\.url\)/g, (url, name) =>
          isScript(join(dirname(path), name)) ? url.replace('.js"', '.cjs"') : url,
        )
        .replaceAll("import.meta.url", `(appUrl() + ${own})`);
      return { contents: `${moved}\nimport { appUrl } from "app-url";` };
    });
  },
};

/** Returns the files of `folder` whose names match `names`, as files of build/app/page. */
async function pageFiles(folder, names) {
  const found = (await readdir(folder, { recursive: true })).filter((name) => names.test(name));
  const read = async (name) => ({ path: join(OUT, "page", name), contents: await readFile(join(folder, name)) });
  return Promise.all(found.map(read));
}

const joined = await build({
  write: false,
  absWorkingDir: ROOT,
  entryPoints: ENTRIES.map((entry) => join(MODULES, "src", entry)),
  outbase: MODULES,
  outdir: OUT,
  chunkNames: "chunks/[name]-[hash]",
  bundle: true,
  splitting: true,
  format: "esm",
  platform: "node",
  target: "node26",
  metafile: true,
  plugins: [lazyImports(), OWN_URL, joinedPackages()],
  logLevel: "warning",
});

const outputFiles = [
  ...joined.outputFiles,
  { path: join(OUT, "chunks/LICENSES"), contents: Buffer.from(licensesOf(ROOT, joined.metafile)) },
  ...(await threadFiles({ root: ROOT, modules: MODULES, out: OUT, ownUrl: OWN_URL })),
  { path: join(OUT, PRELOAD), contents: await readFile(join(MODULES, PRELOAD)) },
  ...Object.entries(LAZY_FILES).map(([name, text]) => ({ path: join(OUT, name), contents: Buffer.from(text) })),
  ...(await pageFiles(join(MODULES, "src/pd/dashboard/web"), /\.js$/)),
  ...(await pageFiles(join(ROOT, "src/pd/dashboard/web"), /\.(css|html|svg)$/)),
];

// A build that changes nothing, as that of `npm pack`, must not take the files from running programs.
const onDisk = await Promise.all(outputFiles.map(({ path }) => readFile(path).catch(() => undefined)));
if (outputFiles.some(({ contents }, i) => onDisk[i]?.equals(contents) !== true)) {
  for (const folder of ["src", "chunks", "page"]) await rm(join(OUT, folder), { recursive: true, force: true });
  for (const { contents, path, text } of outputFiles) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, contents, { mode: text?.startsWith("#!") ? 0o777 : 0o666 });
  }
}
if (process.platform === "win32") {
  // npm looks there for the commands of its scripts.
  await copyFile(join(ROOT, "src/cli/exec.cmd"), join(ROOT, "node_modules/.bin/exec.cmd"));
}
// The runner of tests compares this time with that of the modules.
await utimes(OUT, new Date(), new Date());
