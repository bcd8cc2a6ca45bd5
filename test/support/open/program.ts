/** Programs that import the package by its name, as those of users do. */
import { fileURLToPath } from "node:url";
import { Subprocess } from "../process/subprocess.js";

const ROOT = fileURLToPath(new URL("../../../../..", import.meta.url));

export class UserProgram extends Subprocess {
  /** `code` is a module that has `open`, and `args` as `process.argv.slice(1)`. */
  constructor(code: string, ...args: string[]) {
    const text = `import { open } from "rutile"; const args = process.argv.slice(1); ${code}`;
    super([process.execPath, "--input-type=module", "-e", text, ...args], { cwd: ROOT });
  }
}
