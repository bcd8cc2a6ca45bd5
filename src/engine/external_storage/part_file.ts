/**
 * A file that appears under its name only when it is complete. Until then it is NAME.part, beside which
 * NAME.part.json records its progress: the same command resumes there after a kill.
 */
import { type FileHandle, open, readFile, realpath, rm, stat, truncate, writeFile } from "node:fs/promises";
import { isatty } from "node:tty";
import { isJsonObject, rethrowAssertion, ToolError } from "../../base/index.js";
import { fileMode, finishFile, replaceFile, syncFileData } from "../../base/os/index.js";

/** Interval at which a command saves its progress, ms. */
export const SAVE_MS = 2000;

/** Returns the JSON object in a text; undefined if there is none. */
export function jsonObjectOf(text = ""): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** Returns the JSON object in a file; undefined if there is none. */
export async function readJsonObject(path: string): Promise<object | undefined> {
  return jsonObjectOf(await readFile(path, "utf8").catch(() => undefined));
}

export const lockOf = (path: string): string => `${path}.part.lock`;

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Keeps two commands from writing one file. A lock of a process that has ended is taken over. */
export async function lock(path: string): Promise<void> {
  const [name, own] = [lockOf(path), `${process.pid}`];
  try {
    await writeFile(name, own, { flag: "wx" });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    const pid = Number(await readFile(name, "utf8"));
    if (pid > 0 && pid !== process.pid && isAlive(pid)) {
      throw new ToolError(`process ${pid} is writing ${path}; if it is not, delete ${name}`);
    }
    await writeFile(name, own);
  }
}

export function unlock(path: string): Promise<void> {
  return rm(lockOf(path), { force: true });
}

/** Where written bytes go. `S`: what the writer needs to resume, as JSON. */
export interface Output<S> {
  /** What was saved by a command with the same identity that was killed. */
  readonly saved: S | undefined;
  /** Whether a terminal shows the bytes. */
  readonly isTerminal: boolean;
  /** Writes bytes; `state` describes everything up to their end. */
  write(bytes: Uint8Array, state: () => S): Promise<void>;
  /** Writes the last bytes and makes the file appear under its name. */
  finish(last: Uint8Array): Promise<void>;
  /** Closes it after a failure; what was saved stays. */
  close(): Promise<void>;
}

interface Saved<S> {
  /** The command whose output this is. */
  readonly identity: string;
  readonly size: number;
  readonly state: S;
}

class PartFile<S> implements Output<S> {
  readonly isTerminal = false;
  private savedMs = Date.now();

  constructor(
    private readonly path: string,
    private readonly identity: string,
    private readonly saveMs: number,
    private readonly file: FileHandle,
    private size: number,
    readonly saved: S | undefined,
  ) {}

  async write(bytes: Uint8Array, state: () => S): Promise<void> {
    await this.file.appendFile(bytes);
    this.size += bytes.length;
    if (Date.now() - this.savedMs < this.saveMs) return;
    await syncFileData(this.file);
    const saved: Saved<S> = { identity: this.identity, size: this.size, state: state() };
    await replaceFile(`${this.path}.part.json`, JSON.stringify(saved), {
      mode: fileMode(this.path),
      takesAnyFolder: true,
    });
    this.savedMs = Date.now();
  }

  async finish(last: Uint8Array): Promise<void> {
    await this.file.appendFile(last);
    await finishFile(this.file, `${this.path}.part`, this.path, { takesAnyFolder: true });
    await rm(`${this.path}.part.json`, { force: true });
    await this.close();
  }

  async close(): Promise<void> {
    await this.file.close();
    await unlock(this.path);
  }
}

/** Standard output, a named pipe, or a device: it cannot be resumed. */
function pipeTo<S>(fd: number, put: (bytes: Uint8Array) => Promise<void>, close: () => Promise<void>) {
  const finish = async (last: Uint8Array): Promise<void> => {
    await put(last);
    await close();
  };
  const output: Output<S> = { saved: undefined, isTerminal: isatty(fd), write: put, finish, close };
  return output;
}

function toStdout(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}

/** Whether a path is, or will be, an ordinary file; "-" and pipes are none. */
export async function isOrdinary(path: string): Promise<boolean> {
  if (path === "-") return false;
  const found = await stat(path).catch(() => undefined);
  return found === undefined || found.isFile();
}

/** Opens the output of a command; commands that write different things differ in `identity`. */
export async function openOutput<S>(path: string, identity: string, saveMs: number): Promise<Output<S>> {
  if (path === "-") return pipeTo(process.stdout.fd, toStdout, async () => {});
  if (!(await isOrdinary(path))) {
    const file = await open(path, "w");
    return pipeTo(
      file.fd,
      (bytes) => file.appendFile(bytes),
      () => file.close(),
    );
  }
  // What a link names is replaced, not the link.
  const real = await realpath(path).catch(() => path);
  await lock(real);
  const found = (await readJsonObject(`${real}.part.json`)) as Saved<S> | undefined;
  const part = `${real}.part`;
  const size = (await stat(part).catch(() => undefined))?.size ?? 0;
  const canGoOn = found !== undefined && found.identity === identity && size >= found.size;
  if (!canGoOn) {
    // Remove it first, so that it never describes the new content.
    await rm(`${real}.part.json`, { force: true });
    // An old file would keep its mode.
    await rm(part, { force: true });
    return new PartFile<S>(real, identity, saveMs, await open(part, "w", fileMode(part)), 0, undefined);
  }
  await truncate(part, found.size);
  return new PartFile(real, identity, saveMs, await open(part, "a", fileMode(part)), found.size, found.state);
}
