/** Attaches a client to the store of a directory: as its owner, or as a guest of the process that owns it. */
import { realpathSync } from "node:fs";
import { resolve } from "node:path";
import { type Logger, TikvError } from "../base/index.js";
import { ClientError, type ConnectOptions } from "../client/index.js";
import { type BackupSource, BY_NAME, invalidArgument, type Presence } from "../client/internal.js";
import type { LeaseRequest } from "../node/internal.js";
import { readOwnerFile, unlessLocked } from "../rpc/ipc/index.js";
import { Link } from "../rpc/link/index.js";
import { checkOwnersBackup } from "./backup_setting.js";
import { presenceIn } from "./presence.js";
import { Guest, leaseExclusive, type Visit, visitOrLease } from "./shared.js";
import { holdsData } from "./store_exists.js";
import { IN_MEMORY } from "./target.js";
import { TestClock } from "./test_clock.js";
import { type Lease, leaseNode } from "./thread.js";
import { YieldingNode } from "./yielding_node.js";

/** The default connectTimeoutMs for a directory. An owner admits no guests until it has replayed its log. */
const CONNECT_TIMEOUT_MS = 30_000;

export interface AttachRequest {
  readonly path: string;
  readonly keys: LeaseRequest["keys"];
  readonly shared: boolean;
  readonly readOnly: boolean;
  readonly createIfMissing: boolean;
  readonly clock: (() => number) | undefined;
  readonly log: Logger;
}

export interface Attachment extends Pick<Lease, "failed" | "keyMode" | "release"> {
  readonly link: Link;
  readonly presence: Presence;
  /**
   * Whether the store may choose the start_ts of a write. False for a guest: it outlives its store, and then needs the
   * start_ts to learn the outcome of a write.
   */
  readonly stampsWrites: boolean;
  readonly time?: TestClock["time"];
  readonly backupSource: () => Promise<BackupSource>;
}

/** Starts or joins the store at `request.path`. Throws TikvError. */
export async function attachStore(
  request: AttachRequest,
  { connectTimeoutMs, signal }: ConnectOptions,
): Promise<Attachment> {
  const { keys, log, path, readOnly: isReadOnly, shared } = request;
  if (path === IN_MEMORY) return inMemory(request, signal);
  const dir = resolve(path);
  checkExists(request, dir);
  const patienceMs = connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
  const sharing = {
    dir,
    patienceMs,
    lease: () => leaseNode(dir, keys, log, { isReadOnly, signal }),
  };
  const owning = presenceIn(dir, () => true);
  if (!shared) return asOwner(await leaseExclusive(sharing, signal), owning);
  if (keys["engine.binding"] === "memory") {
    throw invalidArgument('shared: the engine "memory" keeps nothing in the directory; choose another engine');
  }
  if (isReadOnly) return asReadingGuest(request, patienceMs, signal);
  // Invalid configuration keys must fail now, and not when this process takes over, so a guest with keys asks the
  // store's thread first. So does a guest whose own process owns the directory. Other guests need no thread.
  if (Object.keys(keys).length > 0 || readOwnerFile(dir)?.pid === `${process.pid}`) {
    const leased = await unlessLocked(sharing.lease);
    if (leased.ok) return asOwner(leased.value, owning);
  }
  const found = await visitOrLease(sharing, signal);
  if ("release" in found) return asOwner(found, owning);
  await checkOwnersBackup(dir, keys, found.backupId).catch((error: unknown) => {
    found.pipe.close();
    throw error;
  });
  return asGuest(request, found, patienceMs, (real) => leaseAtTakeover(real, request));
}

async function inMemory({ clock: given, keys, log }: AttachRequest, signal?: AbortSignal): Promise<Attachment> {
  const clock = given && new TestClock(given);
  // This interval is how long an idle watch takes to learn of an expiry.
  const all = clock ? { "cdc.min-ts-interval": "20ms", ...keys } : keys;
  const lease = await leaseNode(IN_MEMORY, all, log, { clock: clock?.shared, signal });
  if (clock === undefined) return asOwner(lease, BY_NAME);
  const release = (): Promise<void> => lease.release().finally(() => clock.stop());
  return {
    ...asOwner({ ...lease, pipe: clock.start(lease.pipe), release }, BY_NAME),
    time: clock.time,
  };
}

