/** How a client comes by the store of a path: as its owner, or as a guest of another process. */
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
import { Guest, leaseAlone, type Visit, visitOrLease } from "./shared.js";
import { holdsData } from "./store_exists.js";
import { IN_MEMORY } from "./target.js";
import { TestClock } from "./test_clock.js";
import { type Lease, leaseNode } from "./thread.js";
import { YieldingNode } from "./yielding_node.js";

/** The default of connectTimeoutMs here. An owner lets nobody in before it has read its log. */
const PATIENCE_MS = 30_000;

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
  /** False for a guest, which outlives its store. */
  readonly stampsWrites: boolean;
  readonly time?: TestClock["time"];
  readonly backupSource: () => Promise<BackupSource>;
}

/** Throws TikvError. */
export async function attachStore(
  wanted: AttachRequest,
  { connectTimeoutMs, signal }: ConnectOptions,
): Promise<Attachment> {
  const { keys, log, path, readOnly: isReadOnly, shared } = wanted;
  if (path === IN_MEMORY) return inMemory(wanted, signal);
  const dir = resolve(path);
  checkExists(wanted, dir);
  const patienceMs = connectTimeoutMs ?? PATIENCE_MS;
  const sharing = {
    dir,
    patienceMs,
    lease: () => leaseNode(dir, keys, log, { isReadOnly, signal }),
  };
  const owning = presenceIn(dir, () => true);
  if (!shared) return asOwner(await leaseAlone(sharing, signal), owning);
  if (keys["engine.binding"] === "memory") {
    throw invalidArgument('shared: the engine "memory" keeps nothing in the directory; choose another engine');
  }
  if (isReadOnly) return asReadingGuest(wanted, patienceMs, signal);
  // Any other guest needs no thread. Wrong keys must show here, and not when this process takes over.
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
  return asGuest(wanted, found, patienceMs, (real) => leaseAtTakeover(real, wanted));
}

async function inMemory({ clock: given, keys, log }: AttachRequest, signal?: AbortSignal): Promise<Attachment> {
  const clock = given && new TestClock(given);
  // That is how long an idle watch takes to learn of an expiry.
  const all = clock ? { "cdc.min-ts-interval": "20ms", ...keys } : keys;
  const lease = await leaseNode(IN_MEMORY, all, log, { clock: clock?.shared, signal });
  if (clock === undefined) return asOwner(lease, BY_NAME);
  const release = (): Promise<void> => lease.release().finally(() => clock.stop());
  return {
    ...asOwner({ ...lease, pipe: clock.start(lease.pipe), release }, BY_NAME),
    time: clock.time,
  };
}

/** Throws NoStore if there is none, and none may be created. */
function checkExists({ createIfMissing, keys, readOnly }: AttachRequest, dir: string): void {
  if (createIfMissing && !readOnly) return;
  const option = readOnly ? "readOnly" : "createIfMissing: false";
  if (keys["engine.binding"] === "memory")
    throw invalidArgument(`${option}: the engine "memory" does not read a directory; choose another engine`);
  if (holdsData(dir)) return;
  throw new ClientError("RUTILE:Client:NoStore", `${dir} holds no store, and ${option} prevents creating one`);
}

/** A reader never becomes the owner. While there is none, it visits a node of its own, which makes way for one. */
async function asReadingGuest(wanted: AttachRequest, patienceMs: number, signal?: AbortSignal): Promise<Attachment> {
  const { keys, log, path } = wanted;
  const dir = realpathSync(path);
  let opening = signal;
  const node = new YieldingNode(dir, (makeWay) =>
    leaseNode(dir, keys, log, { isReadOnly: true, makeWay, signal: opening }),
  );
  const lease = async (): Promise<Visit> => {
    // A guest seeks only when its pipe has ended.
    await node.stop();
    const { keyMode, pipe } = await node.lease();
    return { keyMode, pipe };
  };
  try {
    const found = await visitOrLease({ dir, patienceMs, lease }, signal);
    opening = undefined;
    const hold = asGuest(wanted, found, patienceMs, lease);
    return {
      ...hold,
      release: () => hold.release().finally(() => node.stop()),
      backupSource: async () =>
        node.isRunning ? { ipcTarget: await (await node.lease()).pass() } : hold.backupSource(),
    };
  } catch (error) {
    await node.stop();
    throw error;
  }
}

/** `takeOver` opens the directory when its owner has gone. */
function asGuest(
  wanted: AttachRequest,
  found: Visit,
  patienceMs: number,
  takeOver: (dir: string) => Promise<Lease | Visit>,
): Attachment {
  try {
    checkKeyMode(wanted, found.keyMode);
    // A symbolic link on the way may lead elsewhere by the time of a takeover.
    const real = realpathSync(wanted.path);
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

/** Other keys may differ from the owner's, as during a rolling restart. */
function checkKeyMode({ keys, path }: AttachRequest, keyMode: Lease["keyMode"]): void {
  const version = keys["storage.api-version"];
  if (version === undefined || keyMode.startsWith(`V${version}`)) return;
  throw invalidArgument(`apiVersion: ${path} is open with API ${keyMode}; pass that version, or omit the option`);
}

/** If another client of this process has taken over first, its keys hold, as those of any owner do. */
async function leaseAtTakeover(dir: string, { keys, log }: AttachRequest): Promise<Lease> {
  try {
    return await leaseNode(dir, keys, log);
  } catch (error) {
    const isRefused = error instanceof TikvError && error.code === "RUTILE:Client:InvalidArgument";
    if (isRefused) return leaseNode(dir, {}, log);
    throw error;
  }
}
