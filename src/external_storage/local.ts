/** A folder on this host, as BR's local:// names it. */
import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errorMessage, TikvError } from "../base/index.js";
import { syncFile, syncFileData } from "../host/index.js";
import { type AllowedStorage, allowedPath } from "./allowed.js";
import { partsOfName, storageFailure } from "./errors.js";
import type { ExternalStorage, FileReader, FileWriter } from "./types.js";

/** Runs file operations, and gives their error a code and the path. */
export async function onFile<T>(verb: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof TikvError) throw error;
    throw storageFailure(`cannot ${verb} ${path}: ${errorMessage(error)}`, error);
  }
}

/** Makes the entries of `folder` and of its parents up to `top` durable. */
export async function syncFolders(folder: string, top: string): Promise<void> {
  // Windows cannot open a folder, and needs no such sync.
  if (process.platform === "win32") return;
  const handle = await open(folder, "r");
  await syncFile(handle).finally(() => handle.close());
  if (folder !== top) await syncFolders(dirname(folder), top);
}

export class LocalStorage implements ExternalStorage {
  constructor(
    private readonly folder: string,
    private readonly allowed: AllowedStorage,
  ) {}

  placeOf(name: string): string {
    return join(this.folder, name);
  }

  async create(name: string): Promise<FileWriter> {
    const path = await this.pathOf(name);
    const unfinished = `${path}.${randomUUID()}.tmp`;
    const writing = <T>(work: () => Promise<T>): Promise<T> => onFile("write", path, work);
    const made = await writing(() => mkdir(dirname(path), { recursive: true }));
    const file = await writing(() => open(unfinished, "wx"));
    return {
      write: (bytes) => writing(() => file.appendFile(bytes)),
      finish: () =>
        writing(async () => {
          await syncFileData(file);
          await file.close();
          await rename(unfinished, path);
          await syncFolders(dirname(path), dirname(made ?? path));
        }),
      abort: async () => {
        await file.close().catch(() => {});
        await rm(unfinished, { force: true }).catch(() => {});
      },
    };
  }

  async open(name: string): Promise<FileReader | undefined> {
    const path = await this.pathOf(name);
    return onFile("read", path, async () => {
      // Without the flag, opening a named pipe would wait for a writer.
      const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch((error) =>
        (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : Promise.reject(error),
      );
      if (file === undefined) return undefined;
      const found = await file.stat();
      if (found.isFile()) return readerOf(file, path, found.size);
      await file.close();
      throw new Error("it is no file");
    });
  }

  /** A link inside the folder can lead anywhere, so each file is checked by itself. */
  private pathOf(name: string): Promise<string> {
    return allowedPath(join(this.folder, ...partsOfName(name)), this.allowed);
  }
}

function readerOf(file: FileHandle, path: string, size: number): FileReader {
  const read = async (offset: number, length: number): Promise<Uint8Array> => {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; ) {
      const { bytesRead } = await file.read(bytes, at, length - at, offset + at);
      if (bytesRead === 0) throw new Error("it has become shorter");
      at += bytesRead;
    }
    return bytes;
  };
  return {
    size,
    read: (offset, length) => onFile("read", path, () => read(offset, length)),
    close: () => file.close(),
  };
}
