/**
 * One `rutile` server as a child process: starts it, waits for its ready file, and always ends it.
 * A child ends with its parent: its standard input is a pipe that closes with the parent. It has
 * its own process group, so that only the parent decides which signals it gets.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, extname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type Variables, withoutKeyVariables } from "../../base/config/index.js";
import { TikvError } from "../../base/index.js";
import { nodeOptionsText, ownNodeOptions } from "../../base/os/index.js";
import { startTimer } from "../../base/timers/index.js";
import { clearReadyFile, type ReadyInfo } from "../process/ready_file.js";
import { REMOVED_TEXT } from "../process/removal.js";
import { setSuspended } from "./suspend.js";

/** The program's entry point, as a path: a child is another process, not an import. */
const HERE = dirname(fileURLToPath(import.meta.url));
const MAIN = join(HERE, "../../../../app/src/cli/main.js");
const IS_WINDOWS = process.platform === "win32";
const READY_POLL_MS = 20;
/** Last lines of a child's output that are kept for the report of its end. */
const LAST_LINES_MAX = 10;

export interface ChildOptions {
  /** Name for messages: "pd", "store-1". */
  readonly name: string;
  /** The command line after `rutile`, without the flags that this class adds. */
  readonly args: readonly string[];
  /** Variables that set keys. Those of this process are not passed on. */
  readonly keyVariables?: Variables;
  /** Existing directory for the ready file. */
  readonly runDir: string;
  /** Takes each line of stderr. */
  readonly onLine: (line: string) => void;
}

export interface ChildExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const running = new Set<ChildProcess>();
// A child that is stopped by SIGSTOP does not notice that its parent is gone.
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class ChildServer {
  readonly name: string;
  readonly pid: number;
  /** Resolves when the process is gone and its output is read. */
  readonly exited: Promise<ChildExit>;
  private readonly process: ChildProcess;
  private readonly readyFile: string;
  private readonly _lastLines: string[] = [];
  private _exit: ChildExit | undefined;
  private _isExpected = false;
  private isSuspended = false;

  /** Starts the process. Errs with RUTILE:Start:Child when the system refuses. */
  constructor({ args, keyVariables, name, onLine, runDir }: ChildOptions) {
    this.name = name;
    this.readyFile = join(runDir, `${name}.ready.json`);
    // The file of an earlier process must not be taken for this one's.
    clearReadyFile(this.readyFile);
    const line = [MAIN, ...args, "--ready-file", this.readyFile, "--stop-with-stdin"];
    const NODE_OPTIONS = nodeOptionsText(ownNodeOptions(process));
    this.process = spawn(process.execPath, line, {
      detached: true,
      windowsHide: true,
      // An inherited variable would win over its file, and give all members the same value.
      env: { ...withoutKeyVariables(process.env), ...keyVariables, NODE_OPTIONS },
      stdio: ["pipe", "ignore", "pipe"],
    });
    if (this.process.pid === undefined) {
      throw new TikvError("RUTILE:Start:Child", `cannot start a process for ${name}`);
    }
    this.pid = this.process.pid;
    running.add(this.process);
    const lines = createInterface({ input: this.process.stderr as NodeJS.ReadableStream });
    lines.on("line", (text) => {
      this._lastLines.push(text);
      if (this._lastLines.length > LAST_LINES_MAX) this._lastLines.shift();
      onLine(text);
    });
    this.exited = new Promise((resolve) => {
      this.process.once("close", (code, signal) => {
        running.delete(this.process);
        this._exit = { code, signal };
        resolve(this._exit);
      });
    });
  }

  /** How the process ended; undefined while it runs. */
  get exit(): ChildExit | undefined {
    return this._exit;
  }

  /** Whether this parent has ended it, or is ending it. */
  get isExpected(): boolean {
    return this._isExpected;
  }

  /** Whether it is a store that has ended because it was removed from the cluster. */
  get wasRemoved(): boolean {
    return this._exit?.code === 0 && this._lastLines.some((line) => line.includes(REMOVED_TEXT));
  }

  /** Its last lines of output, oldest first. */
  get lastLines(): readonly string[] {
    return this._lastLines;
  }

  /** Its last line of output. After a failure, that says what is wrong. */
  get lastWords(): string {
    return this._lastLines.at(-1)?.replace(/^rutile: /, "") ?? "it printed nothing";
  }

  /**
   * Resolves with the content of the ready file. Errs with RUTILE:Start:Child if the process ends
   * before, or with RUTILE:Store:Tombstone if it was removed.
   */
  async ready(): Promise<ReadyInfo> {
    for (;;) {
      if (existsSync(this.readyFile)) return JSON.parse(readFileSync(this.readyFile, "utf8"));
      if (this._exit !== undefined) throw this.startError(this._exit);
      await new Promise((resolve) => setTimeout(resolve, READY_POLL_MS));
    }
  }

  /** Returns the error to report if the process ended before it was ready. */
  startError(exit: ChildExit): TikvError {
    const text = `${this.name} ended before the cluster was ready (${exitText(exit)}): ${this.lastWords}`;
    return new TikvError(this.wasRemoved ? "RUTILE:Store:Tombstone" : "RUTILE:Start:Child", text);
  }

  /** Stops all its threads, or lets them go on. */
  setPaused(isPaused: boolean): void {
    if (!IS_WINDOWS) this.signal(isPaused ? "SIGSTOP" : "SIGCONT");
    else if (this._exit === undefined && isPaused !== this.isSuspended) {
      setSuspended(this.pid, isPaused);
      this.isSuspended = isPaused;
    }
  }

  /** Does nothing once it has ended. */
  signal(signal: NodeJS.Signals): void {
    if (this._exit === undefined) this.process.kill(signal);
  }

  /** Sends SIGKILL and waits for the end. */
  kill(): Promise<ChildExit> {
    this._isExpected = true;
    this.signal("SIGKILL");
    return this.exited;
  }

  /** Asks it to stop, sends SIGKILL after `graceMs`, and waits for the end. */
  async stop(graceMs: number): Promise<ChildExit> {
    this._isExpected = true;
    // On Windows every signal kills.
    if (IS_WINDOWS) this.process.stdin?.destroy();
    else this.signal("SIGTERM");
    // A process that is stopped by SIGSTOP handles signals only when it continues.
    this.setPaused(false);
    const timer = startTimer(() => this.signal("SIGKILL"), graceMs);
    const exit = await this.exited;
    timer.stop();
    return exit;
  }
}

/** "rutile.log" → "rutile.store-1.log", because two processes must not write to the same file. */
export function memberFile(path: string, name: string): string {
  const suffix = extname(path);
  return `${path.slice(0, path.length - suffix.length)}.${name}${suffix}`;
}

/** Returns "exit code 1" or "signal SIGKILL". */
export function exitText({ code, signal }: ChildExit): string {
  return signal === null ? `exit code ${code}` : `signal ${signal}`;
}
