/**
 * Builds the threads that open() waits for. Each becomes one script, with the packages that its start needs, so
 * that V8 can cache its code (node/thread/cached_script.ts), which `vm.Script` does only for CommonJS.
 *
 *   NAME.cjs         what the thread starts with
 *   NAME.script.cjs  its code as one function for each part (parts.mjs), the licenses of those packages, and its hash
 */
import { createHash } from "node:crypto";
import { basename, join, relative } from "node:path";
import { build, transform } from "esbuild";
import { joinedPackages, licensesOf } from "./joined.mjs";
import { lazyImports } from "./lazy.mjs";
import { AT_ONCE, standInsOf, withStandIns } from "./parts.mjs";

export const THREAD_SCRIPTS = ["engine/rocksdb/worker", "node/thread/main"];

const NO_QUERIES = {
  name: "no-queries",
  setup({ onLoad, onResolve }) {
    // Queries are the only modules that a store loads on demand, and no SQL node can reach this one.
    onResolve({ filter: /^\./ }, ({ importer, kind }) =>
      kind === "dynamic-import" && /server.copr/.test(importer) ? { path: "query", namespace: "query" } : undefined,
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

/**
 * Returns a chunk of esbuild as a function that takes `require` and returns the exports, because cached code cannot
 * import. Imports become constants, which cost a hot path less than the getters of esbuild's own CommonJS. That
 * is sound because no module assigns to an export after it has loaded.
 */
async function asFunction(chunk) {
  const pairs = (names) => names.replace(/([\w$]+) as ([\w$]+)/g, "$1: $2");
  const body = chunk
    .replace(/^import (\{[^}]*\}) from (".+");$/gm, (_, names, from) => `const ${pairs(names)} = require(${from});`)
    .replace(/^import (?:\* as )?([\w$]+) from (".+");$/gm, "const $1 = require($2);")
    .replace(/^import (".+");$/gm, "require($1);")
    .replace(new RegExp(`import\\(("[^"]+")\\)\\${AT_ONCE}`, "g"), "require($1)")
    .replace(/^export (\{[^}]*\});$/m, (_, names) => `return ${names.replace(/([\w$]+) as ([\w$]+)/g, "$2: $1")};`);
  if (/^(import|export) /m.test(body)) throw new Error("esbuild has changed the layout of its code");
  const options = { target: "node26", supported: { "dynamic-import": false }, minifyWhitespace: true, lineLimit: 200 };
  const { code } = await transform(body, options);
  return inAscii(`(function(require,__fileUrl){"use strict";${code}});\n`);
}

/** Returns the text of a script, and where its parts lie. */
async function scriptOf(chunks) {
  let code = "";
  const parts = [];
  for (const { path, text } of chunks) {
    const [start, lineOffset] = [code.length, code.split("\n").length - 1];
    code += await asFunction(text);
    parts.push({ id: `./${basename(path)}`, start, end: code.length, lineOffset });
  }
  return { code, parts };
}

/** esbuild leaves other letters in patterns. Without them, reading the script needs no decoding. */
function inAscii(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Returns the files of all threads. `ownUrl` is that of app.mjs. */
export async function threadFiles({ modules, out, ownUrl, root }) {
  const common = { write: false, absWorkingDir: root, bundle: true, format: "cjs", platform: "node", target: "node26" };
  const source = join(modules, "src");
  const filesOf = async (name) => {
    const { metafile, outputFiles } = await build({
      ...common,
      entryPoints: [join(source, `${name}.js`)],
      format: "esm",
      splitting: true,
      outdir: out,
      define: { "import.meta.url": "__fileUrl" },
      metafile: true,
      plugins: [
        ...[lazyImports("heap-js"), standInsOf(source), ownUrl((path, text) => withStandIns(source, path, text))],
        ...[joinedPackages("heap-js", "hysnappy", "prom-client"), NO_QUERIES, ONLY_USED],
      ],
    });
    const isEntry = ({ path }) => basename(path) === `${basename(name)}.js`;
    const { code, parts } = await scriptOf([
      ...outputFiles.filter(isEntry),
      ...outputFiles.filter((it) => !isEntry(it)),
    ]);
    const licenses = inAscii(licensesOf(root, metafile)).replace(/^.*$/gm, (line) => `// ${line}`);
    const stem = join(out, "src", name);
    const hash = createHash("sha256").update(code).digest("hex").slice(0, 16);
    const script = {
      name: `${basename(name)}.script.cjs`,
      hash,
      cacheFolder: relative(join(stem, ".."), join(out, "../native")).replaceAll("\\", "/"),
      parts,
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
      { path: `${stem}.script.cjs`, contents: Buffer.from(`${code}${licenses}\n// ${hash}`) },
      { path: `${stem}.cjs`, contents: starter.outputFiles[0].contents },
    ];
  };
  return (await Promise.all(THREAD_SCRIPTS.map(filesOf))).flat();
}
