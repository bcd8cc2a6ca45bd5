/** A real TiDB on Rutile, or on its own embedded store. It listens on a socket file. */
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../eventually.js";
import { buildTidb } from "../interop.js";
import { connectionsOf } from "../net/connections.js";
import { Subprocess } from "../process/subprocess.js";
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
  private readonly clients: SqlClient[] = [];

  private constructor(
    private readonly server: Subprocess,
    readonly socket: string,
  ) {
    running.add(this);
    void server.exited.then(() => running.delete(this));
  }

  /** Resolves once it answers; rejects with the end of its log. */
  static async start(options: TidbOptions) {
    const { pd, dataDir, ports, newCollations = false, config = "", performance = [] } = options;
    const given = options.matchesTools ? undefined : GIVEN;
    const folder = tmpDir("tidb");
    const socket = join(folder, "sql");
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
    const line = [...(options.under ?? []), given ?? ((await built) as string), "-config", configFile];
    const tidb = new Tidb(new Subprocess(line, { env: TOOL_ENVIRONMENT, stdio: ["ignore", "pipe", "pipe"] }), socket);
    try {
      await eventually("TiDB's socket", () => {
        if (tidb.server.isOver) throw new Error("TiDB ended");
        return isListening(socket);
      });
    } catch (error) {
      await tidb.kill();
      throw new Error(`${(error as Error).message}: ${tidb.log()}`);
    }
    return tidb;
  }

  get pid(): number | undefined {
    return this.server.child.pid;
  }

  private get wholeLog(): string {
    return this.server.stdout + this.server.stderr;
  }

  /** Returns the end of its log. */
  log(): string {
    return this.wholeLog.slice(-LOG_SHOWN_BYTES);
  }

  /**
   * Waits until it knows all these PDs. Its client of PD asks for the list once a minute, and logs a change as "info".
   * Its clients of etcd log nothing, but each connects to every member that it knows.
   */
  async learnsOf(pds: readonly string[]): Promise<void> {
    const lastChange = (): string => this.wholeLog.match(/\[pd\] update member urls.*/g)?.at(-1) ?? "";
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
    return this.wholeLog.match(causes)?.length ?? 0;
  }

  async connect(user = "root", password = "", database?: string): Promise<SqlClient> {
    const client = await SqlClient.connect({ socket: this.socket, user, password, database });
    this.clients.push(client);
    return client;
  }

  /** Ends it at once, as a crash does: it keeps nothing that is not in its store. */
  async kill(signal?: NodeJS.Signals): Promise<void> {
    for (const client of this.clients) client.close();
    await this.server.kill(signal);
  }

  /** Lets it give up its leases; otherwise the next one's changes of the schema wait for their end. */
  stop(): Promise<void> {
    return this.kill("SIGTERM");
  }

  signal(signal: NodeJS.Signals = "SIGKILL"): void {
    this.server.child.kill(signal);
  }

  /** Ends all that this process has started. */
  static async killAll(): Promise<void> {
    for (const tidb of running) await tidb.kill();
  }
}

const running = new Set<Tidb>();
