/**
 * Shares a directory among several processes. A client is a guest of the owner until the owner closes or dies. Then all
 * guests race for the directory's lock, and the losers become guests of the winner. To the client this looks like a
 * restart of the store: it retries its calls, and identifies each write by its start_ts.
 */
import { err, errorMessage, ok, type Result, TikvError } from "../base/index.js";
import {
  IpcClient,
  isLocked,
  KnownStore,
  readOwnerFile,
  SocketPipe,
  unlessLocked,
  visitOrOwn,
} from "../rpc/ipc/index.js";
import { Link, type Pipe } from "../rpc/link/index.js";
import { NextOwnerPipe } from "./next_owner_pipe.js";
import type { Lease } from "./thread.js";

/** A guest's connection to the owner. It takes the place of the owner's Lease. */
export interface Visit {
  readonly pipe: Pipe;
  readonly keyMode: Lease["keyMode"];
  /** See Owner. */
  readonly backupId?: string | undefined;
}

export interface Sharing<T = Lease | Visit> {
  /** An absolute path. */
  readonly dir: string;
  /** How long to wait while the directory is locked by a process that admits no guests. */
  readonly patienceMs: number;
  /** Opens the directory in this process. Throws Locked. */
  lease(): Promise<T>;
}

const ADVICE = "stop that process, or raise connectTimeoutMs";

/** Becomes a guest of the owner, or the owner if there is none. Throws TikvError. */
export function visitOrLease(sharing: Sharing, signal?: AbortSignal, known?: KnownStore): Promise<Lease | Visit> {
  const { dir, lease, patienceMs } = sharing;
  const methods = { visit: () => visit(dir, signal), own: lease, known };
  return visitOrOwn<Lease | Visit>(dir, methods, { patienceMs, signal, advice: ADVICE });
}

async function visit(dir: string, signal?: AbortSignal): Promise<Result<Visit, string>> {
  const entry = await new IpcClient(dir).enter("link", signal);
  if (!entry.ok) return entry;
  const { owner, socket } = entry.value;
  if (owner.kind === "program") {
    return ok({ pipe: new SocketPipe(socket), keyMode: owner.keyMode as Lease["keyMode"], backupId: owner.backupId });
  }
  socket.destroy();
  if (owner.kind === "tool") return err("is rutile ctl, and has not released it yet");
  const text = `${dir} is served by rutile start; open "rutile://${owner.pdAddress}", or stop the server`;
  throw new TikvError("RUTILE:Engine:Locked", text);
}

/**
 * Returns a lease on a directory for a client without `shared`. If `rutile ctl` or a server has the directory, a
 * connection is still tried: it makes ctl release the directory, or finds the server's URL for the error. Throws
 * Locked.
 */
export async function leaseExclusive(sharing: Sharing<Lease>, signal?: AbortSignal): Promise<Lease> {
  const leased = await unlessLocked(sharing.lease);
  if (leased.ok) return leased.value;
  if ((readOwnerFile(sharing.dir)?.kind ?? "program") === "program") throw leased.error;
  const found = await visitOrLease(sharing, signal);
  if ("release" in found) return found;
  found.pipe.close();
  throw leased.error;
}

/** Keeps the link of a client that began as a guest attached to whoever owns the directory. */
export class Guest {
  readonly link = new Link();
  private readonly failure = new AbortController();
  /** Fires with the cause if the directory is removed, or if this process has taken over and its store fails. */
  readonly failed: AbortSignal = this.failure.signal;
  private readonly closing = new AbortController();
  readonly store: KnownStore;
  private next = this.attachNext();
  private search: Promise<void> | undefined;
  /** Set once this process has taken over. It then stays the owner until the client is closed. */
  private lease: Lease | undefined;

  constructor(
    private readonly sharing: Sharing,
    first: Pipe,
  ) {
    this.store = new KnownStore(sharing.dir);
    this.next.connect(first);
  }

  get isOwner(): boolean {
    return this.lease !== undefined;
  }

  /** Resolves when this client has released the directory. Idempotent. */
  readonly release = async (): Promise<void> => {
    this.closing.abort();
    this.link.close();
    await this.search;
    this.store.close();
    await this.lease?.release();
  };

  private attachNext(): NextOwnerPipe {
    const onLoss = (): void => {
      if (this.lease !== undefined) return;
      this.next = this.attachNext();
      this.startSearch();
    };
    const next = new NextOwnerPipe({ onNeed: () => this.startSearch(), onLoss });
    this.link.attach(next);
    return next;
  }

  private startSearch(): void {
    if (!this.closing.signal.aborted && !this.failed.aborted) this.search ??= this.findOwner();
  }

  private async findOwner(): Promise<void> {
    let found: Lease | Visit | undefined;
    try {
      found = await visitOrLease(this.sharing, this.closing.signal, this.store);
      // The directory may have been replaced while this process opened it.
      this.store.check();
      if ("release" in found) this.takeOver(found);
      this.next.connect(found.pipe);
    } catch (error) {
      // Assertions: the client's calls fail with this error.
      if (found !== undefined && "release" in found) await found.release();
      else found?.pipe.close();
      // The holder of the lock may still release it. So only the waiting calls fail, and their retries look for an
      // owner again.
      if (isLocked(error)) this.next.end(errorMessage(error));
      else this.failure.abort(error);
    }
    this.search = undefined;
  }

  private takeOver(lease: Lease): void {
    const onFailure = (): void => this.failure.abort(lease.failed.reason);
    this.lease = lease;
    lease.failed.addEventListener("abort", onFailure);
    if (lease.failed.aborted) onFailure();
  }
}