/** Throws NoStore if the directory holds no store and the options forbid creating one. */
function checkExists({ createIfMissing, keys, readOnly }: AttachRequest, dir: string): void {
  if (createIfMissing && !readOnly) return;
  const option = readOnly ? "readOnly" : "createIfMissing: false";
  if (keys["engine.binding"] === "memory")
    throw invalidArgument(`${option}: the engine "memory" does not read a directory; choose another engine`);
  if (holdsData(dir)) return;
  throw new ClientError("RUTILE:Client:NoStore", `${dir} holds no store, and ${option} prevents creating one`);
}

/**
 * A read-only client never becomes the owner. While the directory has no owner, the client uses a read-only node of its
 * own, which stops when a writer asks for the directory.
 */
async function asReadingGuest(request: AttachRequest, patienceMs: number, signal?: AbortSignal): Promise<Attachment> {
  const { keys, log, path } = request;
  const dir = realpathSync(path);
  let opening = signal;
  const node = new YieldingNode(dir, (makeWay) =>
    leaseNode(dir, keys, log, { isReadOnly: true, makeWay, signal: opening }),
  );
  const lease = async (): Promise<Visit> => {
    // A guest looks for a store only after its pipe has ended, so the previous node is no longer in use.
    await node.stop();
    const { keyMode, pipe } = await node.lease();
    return { keyMode, pipe };
  };
  try {
    const found = await visitOrLease({ dir, patienceMs, lease }, signal);
    opening = undefined;
    const attachment = asGuest(request, found, patienceMs, lease);
    return {
      ...attachment,
      release: () => attachment.release().finally(() => node.stop()),
      backupSource: async () =>
        node.isRunning ? { ipcTarget: await (await node.lease()).pass() } : attachment.backupSource(),
    };
  } catch (error) {
    await node.stop();
    throw error;
  }
}

/** `takeOver` opens the directory after its owner has closed or died. */
function asGuest(
  request: AttachRequest,
  found: Visit,
  patienceMs: number,
  takeOver: (dir: string) => Promise<Lease | Visit>,
): Attachment {
  try {
    checkKeyMode(request, found.keyMode);
    // A symbolic link in the path may point elsewhere by the time of a takeover.
    const real = realpathSync(request.path);
    const guest = new Guest({ dir: real, patienceMs, lease: () => takeOver(real) }, found.pipe);
    const { failed, link, release, store } = guest;
    const presence = presenceIn(real, () => guest.isOwner);
    const backupSource = async (): Promise<BackupSource> => {
      store.check();
      return { ipcTarget: real };
    };
    const { keyMode } = found;
    return { link, keyMode, failed, release, stampsWrites: false, backupSource, presence };
  } catch (error) {
    found.pipe.close();
    throw error;
  }
}

function asOwner(lease: Lease, presence: Presence): Attachment {
  const backupSource = async (): Promise<BackupSource> => ({ ipcTarget: await lease.pass() });
  return { link: new Link(lease.pipe), stampsWrites: true, backupSource, presence, ...lease };
}

/** Only the API version must match the owner's. Other configuration keys may differ, as during a rolling restart. */
function checkKeyMode({ keys, path }: AttachRequest, keyMode: Lease["keyMode"]): void {
  const version = keys["storage.api-version"];
  if (version === undefined || keyMode.startsWith(`V${version}`)) return;
  throw invalidArgument(`apiVersion: ${path} is open with API ${keyMode}; pass that version, or omit the option`);
}

/** If another client of this process has taken over first, its configuration applies, as any owner's does. */
async function leaseAtTakeover(dir: string, { keys, log }: AttachRequest): Promise<Lease> {
  try {
    return await leaseNode(dir, keys, log);
  } catch (error) {
    const isRefused = error instanceof TikvError && error.code === "RUTILE:Client:InvalidArgument";
    if (isRefused) return leaseNode(dir, {}, log);
    throw error;
  }
}
