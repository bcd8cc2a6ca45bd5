/**
 * The directory of `rutile ctl --data-dir`. The command is a client of whoever has it open. While nobody
 * has, it runs the directory's node in a thread, as open() does, and gives it up when a program asks for it.
 */
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { NULL_LOGGER, TikvError } from "../../base/index.js";
import { refuseUnfinished } from "../../node/restore/internal.js";
import { type Lease, leaseNode } from "../../open/internal.js";
import {
  type Entry,
  IpcClient,
  KnownStore,
  OwnerRoutes,
  type Service,
  visitOrOwn,
} from "../../rpc/ipc/index.js";

/** Settings of the config file. */
export type ConfigKeys = Readonly<Record<string, string | number | boolean>>;

/** How long the directory is left to a program that has asked for it, ms. */
const MAKE_WAY_MS = 3000;
const ADVICE = "stop it, raise --timeout, or name a server by --pd";

/** The program's gc.life-time is not known here, and may keep more versions than the default. */
const OWN_KEYS: ConfigKeys = { "gc.enable": false };

/** Returns whether PD has run in `path`, alone or as one of several. */
export function holdsData(path: string): boolean {
  return ["pd/CURRENT", "pd/HOST", "pd-1/CURRENT"].some((name) => existsSync(join(path, name)));
}

export class DataDir {
  private readonly dir: string;
  private readonly ipcClient: IpcClient;
  private readonly routes = new OwnerRoutes((service) => this.enter(service));
  private readonly closing = new AbortController();
  private node: Promise<Lease> | undefined;
  private known: KnownStore | undefined;
  private makesWayUntilMs = 0;
  private wasFirst = false;

  /**
   * Throws TikvError if `path` has no data: a mistyped path must not become a new directory. Only a command that
   * `isRestore` gets one whose restore has not finished.
   */
  constructor(
    path: string,
    private readonly timeoutMs: number,
    private readonly keys: ConfigKeys,
    private readonly isRestore = false,
  ) {
    this.check(path);
    this.dir = realpathSync(path);
    this.ipcClient = new IpcClient(this.dir);
  }

  /** Returns host:port of the directory's PD, which works in this thread until close(). */
  async pdAddress(): Promise<string> {
    const { kind, pdAddress } = await this.routes.owner();
    this.wasFirst = this.node !== undefined;
    // The client of a server comes by the port, and needs no right to the files.
    if (kind !== "server") this.known ??= new KnownStore(this.dir);
    return pdAddress;
  }

  /** Whether no program has had the directory since `pdAddress` was called. */
  get isAlone(): boolean {
    return this.wasFirst && this.makesWayUntilMs === 0;
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.routes.close();
    this.known?.close();
    await this.stopNode();
  }

  private check(path: string): void {
    if (!this.isRestore) refuseUnfinished(path);
    checkHoldsData(path);
  }

  private enter(service: Service): Promise<Entry> {
    const { signal } = this.closing;
    const own = async (): Promise<Entry> => {
      const node = await this.ownNode();
      node.failed.throwIfAborted();
      const entry = await new IpcClient(await node.pass()).enter(service, signal);
      if (!entry.ok) throw this.givenUp();
      return entry.value;
    };
    const ways = { visit: () => this.ipcClient.enter(service, signal), own, known: this.known };
    return visitOrOwn(this.dir, ways, { patienceMs: this.timeoutMs, signal, advice: ADVICE });
  }

  private ownNode(): Promise<Lease> {
    if (performance.now() < this.makesWayUntilMs) throw this.givenUp();
    this.node ??= this.startNode().catch((error: unknown) => {
      this.node = undefined;
      throw error;
    });
    return this.node;
  }

  private async startNode(): Promise<Lease> {
    this.check(this.dir);
    const makeWay = (): void => void this.makeWay();
    return leaseNode(this.dir, { ...OWN_KEYS, ...this.keys }, NULL_LOGGER, { makeWay });
  }

  private async makeWay(): Promise<void> {
    this.makesWayUntilMs = Number.POSITIVE_INFINITY;
    await this.stopNode();
    this.makesWayUntilMs = performance.now() + MAKE_WAY_MS;
  }

  private async stopNode(): Promise<void> {
    await (await this.node?.catch(() => undefined))?.release();
    this.node = undefined;
  }

  private givenUp(): TikvError {
    return new TikvError("RUTILE:Engine:Locked", `${this.dir} is left to a program`);
  }
}

function checkHoldsData(path: string): void {
  if (holdsData(path)) return;
  const fix = "name the path of open() or rutile start; only restore makes a new directory";
  throw new TikvError("RUTILE:Start:Directory", `--data-dir: ${path} holds no store; ${fix}`);
}
