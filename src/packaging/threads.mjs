/**
 * Builds the threads that open() waits for. Each becomes one script, with the packages that its start needs, so
 * that V8 can cache its code (node/thread/cached_script.ts), which Node 20 cannot do for ES modules.
 *
 *   NAME.cjs         what the thread starts with
 *   NAME.script.cjs  its code as one function, and the licenses of those packages
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { build } from "esbuild";
import { LAZY_IMPORTS } from "./lazy.mjs";

export const THREAD_SCRIPTS = ["engine/rocksdb/worker", "node/thread/main"];

const JOINED = /^(#pb|fdb-tuple|hysnappy|long|prom-client|protobufjs)(\/|$)/;

const CONTENTS = {
  name: "contents",
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^[^.]/ }, ({ kind, path }) =>
      kind === "entry-point" || JOINED.test(path) ? undefined : { path, external: true },
    );
    // Queries are the only modules that a store loads on demand, and no SQL node can reach this one.
    onResolve({ filter: /^\./ }, ({ importer, kind, path }) =>
      kind === "dynamic-import" && /server.copr/.test(importer) ? { path, namespace: "query" } : undefined,
    );
    onLoad({ filter: /^/, namespace: "query" }, () => ({
      contents: 'throw new Error("a store inside a program runs no SQL queries; use rutile start");',
    }));
  },
};

/** A folder's index names all its modules, and a thread should load only those that it uses. */
const ONLY_USED = {
  name: "only-used",
  setup({ onResolve }) {
    onResolve({ filter: /^\..*\.js$/ }, ({ importer, path, resolveDir }) =>
      // The functions of queries register themselves when they load.
      /build.js.src.(?!store.copr)/.test(importer) ? { path: join(resolveDir, path), sideEffects: false } : undefined,
    );
  },
};

function licensesOf(root, inputs) {
  const folders = new Set(inputs.flatMap((path) => /^.*node_modules\/[^/]+/.exec(path) ?? []));
  return [...folders].sort().flatMap((folder) => {
    const { author, license, name } = JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
    const file = readdirSync(join(root, folder)).find((it) => /^licen[cs]e/i.test(it));
    const text = file ? readFileSync(join(root, folder, file), "utf8") : `${license}, by ${author}`;
    return `\n${name}\n${text}`.split(/\r?\n/).map((line) => `// ${line}\n`);
  });
}

/** esbuild leaves other letters in patterns. Without them, reading the script needs no decoding. */
function inAscii(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Returns the files of all threads. */
export async function threadFiles({ modules, out, plugins, root }) {
  const common = { write: false, absWorkingDir: root, bundle: true, format: "cjs", platform: "node", target: "node20" };
  const filesOf = async (name) => {
    const { metafile, outputFiles } = await build({
      ...common,
      entryPoints: [join(modules, "src", `${name}.js`)],
      // Cached code cannot import.
      supported: { "dynamic-import": false },
      define: { "import.meta.url": "__fileUrl" },
      banner: {
        js: '(function(require,__filename){"use strict";const __fileUrl=require("node:url").pathToFileURL(__filename).href;',
      },
      footer: { js: "})" },
      minifyWhitespace: true,
      lineLimit: 200,
      metafile: true,
      plugins: [LAZY_IMPORTS, ...plugins, CONTENTS, ONLY_USED],
    });
    const code = inAscii(outputFiles[0].text + licensesOf(root, Object.keys(metafile.inputs)).join(""));
    const stem = join(out, "src", name);
    const script = {
      name: `${basename(name)}.script.cjs`,
      hash: createHash("sha256").update(code).digest("hex").slice(0, 16),
      cacheFolder: relative(join(stem, ".."), join(out, "../native")).replaceAll("\\", "/"),
    };
    const contents = `import { runCached } from "./src/node/thread/cached_script.js";
      runCached(__dirname, ${JSON.stringify(script)});`;
    const starter = await build({
      ...common,
      stdin: { contents, resolveDir: modules },
      plugins: [ONLY_USED],
      // The modules that ask for their URL are parsed, and then left out.
      logOverride: { "empty-import-meta": "silent" },
    });
    return [
      { path: `${stem}.script.cjs`, contents: Buffer.from(code) },
      { path: `${stem}.cjs`, contents: starter.outputFiles[0].contents },
    ];
  };
  return (await Promise.all(THREAD_SCRIPTS.map(filesOf))).flat();
}
