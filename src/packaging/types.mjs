/**
 * Prepares the declarations that tsc has written to build/app/types for the package: `npm run build:types`.
 *
 * They are marked as CommonJS, which both kinds of module can import, and each export gets an ES module that
 * re-exports them. So they are packed once, and a class is one type whether it is imported or required.
 * Those that no export leads to stay out: tsc writes one for each module of the server too.
 */
import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { relativeImport } from "./imports.mjs";
import { writeIfChanged } from "./write.mjs";

const ROOT = join(import.meta.dirname, "../..");
const APP = join(ROOT, "build/app");
const TYPES = join(APP, "types");

/** To an ES module, the default of CommonJS is the whole module. So the default is re-exported by its name. */
function moduleFor(file) {
  const from = `from "./${basename(file, ".d.ts")}.js";\n`;
  const name = /^export default (\w+);/m.exec(readFileSync(file, "utf8"))?.[1];
  return `export * ${from}${name ? `export { ${name} as default } ${from}` : ""}`;
}

const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const entries = Object.values(exports).flatMap(({ types }) => types ?? []);
writeIfChanged(join(TYPES, "package.json"), '{ "type": "commonjs" }\n');
for (const entry of entries) writeIfChanged(join(ROOT, entry.default), moduleFor(join(ROOT, entry.require)));

const reached = new Set(entries.map((entry) => join(ROOT, entry.require)));
for (const file of reached) {
  // The protocol's declarations are not from tsc, and are ES modules where they are generated.
  const source = dirname(file) === join(TYPES, "pb") ? join(APP, "pb", basename(file)) : file;
  const text = readFileSync(source, "utf8").replace(/(?<=(?:from |import[ (])")[.#][^"]*\.js(?=")/g, (specifier) => {
    const path = relativeImport(specifier, relative(TYPES, file));
    reached.add(join(dirname(file), path.replace(/\.js$/, ".d.ts")));
    return path;
  });
  writeIfChanged(file, text);
}
const unreached = readdirSync(TYPES, { recursive: true }).filter(
  (name) => name.endsWith(".d.ts") && !reached.has(join(TYPES, name)),
);
writeIfChanged(join(TYPES, ".npmignore"), unreached.map((name) => `/${name.replaceAll("\\", "/")}\n`).join(""));
