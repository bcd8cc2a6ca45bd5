/** Where the files of our own backups lie: in a directory, or below a prefix in S3. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { link, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { concatBytes, MIB, utf8Decode } from "../base/index.js";
import { replaceFile, syncDirectory, syncFileData } from "../host/index.js";
import { onFile } from "./local.js";
import { lock, type Output, openOutput, unlock } from "./part_file.js";
import { S3Storage } from "./s3.js";
import { sealed } from "./sealed.js";
import type { BackupPlace, S3Location } from "./types.js";
import { parseLocation } from "./url.js";

/** Bytes of one request for a part of an object, and of the pieces in which they are passed on. */
const S3_READ_BYTES = 8 * MIB;
const CHUNK_BYTES = MIB / 4;
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/** What a kill may leave of a file that `createNew` was writing. */
const UNFINISHED = /\.[0-9a-f-]{36}\.tmp$/;

export interface PlaceOptions {
  /** Encrypts what is written, and authenticates what is read. */
  readonly key?: Uint8Array | undefined;
  /** Estimates the largest file. */
  readonly fileBytesMax?: () => Promise<number>;
  /** Tries of a request to S3, for a caller that repeats them by itself. */
  readonly triesMax?: number;
}

function unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? undefined : Promise.reject(error),
  );
}

async function createNewFile(path: string, bytes: Uint8Array): Promise<boolean> {
  const unfinished = `${path}.${randomUUID()}.tmp`;
  const file = await open(unfinished, "wx");
  try {
    await file.writeFile(bytes);
    await syncFileData(file);
    await file.close();
    // Unlike a rename, a link replaces nothing. Some file systems have none.
    const isNew = await link(unfinished, path).then(
      () => true,
      async () =>
        (await unlessMissing(stat(path))) === undefined &&
        rename(unfinished, path).then(() => true),
    );
    await syncDirectory(dirname(path));
    return isNew;
  } finally {
    await file.close();
    await rm(unfinished, { force: true });
  }
}

function inFolder(folder: string): BackupPlace {
  const pathOf = (name?: string): string => (name === undefined ? folder : join(folder, name));
  const make = async (): Promise<void> => {
    const made = await mkdir(folder, { recursive: true });
    if (made !== undefined) await syncDirectory(folder, dirname(made));
  };
  const names = async (): Promise<string[]> => (await unlessMissing(readdir(folder))) ?? [];
  return {
    pathOf,
    below: (name) => inFolder(pathOf(name)),
    exists: async () => (await unlessMissing(stat(folder))) !== undefined,
    make: () => onFile("make", folder, make),
    list: () => onFile("list", folder, names),
    input: async (name) => {
      const found = await onFile("read", pathOf(name), () => unlessMissing(stat(pathOf(name))));
      const chunks = () => createReadStream(pathOf(name), { highWaterMark: CHUNK_BYTES });
      return found?.isFile() === true ? { size: found.size, chunks } : undefined;
    },
    output: (name, identity, saveMs) => openOutput(pathOf(name), identity, saveMs),
    replace: (name, bytes) => replaceFile(pathOf(name), bytes),
    createNew: (name, bytes) =>
      onFile("write", pathOf(name), () => createNewFile(pathOf(name), bytes)),
    remove: (name) => rm(pathOf(name), { force: true }),
    removeAll: () => rm(folder, { recursive: true, force: true }),
    removeUnfinished: async () => {
      for (const name of await names())
        if (UNFINISHED.test(name)) await rm(pathOf(name), { force: true });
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
  const undo = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    undo();
    void cleanUp().then(() => process.kill(process.pid, signal));
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return undo;
}

function inS3(location: S3Location, options: PlaceOptions): BackupPlace {
  const { fileBytesMax = async () => 0, triesMax } = options;
  const cancel = new AbortController();
  const storage = new S3Storage(location, { signal: cancel.signal, triesMax });
  let expectedBytes: number | undefined;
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
        .then(() => file.finish())
        .finally(close);
    return { saved: undefined, isTerminal: false, write, finish, close };
  };
  return {
    pathOf: (name = "") => storage.placeOf(name),
    below: (name) => inS3({ ...location, prefix: `${location.prefix}/${name}` }, options),
    exists: async () => true,
    make: async () => {},
    list: () => storage.list(),
    input: async (name) => {
      const file = await storage.open(name);
      if (file === undefined) return undefined;
      const { size } = file;
      const chunks = async function* (): AsyncGenerator<Uint8Array> {
        for (let at = 0; at < size; at += S3_READ_BYTES) {
          const bytes = await file.read(at, Math.min(S3_READ_BYTES, size - at));
          for (let i = 0; i < bytes.length; i += CHUNK_BYTES)
            yield bytes.subarray(i, i + CHUNK_BYTES);
        }
      };
      return { size, chunks };
    },
    output,
    replace: async (name, bytes) => (await output(name)).finish(bytes),
    createNew: (name, bytes) => storage.createNew(name, bytes),
    remove: (name) => storage.remove(name),
    removeAll: async () => {
      for (const name of await storage.list()) await storage.remove(name);
    },
    removeUnfinished: async () => {},
    locked: (_name, work) => work(),
  };
}

/** Takes a path, local://… or s3://…. It touches nothing yet. */
export function backupPlace(given: string, options: PlaceOptions = {}): BackupPlace {
  const location = parseLocation(given);
  return sealed(
    location.kind === "s3" ? inS3(location, options) : inFolder(location.path),
    options.key,
  );
}

/** Returns the text of a small file, or undefined if there is none. */
export async function textIn(place: BackupPlace, name: string): Promise<string | undefined> {
  const file = await place.input(name);
  if (file === undefined) return undefined;
  const chunks: Uint8Array[] = [];
  for await (const chunk of file.chunks()) chunks.push(chunk);
  return utf8Decode(concatBytes(...chunks));
}
