/** Where the files of a backup lie: in a directory, or below a prefix in S3. */
import { createReadStream } from "node:fs";
import { mkdir, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { concatBytes, MIB, utf8, utf8Decode } from "../base/index.js";
import { lock, type Output, openOutput, replaceFile, unlock } from "./part_file.js";
import { S3Storage } from "./s3.js";
import type { InputFile, S3Location } from "./types.js";
import { parseLocation } from "./url.js";

/** Bytes of one request for a part of an object, and of the pieces in which they are passed on. */
const S3_READ_BYTES = 8 * MIB;
const CHUNK_BYTES = MIB / 4;
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

export interface BackupPlace {
  /** Returns the place of a file, or without a name that of the backup, for messages. It has no secret. */
  pathOf(name?: string): string;
  /** Makes the directory if it is missing, and returns the names in it. */
  list(): Promise<readonly string[]>;
  /** Returns undefined if there is no such file. */
  input(name: string): Promise<InputFile | undefined>;
  /** As `openOutput`. In S3, a file that was not finished begins anew. */
  output<S>(name: string, identity: string, saveMs: number): Promise<Output<S>>;
  replace(name: string, text: string): Promise<void>;
  remove(name: string): Promise<void>;
  /** Runs `work` while no other command holds the lock `name`. S3 has no locks. */
  locked<T>(name: string, work: () => Promise<T>): Promise<T>;
}

function inFolder(folder: string): BackupPlace {
  const pathOf = (name?: string): string => (name === undefined ? folder : join(folder, name));
  return {
    pathOf,
    list: async () => {
      await mkdir(folder, { recursive: true });
      return readdir(folder);
    },
    input: async (name) => {
      const found = await stat(pathOf(name)).catch(() => undefined);
      const chunks = () => createReadStream(pathOf(name), { highWaterMark: CHUNK_BYTES });
      return found?.isFile() === true ? { size: found.size, chunks } : undefined;
    },
    output: (name, identity, saveMs) => openOutput(pathOf(name), identity, saveMs),
    replace: (name, text) => replaceFile(pathOf(name), text),
    remove: (name) => rm(pathOf(name)),
    locked: async (name, work) => {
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

function inS3(location: S3Location, fileBytesMax: () => Promise<number>): BackupPlace {
  const cancel = new AbortController();
  const storage = new S3Storage(location, { signal: cancel.signal });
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
    replace: async (name, text) => (await output(name)).finish(utf8(text)),
    remove: (name) => storage.remove(name),
    locked: (_name, work) => work(),
  };
}

/** Takes a path, local://… or s3://…. It touches nothing yet. `fileBytesMax` estimates the largest file. */
export function backupPlace(given: string, fileBytesMax = async () => 0): BackupPlace {
  const location = parseLocation(given);
  return location.kind === "s3" ? inS3(location, fileBytesMax) : inFolder(location.path);
}

/** Returns the text of a small file, or undefined if there is none. */
export async function textIn(place: BackupPlace, name: string): Promise<string | undefined> {
  const file = await place.input(name);
  if (file === undefined) return undefined;
  const chunks: Uint8Array[] = [];
  for await (const chunk of file.chunks()) chunks.push(chunk);
  return utf8Decode(concatBytes(...chunks));
}
