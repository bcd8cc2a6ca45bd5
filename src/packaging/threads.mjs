/**
 * Builds the threads that open() waits for. Each becomes one script, with the packages that its start needs, so
 * that V8 can cache its code (node/thread/cached_script.ts), which `vm.Script` does only for CommonJS.
 *
 *   NAME.cjs         what the thread starts with
 *   NAME.script.cjs  its code as one function, the licenses of those packages, and its hash
 */
import { createHash } from "node:crypto";
import { basename, join, relative } from "node:path";
import { build } from "esbuild";
import { joinedPackages, licensesOf } from "./joined.mjs";
import { lazyImports } from "./lazy.mjs";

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

/** esbuild leaves other letters in patterns. Without them, reading the script needs no decoding. */
function inAscii(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Returns the files of all threads. `ownUrl` is the plugin of app.mjs. */
export async function threadFiles({ modules, out, ownUrl, root }) {
  const common = { write: false, absWorkingDir: root, bundle: true, format: "cjs", platform: "node", target: "node26" };
  const filesOf = async (name) => {
    const { metafile, outputFiles } = await build({
      ...common,
      entryPoints: [join(modules, "src", `${name}.js`)],
      // Cached code cannot import.
      supported: { "dynamic-import": false },
      define: { "import.meta.url": "__fileUrl" },
      minifyWhitespace: true,
      lineLimit: 200,
      metafile: true,
      plugins: [
        lazyImports("heap-js"),
        ownUrl,
        joinedPackages("heap-js", "hysnappy", "prom-client"),
        NO_QUERIES,
        ONLY_USED,
      ],
    });
    const code = inAscii(`(function(require,__fileUrl){"use strict";${outputFiles[0].text}});\n`);
    const licenses = inAscii(licensesOf(root, metafile)).replace(/^.*$/gm, (line) => `// ${line}`);
    const stem = join(out, "src", name);
    const hash = createHash("sha256").update(code).digest("hex").slice(0, 16);
    const script = {
      name: `${basename(name)}.script.cjs`,
      hash,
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
      { path: `${stem}.script.cjs`, contents: Buffer.from(`${code}${licenses}\n// ${hash}`) },
      { path: `${stem}.cjs`, contents: starter.outputFiles[0].contents },
    ];
  };
  return (await Promise.all(THREAD_SCRIPTS.map(filesOf))).flat();
}
