/**
 * A client's hold on a directory that several processes share. It is a guest of the owner until that closes
 * or dies. Then all guests race for the lock of the directory, and the losers become guests of the winner.
 * To the client this is the restart of a store: it repeats its calls, and knows each write by its start_ts.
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

/** What a guest has in place of a lease. */
export interface Visit {
  readonly pipe: Pipe;
  readonly keyMode: Lease["keyMode"];
  /** See Owner. */
  readonly backupId?: string | undefined;
}

export interface Sharing<T = Lease | Visit> {
  /** Absolute. */
  readonly dir: string;
  /** How long a directory may be locked by a process that lets nobody in, ms. */
  readonly patienceMs: number;
  /** Opens the directory in this process. Throws Locked. */
  lease(): Promise<T>;
}

const ADVICE = "stop that process, or raise connectTimeoutMs";

/** Becomes a guest of the owner, or the owner. Throws TikvError. */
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
 * Returns a lease of a directory that is not to be shared. A visit makes `rutile ctl` give way, and finds the
 * URL of a server. Throws Locked.
 */
export async function leaseAlone(sharing: Sharing<Lease>, signal?: AbortSignal): Promise<Lease> {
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
  /** Fires with the cause when the directory is gone, or this process has it and its store fails. */
  readonly failed: AbortSignal = this.failure.signal;
  private readonly closing = new AbortController();
  readonly store: KnownStore;
  private next = this.attachNext();
  private seeking: Promise<void> | undefined;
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

  /** Resolves when this client holds the directory no more. Idempotent. */
  readonly release = async (): Promise<void> => {
    this.closing.abort();
    this.link.close();
    await this.seeking;
    this.store.close();
    await this.lease?.release();
  };

  private attachNext(): NextOwnerPipe {
    const onLoss = (): void => {
      if (this.lease !== undefined) return;
      this.next = this.attachNext();
      this.seek();
    };
    const next = new NextOwnerPipe({ onNeed: () => this.seek(), onLoss });
    this.link.attach(next);
    return next;
  }

  private seek(): void {
    if (!this.closing.signal.aborted && !this.failed.aborted) this.seeking ??= this.findOwner();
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
      // Assertions: the calls of the client fail with it.
      if (found !== undefined && "release" in found) await found.release();
      else found?.pipe.close();
      // Whoever has the directory may leave it: the calls that wait learn why, and their retries seek again.
      if (isLocked(error)) this.next.end(errorMessage(error));
      else this.failure.abort(error);
    }
    this.seeking = undefined;
  }

  private takeOver(lease: Lease): void {
    const onFailure = (): void => this.failure.abort(lease.failed.reason);
    this.lease = lease;
    lease.failed.addEventListener("abort", onFailure);
    if (lease.failed.aborted) onFailure();
  }
}
