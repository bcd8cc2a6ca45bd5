/**
 * What all `rutile ctl` commands share: the options, the clients, how results and errors are shown. The
 * clients are loaded when a command runs, so that help does not wait for them.
 */

import { type Command, CommanderError, InvalidArgumentError } from "commander";
import {
  errorMessage,
  TikvError,
  ToolError,
  utf8Decode,
  withoutClusterSecrets,
  withoutSecrets,
} from "../../base/index.js";
import type { ApiVersionOption, Client } from "../../client/index.js";
import type { TxnAdmin } from "../../client/internal.js";
import { printWireKey } from "../../format/codec/index.js";
import type { PdClient } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { PATIENT_CLIENT } from "../../tools/import_export/index.js";
import type { ConfigKeys, DataDir, Purpose } from "../directory/data_dir.js";
import { EXIT } from "../exit.js";
import { secretOf } from "../flags.js";
import { ownSecretPath } from "../own_keys.js";
import { withFlags } from "./flags/advice.js";
import {
  bytesText,
  type CtlIo,
  decodedText,
  forTerminal,
  json,
  piecesOf,
  type Row,
  shownKey,
  table,
} from "./output.js";

export interface CtlOptions {
  readonly pdEndpoints: readonly string[];
  readonly dataDir?: string;
  readonly engineBinding?: string;
  readonly engineLibrary?: string;
  readonly apiVersion: ApiVersionOption;
  readonly keyspace: string;
  readonly cf: string;
  readonly timeout: number;
  /** From the URL of --pd. */
  readonly secret?: string;
  readonly secretFile?: string;
  readonly certs?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: readonly string[];
  readonly json?: boolean;
  readonly hex?: boolean;
  readonly full?: boolean;
}

const BINDINGS = ["auto", "librocksdb", "rocksdb"] as const;

/** As engine.binding and engine.library. */
export interface EngineChoice {
  readonly binding: (typeof BINDINGS)[number];
  readonly library: string;
}

/** Of a value in a table, in characters. */
const CELL_LENGTH_MAX = 100;

/** Lines are printed in pieces of about this length, because each write waits for its reader. */
const LINES_PIECE_CHARS = 1 << 16;

/** The names of pd-ctl and tikv-ctl. */
const TLS_FLAGS = { ca: "--cacert", cert: "--cert", key: "--key" };

export const API_VERSIONS: readonly ApiVersionOption[] = ["auto", "V1", "V1TTL", "V2"];

export class CtlContext {
  /** Whether the command that runs changes nothing in the store. */
  onlyReads = false;
  private readonly ctl: Command;
  private readonly io: CtlIo;
  private hasShortened = false;
  private dataDir: DataDir | undefined;
  private reached: Promise<readonly string[]> | undefined;

  constructor(ctl: Command, io: CtlIo) {
    this.ctl = ctl;
    // Messages and tables quote keys, values, files and other members: all text passes here.
    this.io = {
      ...io,
      out: (text) => io.out(forTerminal(text)),
      error: (text) => io.error(forTerminal(withoutClusterSecrets(text))),
    };
  }

  get options(): CtlOptions {
    return this.ctl.opts<CtlOptions>();
  }

  /** Returns the last --key, which is that of the command, and leaves those before it to TLS. */
  takeKey(): string | undefined {
    const { key = [] } = this.options;
    this.ctl.setOptionValue("key", key.slice(0, -1));
    return key.at(-1);
  }

  /** Returns --data-dir for a command in which it means something else than the store to work on. */
  takeDataDir(): string | undefined {
    const { dataDir } = this.options;
    this.ctl.setOptionValue("dataDir", undefined);
    return dataDir;
  }

  /** Returns the path of --data-dir. Throws if --pd names a cluster too. */
  dataPath(): string | undefined {
    const { dataDir } = this.options;
    const hasBoth = dataDir !== undefined && this.ctl.getOptionValueSource("pdEndpoints") === "cli";
    if (hasBoth) throw new InvalidArgumentError("specify --data-dir or --pd, not both");
    return dataDir;
  }

