/**
 * Hosts that run command lines as the manual has them. Each has a folder of its own, and a random
 * network of loopback stands for 10.0.0.x, so that all can have the default ports.
 */
import { randomInt } from "node:crypto";
import { copyFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { HostFile } from "../../../src/pd/membership/rules/memory.js";
import { eventually } from "../eventually.js";
import type { Program } from "../procedures/host.js";
import { Rutile } from "../process/rutile.js";
import { hasProgram, requires } from "../requires.js";
import { tmpDir } from "../tmp.js";

const POLL_MS = 300;

export function etcdPresent(): boolean {
  return requires("etcd", () => hasProgram("etcd"));
}

/** Returns the first three numbers of addresses on loopback, with a dot after each. */
export function randomNetwork(): string {
  return `127.${randomInt(1, 255)}.${randomInt(0, 256)}.`;
}

/** Returns the id of the only child of a host's process. */
export function etcdPidOf(pid: number | undefined): number | undefined {
  const path = `/proc/${pid}/task/${pid}/children`;
  return (existsSync(path) && Number.parseInt(readFileSync(path, "utf8"), 10)) || undefined;
}

export interface Outcome {
  readonly code: number | null;
  readonly out: string;
}

export class Machine {
  line = "";
  env: Record<string, string> = {};
  /** Undefined for this build. */
  program: Program | undefined;
  private taken = 0;
  /** Of all its processes. */
  private readonly runs: Rutile[] = [];

  constructor(
    readonly address: string,
    readonly dir: string,
    private readonly wordsOf: (line: string) => string[],
  ) {
    mkdirSync(dir, { recursive: true });
  }

  get process(): Rutile {
    return this.runs.at(-1) as Rutile;
  }

  get isRunning(): boolean {
    const child = this.runs.at(-1)?.child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  get log(): string {
    return this.runs.map(({ stderr }) => stderr).join("-- it starts again --\n");
  }

  /** `rutile start` keeps PD's directory below its own. */
  get pdDir(): string {
    return join(this.dir, "data", this.line.startsWith("rutile start") ? "pd" : "");
  }

  get file(): HostFile | undefined {
    const path = join(this.pdDir, "HOST");
    return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
  }

  get etcdPid(): number | undefined {
    return etcdPidOf(this.process.child.pid);
  }

  launch(line = this.line): this {
    this.line = line;
    const isSecure = /--(secret-file|certs|cacert) /.test(line) || "RUTILE_SECRET" in this.env;
    const env = { ...(!isSecure && { RUTILE_INSECURE: "1" }), ...this.program?.env, ...this.env };
    this.runs.push(new Rutile(this.wordsOf(line), { ...this.program, cwd: this.dir, env }));
    this.taken = 0;
    return this;
  }

  async start(line = this.line): Promise<this> {
    await this.launch(line).process.ready();
    return this;
  }

  /** Resolves once it has ended by itself. */
  async ended(): Promise<Outcome> {
    await eventually(`the end of ${this.address}`, () => !this.isRunning);
    return { code: (await this.process.exited).code, out: this.process.stderr };
  }

  async logs(text: RegExp): Promise<void> {
    await eventually(`${text} from ${this.address}`, () => text.test(this.process.stderr));
  }

  /** Returns what its process has logged since the last call. */
  takeNews(): string {
    const news = this.process.stderr.slice(this.taken);
    this.taken += news.length;
    return news;
  }

  /** Sends a signal to all that runs on it. */
  signal(signal: NodeJS.Signals): void {
    const { etcdPid } = this;
    this.process.child.kill(signal);
    if (etcdPid !== undefined) process.kill(etcdPid, signal);
  }

  async kill(): Promise<void> {
    await this.runs.at(-1)?.kill();
  }

  copyTo(other: Machine): void {
    const filter = (path: string): boolean => !path.endsWith(".sock");
    cpSync(join(this.dir, "data"), join(other.dir, "data"), { recursive: true, filter });
  }

  wipe(): void {
    rmSync(join(this.dir, "data"), { recursive: true, force: true });
  }
}

export class Machines {
  readonly dir = tmpDir("hosts");
  /** Of the commands that end by themselves. */
  env: Record<string, string> = {};
  private readonly network = randomNetwork();
  private readonly all = new Map<number, Machine>();

  /** Returns the host that the manual calls 10.0.0.`number`. */
  at(number: number): Machine {
    const known = this.all.get(number);
    const dir = join(this.dir, `${number}`);
    const machine = known ?? new Machine(this.network + number, dir, (line) => this.wordsOf(line));
    this.all.set(number, machine);
    return machine;
  }

  /** Returns the host that a line of `rutile start` is for. */
  of(line: string): Machine {
    return this.at(Number(/--host 10\.0\.0\.(\d+)/.exec(line)?.[1]));
  }

  local(text: string): string {
    return text.replaceAll("10.0.0.", this.network);
  }

  launch(line: string): Rutile {
    return new Rutile(this.wordsOf(line), { isServer: false, cwd: this.dir, env: this.env });
  }

  /** Writes the manual's file `secret` for commands and for these hosts. Returns the secret. */
  async shareSecret(...numbers: number[]): Promise<string> {
    const secret = await this.must("rutile secret");
    const file = join(this.dir, "secret");
    writeFileSync(file, secret, { mode: 0o600 });
    for (const number of numbers) copyFileSync(file, join(this.at(number).dir, "secret"));
    return secret.trim();
  }

  /** Runs a command that ends by itself. Its output names the hosts as the manual does. */
  async run(line: string): Promise<Outcome> {
    const command = this.launch(line);
    const { code } = await command.exited;
    return { code, out: (command.stdout + command.stderr).replaceAll(this.network, "10.0.0.") };
  }

  async must(line: string): Promise<string> {
    const { code, out } = await this.run(line);
    if (code !== 0) throw new Error(`${line}: exit code ${code}: ${out}`);
    return out;
  }

  /** Waits until any one host may fail. */
  async tolerant(line = "rutile ctl --pd 10.0.0.1 status"): Promise<string> {
    let last = "";
    const isTolerant = async (): Promise<boolean> => {
      const { code, out } = await this.run(line);
      last = out;
      return code === 0 || sleep(POLL_MS, false);
    };
    await eventually("any host may fail", isTolerant).catch((error: Error) => {
      throw new Error(`${error.message}: ${last}`);
    });
    return last;
  }

  /** Waits until these hosts, and no others that run, have a vote. */
  async voters(...numbers: number[]): Promise<void> {
    const voting = (): number[] =>
      [...this.all].flatMap(([number, it]) => (it.isRunning && it.file?.seat?.isVoter ? [number] : []));
    await eventually(`voters ${numbers}`, () => `${voting().sort()}` === `${numbers}`);
  }

  /** Runs a test, and ends all hosts. */
  static async during(work: (machines: Machines) => Promise<void>): Promise<void> {
    const machines = new Machines();
    await machines.explaining(() => work(machines)).finally(() => machines.close());
  }

  /** Adds the hosts' logs to a failure of `work`. */
  async explaining(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      const { details = "", stack } = error as Error & { details?: string };
      throw new Error(`${stack}\n${details}\n${this.describe()}`);
    }
  }

  describe(): string {
    const tail = (log: string): string => log.split("\n").slice(-25).join("\n");
    return [...this.all.values()].map(({ address, log }) => `${address}:\n${tail(log)}`).join("\n");
  }

  async close(): Promise<void> {
    await Promise.all([...this.all.values()].map((machine) => machine.kill()));
  }

  private wordsOf(line: string): string[] {
    return this.local(line.replace(/\s+#.*/, ""))
      .split(/\s+/)
      .slice(1);
  }
}

/** As `curl --fail --insecure` and the kubelet: without a certificate, and without a check of the server's. */
export function passesProbe(url: string): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get(url, { rejectUnauthorized: false }, (answer) => resolve(answer.resume().statusCode === 200));
    request.on("error", () => resolve(false));
  });
}

/** Returns the line that starts a host of the manual. */
export function startLine(number: number, more = ""): string {
  const join = number === 1 ? "" : " --join 10.0.0.1";
  return `rutile start --data-dir data --host 10.0.0.${number}${join} ${more}`.trim();
}

/** Returns the line that all hosts of `list` have but for their own address. */
export function sameLine(number: number, list = [1, 2, 3]): string {
  const join = list.map((n) => `10.0.0.${n}`).join();
  return `rutile start --data-dir data --host 10.0.0.${number} --join ${join}`;
}
