/** Where the files of our own backups lie: in a directory, or below a prefix in S3. */
import { createHash, randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { link, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { concatBytes, EMPTY_BYTES, MIB, utf8Decode } from "../../base/index.js";
import { fileMode, folderMode, onStopSignals, replaceFile, syncDirectory, syncFileData } from "../../base/os/index.js";
import { fileFailure, onFile } from "./local.js";
import { namesIn } from "./names.js";
import { lock, lockOf, type Output, openOutput, unlock } from "./part_file.js";
import { S3Storage } from "./s3.js";
import { S3Lock } from "./s3_lock.js";
import type { BegunObject } from "./s3_reads.js";
import { sealed } from "./sealed.js";
import type { BackupLocation, InputFile } from "./types.js";
import { parseLocation, withoutCredentials } from "./url.js";

/** Bytes of one request for a part of an object, and of the pieces in which they are passed on. */
const S3_READ_BYTES = 8 * MIB;
const CHUNK_BYTES = MIB / 4;

/** What a kill may leave of a file that `createNew` was writing. */
const UNFINISHED = /\.[0-9a-f-]{36}\.tmp$/;

export interface LocationOptions {
  /** Encrypts what is written, and authenticates what is read. */
  readonly key?: Uint8Array | undefined;
  /** Estimates the largest file. */
  readonly fileBytesMax?: () => Promise<number>;
  /** Tries of a request to S3, for a caller that repeats them by itself. */
  readonly triesMax?: number;
  /** Whether the caller has other means to keep a second writer out, so that `locked` takes no lock in S3. */
  readonly hasOneWriter?: boolean;
}

function unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
}

async function createNewFile(path: string, bytes: Uint8Array): Promise<boolean> {
  const unfinished = `${path}.${randomUUID()}.tmp`;
  const file = await open(unfinished, "wx", fileMode(path));
  try {
    await file.writeFile(bytes);
    await syncFileData(file);
    await file.close();
    // Unlike a rename, a link replaces nothing. Some file systems have none. There, two writers can both pass the
    // check below at the same instant; a restore notices that by the ids that chain the segments.
    const isNew = await link(unfinished, path).then(
      () => true,
      async () => (await unlessMissing(stat(path))) === undefined && rename(unfinished, path).then(() => true),
    );
    await syncDirectory(dirname(path));
    return isNew;
  } finally {
    await file.close();
    await rm(unfinished, { force: true });
  }
}

async function* chunksOfFile(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: CHUNK_BYTES });
  } catch (error) {
    throw fileFailure("read", path, error);
  }
}

function inFolder(folder: string): BackupLocation {
  const pathOf = (name?: string): string => (name === undefined ? folder : join(folder, name));
  const make = async (): Promise<void> => {
    const made = await mkdir(folder, { recursive: true, mode: folderMode(folder) });
    if (made !== undefined) await syncDirectory(folder, dirname(made));
  };
  const input = async (name: string): Promise<InputFile | undefined> => {
    const found = await onFile("read", pathOf(name), () => unlessMissing(stat(pathOf(name))));
    const chunks = () => chunksOfFile(pathOf(name));
    return found?.isFile() === true ? { size: found.size, chunks } : undefined;
  };
  const remove = (name: string): Promise<void> =>
    onFile("remove", pathOf(name), () => rm(pathOf(name), { force: true }));
  const list: BackupLocation["list"] = async (range = {}) =>
    namesIn((await onFile("list", folder, () => unlessMissing(readdir(folder)))) ?? [], range);
  return {
    pathOf,
    below: (name) => inFolder(pathOf(name)),
    isMounted: async (signs) => (await list()).some((name) => signs.includes(name)),
    make: () => onFile("make", folder, make),
    list,
    input,
    stream: async (name) => (await input(name))?.chunks(),
    output: (name, identity, saveMs) => openOutput(pathOf(name), identity, saveMs),
    replace: (name, bytes) =>
      onFile("write", pathOf(name), () => replaceFile(pathOf(name), bytes, { mode: fileMode(pathOf(name)) })),
    createNew: (name, bytes) => onFile("write", pathOf(name), () => createNewFile(pathOf(name), bytes)),
    remove,
    removeAll: () => onFile("remove", folder, () => rm(folder, { recursive: true, force: true })),
    removeUnfinished: async () => {
      for (const name of await list()) if (UNFINISHED.test(name)) await remove(name);
    },
    locked: async (name, work) => {
      await make();
      await lock(pathOf(name));
      return work().finally(() => unlock(pathOf(name)));
    },
  };
}