  /** Returns what opens directories. It is checked only here, because a server's variables may be set too. */
  engine(): EngineChoice {
    const { engineBinding, engineLibrary: library = "" } = this.options;
    const binding = BINDINGS.find((name) => name === (engineBinding || "auto"));
    if (binding !== undefined) return { binding, library };
    const what = `--engine-binding (RUTILE_ENGINE_BINDING) is ${JSON.stringify(engineBinding)}`;
    throw new InvalidArgumentError(`${what}; for a directory, specify one of ${BINDINGS.join(", ")}`);
  }

  /** Returns where PD is. The first call reaches --data-dir; a store that it starts there gets `keys`. */
  endpoints(keys: ConfigKeys = {}, { purpose }: { purpose?: Purpose } = {}): Promise<readonly string[]> {
    this.reached ??= this.reach(keys, purpose ?? (this.onlyReads ? "read" : "write"));
    return this.reached;
  }

  private async reach(keys: ConfigKeys, purpose: Purpose): Promise<readonly string[]> {
    const path = this.dataPath();
    if (path === undefined) return this.options.pdEndpoints;
    const { DataDir } = await import("../directory/data_dir.js");
    const { timeout } = this.options;
    const { binding, library } = this.engine();
    const allKeys = { ...keys, "engine.binding": binding, "engine.library": library };
    this.dataDir = new DataDir(path, timeout * 1000, allKeys, purpose, (text) => this.note(text));
    return [await this.dataDir.pdAddress()];
  }

  /** Whether this command has had the directory of --data-dir to itself all the time. */
  get isAlone(): boolean {
    return this.dataDir?.isAlone === true;
  }

  /** Frees the directory of --data-dir. */
  async close(): Promise<void> {
    await this.dataDir?.close();
  }

  /** Runs `work` with a client of PD and prints its rows. */
  withPd(work: (pd: PdClient) => Promise<readonly Row[]>): Promise<void> {
    return this.guard(() => this.usePd(async (pd) => this.print(await work(pd))));
  }

  /** Runs `work` with a client of PD. Throws ClusterMismatch if --pd names several clusters. */
  async usePd<T>(work: (pd: PdClient) => Promise<T>): Promise<T> {
    const { PdClient } = await import("../../pd_client/index.js");
    const { timeout } = this.options;
    const limits = { requestTimeoutMs: timeout * 1000, memberTimeoutMs: timeout * 1000 };
    const pd = new PdClient({
      endpoints: await this.endpoints(),
      ...limits,
      tls: await this.tls(),
    });
    try {
      if (this.options.pdEndpoints.length > 1) {
        const { checkOneCluster } = await import("../../client/internal.js");
        await checkOneCluster(pd, (text) => this.note(`warning: ${text}`));
      }
      return await work(pd);
    } finally {
      pd.close();
    }
  }

  /** Runs `work` with a client for transactions, and a new timestamp. */
  withTxn(work: (admin: TxnAdmin, now: bigint) => Promise<void>): Promise<void> {
    return this.guard(async () => {
      const { connectTxnAdmin } = await import("../../client/internal.js");
      const admin = await connectTxnAdmin(await this.clientOptions());
      try {
        await work(admin, await admin.timestamp());
      } finally {
        admin.close();
      }
    });
  }

