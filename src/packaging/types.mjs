/**
 * Keeps the declarations that no export leads to out of the package: `npm run build:types`. tsc writes one for
 * each module of the server too, and they would be a twentieth of the package.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const TYPES = join(ROOT, "build/app/types");

const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const reached = new Set(Object.values(exports).flatMap(({ types }) => (types ? [join(ROOT, types)] : [])));
for (const file of reached) {
  for (const [, stem] of readFileSync(file, "utf8").matchAll(/(?:from |import[ (])"(\.[^"]*)\.js"/g)) {
    reached.add(join(dirname(file), `${stem}.d.ts`));
  }
}
const unreached = readdirSync(TYPES, { recursive: true }).filter(
  (name) => name.endsWith(".d.ts") && !reached.has(join(TYPES, name)),
);
writeFileSync(join(TYPES, ".npmignore"), unreached.map((name) => `/${name.replaceAll("\\", "/")}\n`).join(""));
