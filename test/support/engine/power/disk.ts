/**
 * Follows the steps of a trace, and so knows of each byte and each name whether it is synced. It knows
 * nothing of RocksDB or of Rutile.
 *
 * A power cut keeps what is synced. Of the other bytes of a file it keeps any sectors, at any length.
 * Of the other changes of a directory it keeps the first few, independently of other directories.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { assert, type Prng } from "../../../../src/base/index.js";
import type { Step } from "./trace.js";

/** What a directory holds. */
export interface Image {
  readonly [name: string]: Buffer | Image;
}

/** The states of a file or directory; that with the index `synced` is on the disk. */
class History<T> {
  readonly states: T[];
  synced = 0;

  constructor(first: T) {
    this.states = [first];
  }

  get newest(): T {
    return this.states.at(-1) as T;
  }

  /** Returns what to call when the sync has ended. */
  beginSync(): () => void {
    const index = this.states.length - 1;
    return () => {
      this.synced = Math.max(this.synced, index);
    };
  }
}

/** A state is a list of pieces, so that appends copy no bytes. */
class File extends History<readonly Buffer[]> {}
class Folder extends History<ReadonlyMap<string, File | Folder>> {}

function folderOf(image: Image): Folder {
  const entries = Object.entries(image).map(([name, content]): [string, File | Folder] => [
    name,
    Buffer.isBuffer(content) ? new File([content]) : folderOf(content),
  ]);
  return new Folder(new Map(entries));
}

function imageOf(folder: Folder, cut: Prng | undefined): Image {
  const names = cut?.pick(folder.states.slice(folder.synced)) ?? folder.newest;
  const bytesOf = (file: File): Buffer => (cut === undefined ? Buffer.concat(file.newest) : torn(file, cut));
  return Object.fromEntries(
    [...names].map(([name, it]) => [name, it instanceof File ? bytesOf(it) : imageOf(it, cut)]),
  );
}

function torn(file: File, prng: Prng): Buffer {
  const states = file.states.slice(file.synced);
  const safe = Buffer.concat(states[0] ?? []);
  const whole = Buffer.concat(prng.ratio(2, 3) ? file.newest : prng.pick(states));
  // Unless the file has only grown, it was emptied or shortened.
  const isGrown = whole.subarray(0, safe.length).equals(safe);
  const isShortened = safe.subarray(0, whole.length).equals(whole);
  if (isShortened) return whole;
  const from = isGrown ? safe.length : 0;
  const bytes = prng.ratio(1, 3) ? whole.subarray(0, prng.range(from, whole.length)) : whole;
  const unit = prng.pick([512, 4096]);
  const lostFrom = prng.ratio(1, 3) ? prng.range(from, whole.length) - unit : bytes.length;
  const lostOfEight = prng.pick([0, 1, 4]);
  for (let at = from - (from % unit); at < bytes.length; at += unit) {
    if (at < lostFrom && !prng.ratio(lostOfEight, 8)) continue;
    bytes.fill(0, Math.max(at, from), Math.min(at + unit, bytes.length));
  }
  return bytes;
}

export class Disk {
  private readonly top: Folder;
  private readonly opened = new Map<number, File | Folder>();
  private readonly syncs = new Map<string, () => void>();

  /** `image` is what `root` holds, all of it synced. */
  constructor(
    private readonly root: string,
    image: Image,
  ) {
    this.top = folderOf(image);
  }

  /** Returns what programs see, or with `cut` what a power cut leaves. */
  image(cut?: Prng): Image {
    return imageOf(this.top, cut);
  }

  follow(step: Step): void {
    switch (step.kind) {
      case "open":
        if (step.flags.includes("O_CREAT") && this.find(step.path) === undefined) {
          this.name(step.path, new File([]));
        }
        this.opened.set(step.fd, this.find(step.path) as File | Folder);
        if (step.flags.includes("O_TRUNC")) this.change(step.fd, () => []);
        break;
      case "write":
        this.change(step.fd, (pieces) => [...pieces, step.bytes]);
        break;
      case "truncate":
        this.change(step.fd, (pieces) => [Buffer.concat(pieces, step.size)]);
        break;
      case "mkdir":
        this.name(step.path, new Folder(new Map()));
        break;
      case "unlink":
        this.name(step.path, undefined);
        break;
      case "rename":
        assert(dirname(step.path) === dirname(step.to), "a file stays in its directory");
        this.name(step.to, this.find(step.path), step.path);
        break;
      case "sync begins":
        this.syncs.set(step.thread, (this.opened.get(step.fd) as File | Folder).beginSync());
        break;
      case "sync ends":
        this.syncs.get(step.thread)?.();
        break;
      case "print":
    }
  }

  private find(path: string): File | Folder | undefined {
    if (relative(this.root, path) === "") return this.top;
    return (this.find(dirname(path)) as Folder).newest.get(basename(path));
  }

  /** Gives `entry` the name `path` in place of `former`, in one step. */
  private name(path: string, entry: File | Folder | undefined, former = path): void {
    const folder = this.find(dirname(path)) as Folder;
    const names = new Map(folder.newest);
    names.delete(basename(former));
    if (entry !== undefined) names.set(basename(path), entry);
    folder.states.push(names);
  }

  private change(fd: number, next: (pieces: readonly Buffer[]) => readonly Buffer[]): void {
    const file = this.opened.get(fd) as File;
    file.states.push(next(file.newest));
  }
}

export function readImage(dir: string): Image {
  return Object.fromEntries(
    readdirSync(dir, { withFileTypes: true }).map((entry) => {
      const path = join(dir, entry.name);
      return [entry.name, entry.isDirectory() ? readImage(path) : readFileSync(path)];
    }),
  );
}

/** Replaces what `dir` holds. */
export function writeImage(dir: string, image: Image): void {
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir);
  for (const [name, content] of Object.entries(image)) {
    if (Buffer.isBuffer(content)) writeFileSync(join(dir, name), content);
    else writeImage(join(dir, name), content);
  }
}