/** Runs `cleanUp` before a signal ends the process; a second signal ends it at once. Returns what undoes this. */
function beforeSignal(cleanUp: () => Promise<void>): () => void {
  const undo = onStopSignals(async (signal) => {
    await cleanUp();
    undo();
    process.kill(process.pid, signal);
  });
  return undo;
}

async function* chunksOfObject({ file, first }: BegunObject): AsyncGenerator<Uint8Array> {
  for (let [at, bytes] = [0, first]; ;) {
    for (let i = 0; i < bytes.length; i += CHUNK_BYTES) yield bytes.subarray(i, i + CHUNK_BYTES);
    at += bytes.length;
    if (at === file.size) return;
    bytes = await file.read(at, Math.min(S3_READ_BYTES, file.size - at));
  }
}

/** `cancel` ends the requests of `storage`. */
function inS3(storage: S3Storage, cancel: AbortController, options: LocationOptions): BackupLocation {
  const { fileBytesMax = async () => 0 } = options;
  let expectedBytes: number | undefined;
  let held: S3Lock | undefined;
  const output = async <S>(name: string): Promise<Output<S>> => {
    expectedBytes ??= await fileBytesMax();
    const file = await storage.create(name, expectedBytes);
    // S3 keeps the parts of an open upload, and charges for them, although no listing shows them.
    const undo = beforeSignal(() => {
      cancel.abort();
      return file.abort();
    });
    const close = (): Promise<void> => file.abort().then(undo);
    // An encoder may use its buffer again, and the upload keeps what it gets.
    const write = (bytes: Uint8Array): Promise<void> => file.write(new Uint8Array(bytes));
    const finish = (last: Uint8Array): Promise<void> =>
      write(last)
        .then(() => held?.check())
        .then(() => file.finish())
        .finally(close);
    return { saved: undefined, isTerminal: false, write, finish, close };
  };
  return {
    pathOf: (name = "") => storage.placeOf(name),
    below: (name) => inS3(storage.below(name), cancel, options),
    isMounted: async () => true,
    make: async () => {},
    list: (range) => storage.list(range),
    input: async (name) => {
      const file = await storage.open(name);
      return file && { size: file.size, chunks: () => chunksOfObject({ file, first: EMPTY_BYTES }) };
    },
    stream: async (name) => {
      const begun = await storage.begin(name, S3_READ_BYTES);
      return begun && chunksOfObject(begun);
    },
    output,
    replace: async (name, bytes) => (await output(name)).finish(bytes),
    createNew: (name, bytes) => storage.createNew(name, bytes),
    remove: async (name) => {
      await held?.check();
      await storage.remove(name);
    },
    removeAll: async () => {
      for (const name of await storage.list()) await storage.remove(name);
    },
    removeUnfinished: async () => {},
    locked: (name, work) => {
      if (options.hasOneWriter) return work();
      held = new S3Lock(storage.location, lockOf(name));
      return held.during(work).finally(() => (held = undefined));
    },
  };
}

/** Takes a path, local://… or s3://…. It touches nothing yet. */
export function backupLocation(given: string, options: LocationOptions = {}): BackupLocation {
  const location = parseLocation(given);
  const { key, triesMax } = options;
  if (location.kind === "local") return sealed(inFolder(location.path), key);
  const cancel = new AbortController();
  const storage = new S3Storage(location, { signal: cancel.signal, triesMax, usesProvider: true });
  return sealed(inS3(storage, cancel, options), key);
}

/** Returns a string that is equal for two processes if they name the same place and the same key file. */
export function backupIdOf(given: string, keyPath: string): string {
  const place = backupLocation(withoutCredentials(parseLocation(given))).pathOf();
  return createHash("sha256")
    .update(JSON.stringify([place, keyPath && resolve(keyPath)]))
    .digest("hex");
}

/** Returns the text of a small file, or undefined if there is none. */
export async function textIn(place: BackupLocation, name: string): Promise<string | undefined> {
  const file = await place.stream(name);
  if (file === undefined) return undefined;
  const chunks: Uint8Array[] = [];
  for await (const chunk of file) chunks.push(chunk);
  return utf8Decode(concatBytes(...chunks));
}
