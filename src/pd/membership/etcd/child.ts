/** Supervises etcd as a child process, and forwards its warnings. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { type Clock, errorMessage, isJsonObject, type Logger, rethrowAssertion } from "../../../base/index.js";
import { startTimer, type Timer } from "../../../base/timers/index.js";
import { etcdVariables } from "./program.js";

/**
 * Node cannot ask the kernel to end a child with its parent. So a shell leaves a reader on a pipe from
 * this process, and then becomes etcd. The pipe ends without a line only if this process has died.
 * Then the reader also removes the folder $0, if there is one. On Windows, children end with their parent anyway.
 */
const TIED = '(read -r line <&3 || { kill -KILL $$; [ -z "$0" ] || rm -rf "$0"; }) >/dev/null 2>&1 & exec "$@" 3<&-';
const IS_WINDOWS = process.platform === "win32";

const RESTART_MIN_MS = 100;
const RESTART_MAX_MS = 5000;
/** A child that has run so long did not fail at its start. */
const STARTED_MS = 10_000;
/** Long enough to transfer leadership, which is the only purpose of a graceful stop. */
const STOP_MS = 2000;
/** etcd repeats a warning about a lost member every few seconds. */
const REPEAT_MS = 60_000;
const TOPICS_MAX = 256;
/** What etcd says about features that PD does not use, or about the choices of program.ts. */
const HARMLESS = new RegExp(
  [
    "simple token",
    "established TCP",
    "invalid file under",
    "on single port",
    "generate certificates",
    "schema version",
    "storage version",
    "deprecated",
    "backend quota",
  ].join("|"),
  "i",
);

export interface ChildDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with the last error of a child that exited unexpectedly, and the number of consecutive failed starts. */
  readonly onExit: (reason: string, failedStarts: number) => void;
}

/** The number of the first of `descriptors` in the child. The standard streams and the pipe come before it. */
export const FIRST_INHERITED = 4;

/** What a child gets besides its flags. */
export interface Inheritance {
  readonly descriptors: readonly number[];
  /** It is removed if this process dies while the child runs. */
  readonly folder?: string;
}

export type Command = readonly [program: string, ...flags: string[]];

export class EtcdChild {
  private child: ChildProcess | undefined;
  private ended: Promise<void> = Promise.resolve();
  private restart: Timer | undefined;
  private isStopped = false;
  private isRenewing = false;
  private failedStarts = 0;
  private lastError = "";
  private readonly warnedMs = new Map<string, number>();

  /** `again` gives the command for each later start, or rejects if the program has changed and must not start. */
  constructor(
    command: Command,
    private readonly again: () => Promise<Command>,
    private readonly inheritance: Inheritance,
    private readonly deps: ChildDeps,
  ) {
    this.launch(command);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.restart?.stop();
    await this.end();
  }

  /** Restarts the process. */
  async renew(): Promise<void> {
    this.isRenewing = this.child !== undefined;
    await this.end();
  }

  private async end(): Promise<void> {
    const { child } = this;
    child?.kill("SIGTERM");
    const timer = startTimer(() => child?.kill("SIGKILL"), STOP_MS);
    await this.ended;
    timer.stop();
  }

  private launchAfter(waitMs: number): void {
    const launch = (command: Command): void => {
      if (!this.isStopped) this.launch(command);
    };
    const fail = (error: unknown): void => {
      rethrowAssertion(error);
      if (this.isStopped) return;
      this.deps.logger.error("etcd does not start", { reason: errorMessage(error) });
      this.launchAfter(RESTART_MAX_MS);
    };
    this.restart = startTimer(() => void this.again().then(launch, fail), waitMs);
  }

  private launch(command: Command): void {
    const { clock, logger } = this.deps;
    const { descriptors, folder = "" } = this.inheritance;
    const [program, ...args] = IS_WINDOWS ? command : ["/bin/sh", "-c", TIED, folder, ...command];
    const child = spawn(program as string, args, {
      env: etcdVariables(),
      stdio: ["ignore", "ignore", "pipe", "pipe", ...descriptors],
      // In a group of its own, Ctrl-C does not end it ahead of the store and PD.
      detached: !IS_WINDOWS,
    });
    this.child = child;
    this.lastError = "";
    const startMs = clock.monotonicMs();
    const tie = child.stdio?.[3] as Writable | undefined;
    tie?.on("error", () => {});
    if (child.stderr) createInterface({ input: child.stderr as Readable }).on("line", (line) => this.pass(line));
    child.on("error", (error) => {
      this.lastError = errorMessage(error);
    });
    child.on("exit", () => tie?.end("\n"));
    this.ended = new Promise((resolve) => {
      child.on("close", (code, signal) => {
        this.child = undefined;
        resolve();
        if (this.isStopped) return;
        if (this.isRenewing) {
          this.isRenewing = false;
          return this.launchAfter(0);
        }
        const hasStarted = clock.monotonicMs() - startMs > STARTED_MS;
        this.failedStarts = hasStarted ? 0 : this.failedStarts + 1;
        const reason = signal ?? (this.lastError || `exit code ${code}`);
        logger.warn("etcd exited and is restarting", { reason });
        this.launchAfter(Math.min(RESTART_MAX_MS, RESTART_MIN_MS * 2 ** this.failedStarts));
        this.deps.onExit(reason, this.failedStarts);
      });
    });
  }

  private pass(line: string): void {
    const entry = entryOf(line);
    // A panic or a wrong flag is plain text, whose first line says the most.
    if (entry === undefined) this.lastError ||= line.trim();
    if (entry === undefined || HARMLESS.test(entry.text) || this.isStopped) return;
    const { detail, isFatal, text } = entry;
    if (isFatal) this.lastError = `${text}: ${detail}`;
    const nowMs = this.deps.clock.monotonicMs();
    if (nowMs - (this.warnedMs.get(text) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    if (this.warnedMs.size >= TOPICS_MAX) this.warnedMs.clear();
    this.warnedMs.set(text, nowMs);
    this.deps.logger.warn("etcd warns", { warning: text, detail });
  }
}

interface Entry {
  readonly text: string;
  readonly detail: string;
  readonly isFatal: boolean;
}

/** Reads a line of etcd's log, which is JSON. */
function entryOf(line: string): Entry | undefined {
  let json: unknown;
  try {
    json = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (!isJsonObject(json)) return undefined;
  const { caller, level, msg, stacktrace, ts, ...fields } = json;
  const detail = typeof fields.error === "string" ? fields.error : JSON.stringify(fields);
  return { text: String(msg), detail, isFatal: level === "fatal" || level === "panic" };
}
