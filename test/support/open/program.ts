/** Programs that import the package by its name, as those of users do. */
import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { eventually } from "../eventually.js";

const ROOT = fileURLToPath(new URL("../../../../..", import.meta.url));

export class UserProgram {
  stdout = "";
  stderr = "";
  readonly child: ChildProcess;
  /** Resolves with the exit code, or with the signal. */
  readonly ended: Promise<number | string | null>;
  private isOver = false;

  /** `code` is a module that has `open`, and `args` as `process.argv.slice(1)`. */
  constructor(code: string, ...args: string[]) {
    const text = `import { open } from "rutile"; const args = process.argv.slice(1); ${code}`;
    this.child = spawn(process.execPath, ["--input-type=module", "-e", text, ...args], {
      cwd: ROOT,
    });
    const kill = (): void => void this.child.kill("SIGKILL");
    process.once("exit", kill);
    this.child.stdout?.on("data", (chunk: Buffer) => {
      this.stdout += chunk.toString();
    });
    this.child.stderr?.on("data", (chunk: Buffer) => {
      this.stderr += chunk.toString();
    });
    this.ended = new Promise((resolve) => {
      this.child.once("close", (exitCode, signal) => {
        process.off("exit", kill);
        this.isOver = true;
        resolve(exitCode ?? signal);
      });
    });
  }

  /** Waits until the program has printed `text`; throws if it ends before. */
  async printed(text: string): Promise<void> {
    await eventually(`"${text}" from a program`, () => this.isOver || this.stdout.includes(text));
    if (!this.stdout.includes(text)) throw new Error(`the program has ended: ${this.stderr}`);
  }

  /** Returns what the program printed; throws unless it ends well and with nothing on stderr. */
  async output(): Promise<string> {
    const end = await this.ended;
    if (end === 0 && this.stderr === "") return this.stdout.trimEnd();
    throw new Error(`the program has ended with ${end}: ${this.stderr}`);
  }
}
