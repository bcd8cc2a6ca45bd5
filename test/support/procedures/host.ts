/** A PD or a store as an operator has it: a program, a file, a directory and addresses that outlast restarts. */
import { writeFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { eventually } from "../eventually.js";
import { MAIN, Rutile } from "../process/rutile.js";
import type { Exit } from "../process/subprocess.js";

/** Every wait of a procedure. It only ends a test that has failed, so it is generous. */
export const LIMIT_MS = 180_000;

/** An installation of Rutile. */
export interface Program {
  readonly main: string;
  readonly env: Readonly<Record<string, string>>;
}

export const THIS_PROGRAM: Program = { main: MAIN, env: {} };

/** Keys of a configuration file, with their values as TOML. */
export type Settings = Record<string, string>;

const ANY_PORT = "127.0.0.1:0";
/** How often a start is repeated because a connection of another test has taken its port. */
const START_TRIES = 20;

export class Host {
  address = ANY_PORT;
  status = ANY_PORT;
  /** Of a store, once it has registered. */
  id = 0;
  /** Whether the process may end by itself, as a removed store does. */
  mayEnd = false;
  /** The ends that nobody expected, each with the last lines of its log. */
  readonly deaths: string[] = [];
  private process: Rutile | undefined;
  private isRunning_ = false;

  constructor(
    readonly role: "pd" | "store",
    readonly name: string,
    public dir: string,
    public program: Program,
    readonly settings: Settings,
  ) {}

  get isRunning(): boolean {
    return this.isRunning_;
  }

  get pid(): number | undefined {
    return this.process?.child.pid;
  }

  /** What the current or last process has logged. */
  get log(): string {
    return this.process?.stderr ?? "";
  }

  /** Starts the process, and does not wait for it. */
  spawn(): Rutile {
    assert.not.ok(this.isRunning, `${this.name} runs already`);
    const file = `${this.dir}.toml`;
    const lines = Object.entries(this.settings).map(([key, value]) => `${key} = ${value}\n`);
    writeFileSync(file, lines.join(""));
    const args = [...this.command(), "--config", file, "--data-dir", this.dir];
    const process = new Rutile(args, this.program);
    this.process = process;
    this.isRunning_ = true;
    this.mayEnd = true;
    void process.exited.then(({ code }) => {
      this.isRunning_ = false;
      if (!this.mayEnd) this.deaths.push(`${this.name} ended with ${code}: ${this.log.slice(-2000)}`);
    });
    return process;
  }

  /** Waits until the process that was spawned serves. */
  async ready(): Promise<void> {
    const ready = await (this.process as Rutile).ready();
    this.mayEnd = false;
    this.address = ready.listen ?? (ready[this.role] as string);
    this.status = ready.status ?? this.address;
  }

  async start(): Promise<void> {
    for (let tries = 1; ; tries++) {
      this.spawn();
      try {
        return await this.ready();
      } catch (error) {
        if (tries === START_TRIES || !/in use/.test(this.log)) throw error;
      }
    }
  }

  /** Starts a process that must refuse to serve, and exit with `code`. Returns what it says. */
  async refusal(code = 1): Promise<string> {
    const process = this.spawn();
    await eventually(`${this.name} refuses to start`, () => !this.isRunning);
    assert.is((await process.exited).code, code, this.log);
    assert.not.match(this.log, /^\s+at .*\.[jt]s:\d+/m, "a refusal is no crash");
    return this.log;
  }

  /** Stops the process as systemd does, and asserts that it ends well. */
  async stop(): Promise<void> {
    assert.is((await this.end("SIGTERM"))?.code, 0, `${this.name}: ${this.log.slice(-2000)}`);
  }

  async kill(): Promise<void> {
    await this.end("SIGKILL");
  }

  /** Stops the process and starts it again, by default with the same program. */
  async restart(program = this.program): Promise<void> {
    await this.stop();
    this.program = program;
    await this.start();
  }

  signal(signal: NodeJS.Signals): void {
    this.process?.child.kill(signal);
  }

  async logs(line: RegExp): Promise<void> {
    await eventually(`${line} in the log of ${this.name}`, () => line.test(this.log));
  }

  /** Returns its subcommand with the flags of its addresses. */
  protected command(): string[] {
    return this.role === "pd"
      ? ["pd", "--name", this.name, "--client-urls", `http://${this.address}`]
      : ["store", "--addr", this.address, "--status-addr", this.status];
  }

  private async end(signal: NodeJS.Signals): Promise<Exit | undefined> {
    this.mayEnd = true;
    this.signal(signal);
    return this.process?.exited;
  }
}
