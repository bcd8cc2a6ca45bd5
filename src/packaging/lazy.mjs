/**
 * Lets build/app load some dependencies when they are first used. A store inside a program uses none of
 * them until a tool visits it, and loading them would be a third of its start.
 *
 * The sources import them as usual. Here each imported name becomes a stand-in, which takes the real
 * value from a CommonJS file: only `require` loads on demand without a promise, and bundlers follow it.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { build } from "esbuild";
import { licensesOf } from "./joined.mjs";

/** Functions, classes and objects by package. The build fails at a name that is missing here. */
const LAZY = {
  "@grpc/grpc-js": ["Client", "Metadata", "Server", "ServerCredentials", "ServerInterceptingCall", "credentials"],
  cborg: ["encode", "Token", "Tokenizer", "Type"],
  croner: ["Cron", "CronPattern"],
  "fastest-levenshtein": ["distance"],
  "heap-js": ["Heap"],
  "node:child_process": ["execFile", "spawn", "spawnSync"],
  "node:http": ["createServer", "request"],
  "node:http2": ["connect", "constants", "createSecureServer", "createServer"],
  "node:https": ["request"],
  "node:tls": ["checkServerIdentity", "connect", "createSecureContext", "createServer"],
  "node:v8": ["deserialize", "getHeapStatistics", "serialize", "setFlagsFromString"],
  pino: ["pino"],
  "prom-client": ["collectDefaultMetrics"],
  re2js: ["RE2JS", "RE2JSException"],
  "smol-toml": ["parse", "TomlError"],
};
/** Plain data, which is copied. */
const COPIED = { "@grpc/grpc-js": ["status", "connectivityState", "compressionAlgorithms"] };
/** Classes that every store uses, from their own files: the index of the package loads ten times as much. */
const PARTS = { "prom-client": ["Counter", "Gauge", "Histogram", "Registry"] };
/** The package that `require` cannot load, as it has only ES modules. It gets a copy in CommonJS. */
const CONVERTED = "cborg";

/**
 * The module with the libraries for S3, which becomes one file. As dependencies they would take 20 MB.
 */
const S3_SDK = "build/js/src/engine/external_storage/s3_sdk.js";
const ROOT = join(import.meta.dirname, "../..");

const STAND_IN = `
export function standIn(load, name) {
  let value;
  const real = () => (value ??= load()[name]);
  const proxy = new Proxy(function () {}, {
    get: (_, key) => real()[key],
    apply: (_, self, args) => Reflect.apply(real(), self, args),
    construct: (_, args, heir) => Reflect.construct(real(), args, heir === proxy ? real() : heir),
  });
  return proxy;
}`;

function moduleOf(from) {
  const copy = (name) => JSON.stringify(createRequire(import.meta.url)(from)[name]);
  return [
    'import { loaders } from "#lazy";',
    'import { standIn } from "stand-in";',
    ...LAZY[from].map(
      (name) => `export const ${name} = /* @__PURE__ */ standIn(() => loaders["${from}"](), "${name}");`,
    ),
    ...(COPIED[from] ?? []).map((name) => `export const ${name} = ${copy(name)};`),
    ...(PARTS[from] ?? []).map((name) => `export { default as ${name} } from "${from}/lib/${name.toLowerCase()}.js";`),
  ].join("\n");
}

/** Returns the plugin for esbuild. It leaves alone the packages that a bundle needs `atOnce`. */
export const lazyImports = (...atOnce) => ({
  name: "lazy",
  setup({ onLoad, onResolve }) {
    const names = Object.keys(LAZY).filter((name) => !atOnce.includes(name));
    const filter = new RegExp(`^(stand-in|${names.join("|")})$`);
    onResolve({ filter }, ({ path }) => ({ path, namespace: "lazy" }));
    onResolve({ filter: /^#lazy$/ }, ({ path }) => ({ path, external: true }));
    onResolve({ filter: /\/s3_sdk\.js$/ }, () => ({ path: "s3_sdk", namespace: "lazy-s3" }));
    onLoad({ filter: /^/, namespace: "lazy-s3" }, () => ({
      contents: 'import { loaders } from "#lazy"; export const { sdk } = loaders.s3();',
    }));
    onLoad({ filter: /^/, namespace: "lazy" }, ({ path }) => ({
      contents: path in LAZY ? moduleOf(path) : STAND_IN,
      resolveDir: import.meta.dirname,
    }));
  },
});

const license = readFileSync(new URL(`../../node_modules/${CONVERTED}/LICENSE`, import.meta.url), "utf8");
const converted = await build({
  write: false,
  stdin: { contents: `export { ${LAZY[CONVERTED]} } from "${CONVERTED}";`, resolveDir: import.meta.dirname },
  bundle: true,
  format: "cjs",
  target: "node26",
  minifyWhitespace: true,
  lineLimit: 200,
  banner: { js: `/*! ${CONVERTED}\n${license}*/"use strict";` },
});

const s3 = await build({
  write: false,
  absWorkingDir: ROOT,
  entryPoints: [S3_SDK],
  bundle: true,
  format: "cjs",
  platform: "node",
  target: "node26",
  // Only of their ES modules can esbuild leave out what is not used.
  mainFields: ["module", "main"],
  conditions: ["module"],
  define: {
    // The warning is about later versions of the SDK, which a user of this copy does not get.
    "process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED": '"true"',
    // Otherwise the SDK adds `awslambda` to the program's globals.
    "process.env.AWS_LAMBDA_NODEJS_NO_GLOBAL_AWSLAMBDA": '"true"',
  },
  supported: { "dynamic-import": false },
  minify: true,
  keepNames: true,
  lineLimit: 200,
  metafile: true,
});

const pathOf = (from) => (from === CONVERTED ? `./${from}.js` : from);
const loaders = Object.keys(LAZY).map((from) => `  "${from}": () => require("${pathOf(from)}"),\n`);

/** The texts of the files behind "#lazy", by their paths in build/app. */
export const LAZY_FILES = {
  "lazy/index.js": `exports.loaders = {\n${loaders.join("")}  s3: () => require("./s3.js"),\n};\n`,
  [`lazy/${CONVERTED}.js`]: converted.outputFiles[0].text,
  "lazy/s3.js": s3.outputFiles[0].text,
  "lazy/s3.LICENSES": licensesOf(ROOT, s3.metafile),
  "lazy/package.json": '{ "type": "commonjs" }\n',
};
