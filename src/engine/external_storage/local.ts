/** A folder on this host, as BR's local:// names it. */
import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { fileMode, finishFile, folderMode, syncDirectory } from "../../base/os/index.js";
import { type AllowedStorage, allowedPath } from "./allowed.js";
import { partsOfName, storageFailure } from "./errors.js";
import type { ExternalStorage, FileReader, FileWriter } from "./types.js";

export function fileFailure(verb: string, path: string, error: unknown): TikvError {
  if (error instanceof TikvError) return error;
  return storageFailure(`cannot ${verb} ${path}: ${errorMessage(error)}`, error);
}

/** Runs file operations, and gives their error a code and the path. */
export async function onFile<T>(verb: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw fileFailure(verb, path, error);
  }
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
    const made = await writing(() => mkdir(dirname(path), { recursive: true, mode: folderMode(path) }));
    const file = await writing(() => open(unfinished, "wx", fileMode(path)));
    return {
      write: (bytes) => writing(() => file.appendFile(bytes)),
      finish: () =>
        writing(async () => {
          await finishFile(file, unfinished, path);
          if (made !== undefined) await syncDirectory(dirname(dirname(path)), dirname(made));
        }),
      abort: async () => {
        await file.close().catch(rethrowAssertion);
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
      throw new Error("it is not a file");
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
    for (let at = 0; at < length;) {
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
