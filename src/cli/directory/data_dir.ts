/**
 * The directory of `rutile ctl --data-dir`. The command is a client of whoever has it open. While nobody
 * has, it runs the directory's node in a thread, as open() does, and gives it up when a program asks for it.
 */
import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { NULL_LOGGER, TikvError } from "../../base/index.js";
import { isClutter, makeDirectory } from "../../base/os/index.js";
import { keepsTarget } from "../../node/internal.js";
import { refuseUnfinished } from "../../node/restore/internal.js";
import { holdsData, type Lease, leaseNode, YieldingNode } from "../../open/internal.js";
import { type Entry, IpcClient, KnownStore, OwnerRoutes, type Service, visitOrOwn } from "../../rpc/ipc/index.js";

/** Settings of the config file. */
export type ConfigKeys = Readonly<Record<string, string | number | boolean>>;

const ADVICE = "stop it, raise --timeout, or specify a server with --pd";
const NOT_BACKED_UP =
  "warning: the continuous backup lacks what this command changes until a program or a server opens the directory";

/**
 * A restore also gets a directory whose restore has not finished, and an import one that is missing or empty. A reader
 * changes nothing in a stopped one.
 */
export type Purpose = "read" | "write" | "import" | "restore";

export class DataDir {
  /** Whether `pdAddress` has found a server that uses the secret of its user. */
  needsOwnSecret = false;
  private readonly dir: string;
  private readonly isNew: boolean;
  private readonly ipcClient: IpcClient;
  private readonly routes = new OwnerRoutes((service) => this.enter(service));
  private readonly closing = new AbortController();
  private readonly node: YieldingNode;
  private known: KnownStore | undefined;
  private wasFirst = false;

  /** Throws TikvError if `path` has no data: a mistyped path must not become a new directory. */
  constructor(
    path: string,
    private readonly timeoutMs: number,
    private readonly keys: ConfigKeys,
    private readonly purpose: Purpose,
    private readonly note: (text: string) => void,
  ) {
    this.isNew =
      purpose === "import" &&
      (!existsSync(path) || (statSync(path).isDirectory() && readdirSync(path).every(isClutter)));
    if (this.isNew) {
      makeDirectory(path);
      note(`creating a new store in ${path}`);
    }
    this.check(path);
    this.dir = realpathSync(path);
    this.node = new YieldingNode(this.dir, (makeWay) => this.startNode(makeWay));
    this.ipcClient = new IpcClient(this.dir);
  }

  /** Returns host:port of the directory's PD, which works in this thread until close(). */
  async pdAddress(): Promise<string> {
    const { hasOwnSecret, kind, pdAddress } = await this.routes.owner();
    this.needsOwnSecret = hasOwnSecret === true;
    this.wasFirst = this.node.isRunning;
    if (this.wasFirst && this.purpose !== "read" && keepsTarget(join(this.dir, "pd"))) this.note(NOT_BACKED_UP);
    // The client of a server comes by the port, and needs no right to the files.
    if (kind !== "server") this.known ??= new KnownStore(this.dir);
    return pdAddress;
  }

  /** Whether no program has had the directory since `pdAddress` was called. */
  get isAlone(): boolean {
    return this.wasFirst && !this.node.hasMadeWay;
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.routes.close();
    this.known?.close();
    await this.node.stop();
  }

  private check(path: string): void {
    if (this.purpose !== "restore") refuseUnfinished(path);
    if (!this.isNew) checkHoldsData(path);
  }

  private enter(service: Service): Promise<Entry> {
    const { signal } = this.closing;
    const own = async (): Promise<Entry> => {
      const node = await this.node.lease();
      node.failed.throwIfAborted();
      const entry = await new IpcClient(await node.pass()).enter(service, signal);
      if (!entry.ok) throw this.node.givenUp();
      return entry.value;
    };
    const ways = { visit: () => this.ipcClient.enter(service, signal), own, known: this.known };
    return visitOrOwn(this.dir, ways, { patienceMs: this.timeoutMs, signal, advice: ADVICE });
  }

  private async startNode(makeWay: () => void): Promise<Lease> {
    this.check(this.dir);
    const options = { isReadOnly: this.purpose === "read", makeWay };
    return leaseNode(this.dir, this.keys, NULL_LOGGER, options);
  }
}

function checkHoldsData(path: string): void {
  if (holdsData(path)) return;
  const fix = "specify the path used by open() or rutile start; only import and restore create a new directory";
  throw new TikvError("RUTILE:Start:Directory", `--data-dir: ${path} holds no store; ${fix}`);
}
