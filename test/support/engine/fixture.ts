/** Directories of engines in test/fixtures. */
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { tmpDir } from "../tmp.js";

/** OPTIONS and LOG are left out: they name the machine, and RocksDB opens without. */
export function saveFixture(dir: string, target: string): void {
  for (const name of readdirSync(dir).filter((file) => !/^(OPTIONS|LOG|LOCK)/.test(file))) {
    cpSync(join(dir, name), join(target, name));
  }
}

/** Returns a temporary copy of a fixture. */
export function copyFixture(name: string): string {
  const dir = tmpDir("fixture");
  const fixture = new URL(`../../../../../test/fixtures/${name}`, import.meta.url);
  cpSync(fileURLToPath(fixture), dir, { recursive: true });
  return dir;
}