  /** Runs `work` with a client such as open() returns. */
  async useClient<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const { connectClient, TOOL_OPTIONS } = await import("../../client/internal.js");
    const options = await this.clientOptions();
    const limits = { connectTimeoutMs: options.timeoutMs, ...TOOL_OPTIONS, ...options };
    const client = await connectClient(limits, { kind: "txn" });
    return work(client).finally(() => client.close());
  }

  /** As useClient(), for the whole of a command. */
  withClient(work: (client: Client) => Promise<void>): Promise<void> {
    return this.guard(() => this.useClient(work));
  }

  /** Returns how to connect: by TLS with a secret or one of its flags, or if an endpoint is "https://…". */
  async tls(): Promise<ClientTls | undefined> {
    const { cacert: ca, cert, certs, key: keys = [], pdEndpoints, secret: inUrl, secretFile } = this.options;
    const [key] = keys;
    const isSecure = pdEndpoints.some((endpoint) => endpoint.startsWith("https:"));
    const hasFiles = (certs ?? ca ?? cert ?? key) !== undefined;
    // The flag wins over the URL, and all of the command line over the variables.
    const ofUrl = inUrl === undefined ? undefined : { source: { secret: inUrl }, name: "--pd" };
    const named = secretFile === undefined && (ofUrl !== undefined || hasFiles) ? ofUrl : secretOf(secretFile);
    const secret = named ?? (hasFiles ? undefined : await this.ownSecret());
    if (secret === undefined && !hasFiles && !isSecure) return undefined;
    const { Certificates, isPortless } = await import("../../rpc/tls/index.js");
    // The flags are for the times when a server has the directory.
    if ((await this.endpoints()).some(isPortless)) return undefined;
    const given = { files: { ca, cert, key }, names: TLS_FLAGS };
    const { files, names } = certs === undefined ? given : (await import("./flags/certs.js")).withFolder(certs, given);
    return {
      certificates: new Certificates({ ...files, ...secret?.source }, { ...names, secret: secret?.name }),
      serverName: "",
    };
  }

  /** Returns the user's own secret if the server of --data-dir has chosen that. */
  private async ownSecret(): Promise<ReturnType<typeof secretOf>> {
    await this.endpoints();
    if (this.dataDir?.needsOwnSecret !== true) return undefined;
    return { source: { secretFile: ownSecretPath() }, name: "your own secret (to give another, pass --secret-file)" };
  }

  /** Returns the options of every client. */
  async clientOptions() {
    const { tlsOptionOf } = await import("../../client/internal.js");
    const { apiVersion, keyspace, timeout } = this.options;
    return {
      pdEndpoints: await this.endpoints(),
      apiVersion,
      keyspace,
      timeoutMs: timeout * 1000,
      retryBudgetMs: timeout * 1000,
      tls: tlsOptionOf(await this.tls()),
    };
  }

  /** Returns the options of a client of raw keys. */
  async rawOptions() {
    return { ...(await this.clientOptions()), cf: this.options.cf };
  }

  /** As rawOptions(), for long work: it waits for a cluster that recovers. */
  async patientOptions() {
    const { timeout } = this.options;
    return { ...(await this.rawOptions()), ...PATIENT_CLIENT, requestTimeoutMs: timeout * 1000 };
  }

  /** Returns a value as text, or as hex with --hex. A property, so that it can be passed on. */
  readonly show = (bytes: Uint8Array, key?: Uint8Array): string => {
    const { hex, json: isJson } = this.options;
    // Programs that read JSON get the bytes, which they can write back.
    return (isJson === true ? undefined : decodedText(bytes, hex, key)) ?? bytesText(bytes, hex);
  };

  /** Returns the start of a long cell, with the length of what it shows. JSON and --full get all. */
  shorten(cell: string, bytes = Buffer.byteLength(cell)): string {
    const { full, json: isJson } = this.options;
    if (cell.length <= CELL_LENGTH_MAX || full === true || isJson === true) return cell;
    this.hasShortened = true;
    return `${cell.slice(0, CELL_LENGTH_MAX).toWellFormed()} … (${bytes} bytes)`;
  }

  /** As `show`, for the cell of a table. */
  readonly showCell = (bytes: Uint8Array, key?: Uint8Array): string =>
    this.shorten(this.show(bytes, key), bytes.length);

  /** As `show`, for a key, which may be an array. */
  readonly showKey = (key: Uint8Array): string => shownKey(key, this.options.hex === true);

  /** As `showKey`, for a key with the prefix of its keyspace. JSON keeps the form that commands take. */
  readonly showWireKey = (key: Uint8Array): string =>
    this.options.hex === true || this.options.json === true ? this.showKey(key) : printWireKey(key);

  /** Prints rows as a table, or as JSON. */
  print(rows: readonly Row[]): void {
    this.io.out(this.options.json === true ? json(rows) : table(rows));
  }

  /** Prints text for people below a table; beside JSON it goes to stderr. */
  printBelow(text: string): void {
    if (this.options.json === true) this.note(text);
    else this.io.out(`\n${text}`);
  }

  /**
   * As print(), of the first `limit` rows while they arrive; notes if there are more. Returns how
   * many it printed.
   */
  async printUpTo(limit: number, rows: AsyncIterable<Row>): Promise<number> {
    let count = 0;
    let hasMore = false;
    const first = async function* (): AsyncGenerator<Row> {
      for await (const row of rows) {
        hasMore = count === limit;
        if (hasMore) return;
        count++;
        yield row;
      }
    };
    for await (const piece of piecesOf(first(), this.options.json === true)) {
      this.io.out(piece);
      await this.io.drained?.();
    }
    if (hasMore) this.stoppedAt(limit);
    return count;
  }

  /** Prints one result: `text`, or `value` with --json. */
  printOne(text: string, value: unknown): void {
    this.io.out(this.options.json === true ? json(value) : text);
  }

  /** Prints one line of an endless output. Resolves to false if nobody reads any more. */
  async printLine(text: string): Promise<boolean> {
    if (this.io.deliver !== undefined) return this.io.deliver(forTerminal(text));
    this.io.out(text);
    return true;
  }

  /** Prints one line for each item, until nobody reads any more. */
  async printLines<T>(items: AsyncIterable<T>, lineOf: (item: T) => string): Promise<void> {
    let piece = "";
    for await (const item of items) {
      piece += `${lineOf(item)}\n`;
      if (piece.length < LINES_PIECE_CHARS) continue;
      if (!(await this.printLine(piece.slice(0, -1)))) return;
      piece = "";
    }
    if (piece !== "") await this.printLine(piece.slice(0, -1));
  }

  /** Prints bytes and nothing else. Throws ToolError if a terminal would act on them. */
  printBytes(bytes: Uint8Array): void {
    const text = this.io.isTerminal?.() === true ? utf8Decode(bytes) : "";
    if (text.includes("\ufffd") || forTerminal(text) !== text) {
      const fix = "redirect it to a file or a pipe, or omit --raw to print it as hex";
      throw new ToolError(`the value has bytes that a terminal cannot show; ${fix}`);
    }
    this.io.bytes(bytes);
  }

  /** Returns what standard input holds. */
  input(): Promise<Uint8Array> {
    return this.io.input();
  }

  /** Makes the command exit with 1 without an error line; for "not found". */
  missing(text: string, value: unknown): void {
    if (this.options.json === true) this.io.out(json(value));
    else this.io.error(text);
    this.io.setExitCode(EXIT.failed);
  }

  /** Makes the command exit with 1 after it has printed its result. */
  answerNo(): void {
    this.io.setExitCode(EXIT.failed);
  }

  /** Prints a note to stderr, beside the result. */
  note(text: string): void {
    this.io.error(text);
  }

  /** Notes that `--limit` has cut the result. */
  stoppedAt(limit: number): void {
    this.note(`stopped at --limit ${limit}; there is more`);
  }

  /** Prints an error on one line and makes the command exit with 1, or 2 for wrong usage. */
  fail(error: unknown): void {
    const code = error instanceof TikvError ? error.code : undefined;
    const message = withoutSecrets(withFlags(errorMessage(error)));
    if (this.options.json === true) this.io.error(json({ error: { code, message } }));
    else this.io.error(`error: ${message}${code === undefined ? "" : ` [${code}]`}`);
    this.io.setExitCode(error instanceof CommanderError ? EXIT.usage : EXIT.failed);
  }

  /** Runs `work`; what it throws becomes one line on stderr and the exit code. */
  async guard(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      if (this.hasShortened) this.note("long values are shortened; --full or --json prints them in full");
      this.hasShortened = false;
    } catch (error) {
      this.fail(error);
    }
  }
}
