/**
 * Builds build/wasm from assembly/, all targets of asconfig.json at once: `npm run build:wasm`.
 *
 * Nothing is done when neither the sources nor the compiler have changed; the stamp in build/wasm
 * says so. The release build is copied to build/app, which the package holds.
 */
import { spawn } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildIfChanged } from "../src/packaging/stamp.mjs";

const ASSEMBLY = dirname(fileURLToPath(import.meta.url));
const ROOT = dirname(ASSEMBLY);
const TARGETS = ["debug", "release"];

const compiler = dirname(createRequire(import.meta.url).resolve("assemblyscript/package.json"));

/** Compiles a target; resolves with the exit code. */
function compile(target) {
  const args = [join(compiler, "bin/asc.js"), "assembly/index.ts", "--target", target];
  const child = spawn(process.execPath, args, { cwd: ROOT, stdio: "inherit" });
  return new Promise((resolve, reject) => child.on("error", reject).on("close", resolve));
}

const sources = readdirSync(ASSEMBLY, { recursive: true }).filter((name) => /\.(ts|mjs)$/.test(name));
const inputs = [
  ...sources.sort().map((name) => join(ASSEMBLY, name)),
  join(ROOT, "asconfig.json"),
  join(compiler, "package.json"),
];
const outputs = TARGETS.map((target) => `${target}.wasm`);
await buildIfChanged({ folder: join(ROOT, "build/wasm"), inputs, outputs }, async () => {
  const codes = await Promise.all(TARGETS.map(compile));
  if (codes.some((code) => code !== 0)) process.exit(1);
});

const [built, published] = ["build/wasm", "build/app/wasm"].map((folder) => join(ROOT, folder, "release.wasm"));
// Running programs may be reading the copy.
if (!existsSync(published) || !readFileSync(published).equals(readFileSync(built))) cpSync(built, published);
