/** A real TiDB on Rutile, or on its own embedded store. It listens on a socket file. */
import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../eventually.js";
import { buildTidb } from "../interop.js";
import { connectionsOf } from "../net/connections.js";
import { hasProgram, requires } from "../requires.js";
import { tmpDir } from "../tmp.js";
import { SqlClient } from "./client.js";
import { givenPath, TOOL_ENVIRONMENT } from "./programs.js";

const LOG_SHOWN_BYTES = 3000;
/** One for the schema, and one for the safe point. */
const ETCD_CLIENTS = 2;
const LOG_POLL_MS = 500;

/** A `tidb-server` to use in place of the build of 2021. */
const GIVEN = givenPath("tidb-server");

/** The built server: to learn that it is up to date takes a second. */
let built: Promise<string> | undefined;

export interface TidbOptions {
  /** Whether it must be the build of 2021, because br and Lightning work only with their own release. */
  readonly matchesTools?: boolean;
  readonly logLevel?: "info" | "warn";
  /** Where PD listens; without it, TiDB keeps its data in `dataDir` by itself. */
  readonly pd?: string;
  readonly dataDir?: string;
  /** Counts on the first start only. */
  readonly newCollations?: boolean;
  /** For programs that cannot use its socket: it then listens on these ports of loopback too. */
  readonly ports?: { readonly sql: number; readonly status: number };
  /** Lines of its config file. */
  readonly config?: string;
  /** Settings of that file's table `performance`. */
  readonly performance?: readonly string[];
  /** A program that runs the command line after it, such as taskset. */
  readonly under?: readonly string[];
}

/** Returns whether TiDB is given or can be built here; says so when not. */
export function tidbPresent(): boolean {
  return GIVEN !== undefined || requires("go", () => hasProgram("go"));
}

/** The file of a socket is there a moment before it takes connections. */
function isListening(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect(socket, () => {
      probe.destroy();
      resolve(true);
    });
    probe.on("error", () => resolve(false));
  });
}

export class Tidb {
  private readonly exited: Promise<void>;
  private isOver = false;
  private readonly clients: SqlClient[] = [];

  private constructor(
    private readonly child: ChildProcess,
    readonly socket: string,
    private readonly logFile: string,
  ) {
    running.add(this);
    this.exited = new Promise((resolve) => {
      child.once("close", () => {
        this.isOver = true;
        running.delete(this);
        resolve();
      });
    });
  }

  /** Resolves once it answers; rejects with the end of its log. */
  static async start(options: TidbOptions) {
    const { pd, dataDir, ports, newCollations = false, config = "", performance = [] } = options;
    const given = options.matchesTools ? undefined : GIVEN;
    const folder = tmpDir("tidb");
    const socket = join(folder, "sql");
    const logFile = join(folder, "log");
    const store = pd === undefined ? "unistore" : "tikv";
    const statusAddress = `status-host = "127.0.0.1", status-port = ${ports?.status ?? 0}`;
    const lines = [
      `store = "${store}"`,
      `path = "${pd ?? dataDir ?? join(folder, "data")}"`,
      'host = "127.0.0.1"',
      'advertise-address = "127.0.0.1"',
      `port = ${ports?.sql ?? 0}`,
      `socket = "${socket}"`,
      "enable-telemetry = false",
      `new_collations_enabled_on_first_bootstrap = ${newCollations}`,
      `tmp-storage-path = "${join(folder, "tmp")}"`,
      ...(given === undefined ? [] : [`temp-dir = "${join(folder, "temp")}"`]),
      `log = { level = "${options.logLevel ?? "warn"}", slow-query-file = "${join(folder, "slow")}" }`,
      `status = { report-status = ${ports !== undefined}, ${statusAddress} }`,
      `performance = { ${["run-auto-analyze = false", ...performance].join(", ")} }`,
      // Last, because it may begin a table.
      config,
    ];
    const configFile = join(folder, "tidb.toml");
    writeFileSync(configFile, lines.join("\n"));
    if (given === undefined) built ??= buildTidb();
    const [command, ...args] = [...(options.under ?? []), given ?? ((await built) as string), "-config", configFile];
    const child = spawn(command as string, args, {
      env: TOOL_ENVIRONMENT,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const log = createWriteStream(logFile);
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    const tidb = new Tidb(child, socket, logFile);
    try {
      await eventually("TiDB's socket", () => {
        if (tidb.isOver) throw new Error("TiDB ended");
        return isListening(socket);
      });
    } catch (error) {
      await tidb.kill();
      throw new Error(`${(error as Error).message}: ${tidb.log()}`);
    }
    return tidb;
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  /** Returns the end of its log. */
  log(): string {
    return readFileSync(this.logFile, "utf8").slice(-LOG_SHOWN_BYTES);
  }

  /**
   * Waits until it knows all these PDs. Its client of PD asks for the list once a minute, and logs a change as "info".
   * Its clients of etcd log nothing, but each connects to every member that it knows.
   */
  async learnsOf(pds: readonly string[]): Promise<void> {
    const lastChange = (): string =>
      readFileSync(this.logFile, "utf8")
        .match(/\[pd\] update member urls.*/g)
        ?.at(-1) ?? "";
    await eventually("TiDB knows all PDs", () => {
      const [, known = ""] = lastChange().split("new-urls");
      const isKnown = (pd: string): boolean =>
        known.includes(pd) && connectionsOf(this.pid as number, pd) >= ETCD_CLIENTS;
      return pds.every(isKnown) || sleep(LOG_POLL_MS, false);
    });
  }

  /**
   * Returns how often it has closed a connection at a commit: because the outcome is unknown, or because
   * its stream to PD had ended, and it takes that EOF for the client's wish to quit.
   */
  hangUpsAtCommit(): number {
    const causes = /result undetermined, close this connection|\["commit failed"\].*\[error=EOF\]/g;
    return readFileSync(this.logFile, "utf8").match(causes)?.length ?? 0;
  }

  async connect(user = "root", password = "", database?: string): Promise<SqlClient> {
    const client = await SqlClient.connect({ socket: this.socket, user, password, database });
    this.clients.push(client);
    return client;
  }

  /** Ends it at once, as a crash does: it keeps nothing that is not in its store. */
  async kill(signal?: NodeJS.Signals): Promise<void> {
    for (const client of this.clients) client.close();
    this.signal(signal);
    await this.exited;
  }

  /** Lets it give up its leases; otherwise the next one's changes of the schema wait for their end. */
  stop(): Promise<void> {
    return this.kill("SIGTERM");
  }

  signal(signal: NodeJS.Signals = "SIGKILL"): void {
    this.child.kill(signal);
  }

  /** Ends all that this process has started. */
  static async killAll(): Promise<void> {
    for (const tidb of running) await tidb.kill();
  }
}

const running = new Set<Tidb>();

process.on("exit", () => {
  for (const tidb of running) tidb.signal();
});
