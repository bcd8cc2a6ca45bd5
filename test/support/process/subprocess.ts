/** A program that a test starts. Its output is collected, and it does not outlive the test's process. */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { eventually } from "../eventually.js";

/** How much of the end of a log a failure shows. */
const SHOWN_CHARACTERS = 4000;

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const running = new Set<ChildProcess>();

process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class Subprocess {
  readonly child: ChildProcess;
  /** Resolves at the end of the process and of its output. */
  readonly exited: Promise<Exit>;
  stdout = "";
  /** It also says why a program could not be started. */
  stderr = "";
  /** Sees each complete line of stdout. A kill may cut the last line. */
  onLine: (line: string) => void = () => {};

  constructor([program = "", ...args]: readonly string[], options: SpawnOptions = {}) {
    const child = spawn(program, args, options);
    this.child = child;
    running.add(child);
    let partial = "";
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.stdout += text;
      const lines = text.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop() ?? "";
      for (const line of lines) this.onLine(line);
    });
    const note = (text: unknown): void => {
      this.stderr += text;
    };
    child.on("error", note).stderr?.setEncoding("utf8").on("data", note);
    this.exited = new Promise((resolve) => {
      child.once("close", (code, signal) => {
        running.delete(child);
        resolve({ code, signal });
      });
    });
  }

  /** Resolves with the exit code, or with the signal. */
  get ended(): Promise<number | string | null> {
    return this.exited.then(({ code, signal }) => code ?? signal);
  }

  get isOver(): boolean {
    return !running.has(this.child);
  }

  /** The complete lines of stdout so far. */
  get lines(): string[] {
    return this.stdout.split("\n").slice(0, -1);
  }

  get stderrLines(): string[] {
    return this.stderr.split("\n").filter((line) => line !== "");
  }

  /** As `eventually`, but throws with the end of stderr if the program ends first. */
  until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<Exclude<T, false>>> {
    return eventually(what, async () => {
      const wasOver = this.isOver;
      const value = await condition();
      if (wasOver && (value ?? false) === false)
        throw new Error(`${what}: the program has ended: ${this.stderr.slice(-SHOWN_CHARACTERS)}`);
      return value;
    });
  }

  /** Waits until stdout has `text`. */
  async printed(text: string): Promise<void> {
    await this.until(`"${text}" after "${this.stdout}"`, () => this.stdout.includes(text));
  }

  /** Returns what the program printed; throws unless it ends well and with nothing on stderr. */
  async output(): Promise<string> {
    const end = await this.ended;
    if (end === 0 && this.stderr === "") return this.stdout.trimEnd();
    throw new Error(`the program has ended with ${end}: ${this.stderr}`);
  }

  /** Sends SIGTERM and waits for the end. */
  stop(): Promise<Exit> {
    return this.kill("SIGTERM");
  }

  /** Sends a signal and waits for the end. */
  kill(signal: NodeJS.Signals = "SIGKILL"): Promise<Exit> {
    this.child.kill(signal);
    return this.exited;
  }
}
