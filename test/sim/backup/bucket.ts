/** A target in memory, which lists like S3 or like a folder, and whose rights can be taken away. */
import { storageFailure } from "../../../src/engine/external_storage/errors.js";
import type { BackupLocation } from "../../../src/engine/external_storage/index.js";
import { sealed } from "../../../src/engine/external_storage/sealed.js";

export type Rights = "all" | "no deletes" | "reads" | "none";
type Verb = "read" | "write" | "remove";

const ALLOWED: Readonly<Record<Rights, readonly Verb[]>> = {
  all: ["read", "write", "remove"],
  "no deletes": ["read", "write"],
  reads: ["read"],
  none: [],
};

/** Carries a request to the target and its answer back. */
export type Wire = <T>(verb: Verb, request: () => T) => Promise<T>;

async function* chunksOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

export class Bucket {
  /** The oldest first. */
  readonly files = new Map<string, Uint8Array>();
  rights: Rights = "all";
  /** Grows with each change. */
  version = 0;
  /** The folders of the generations that have had a file removed, since a reader last cleared this. */
  readonly thinned = new Set<string>();
  private sorted: readonly string[] | undefined;

  constructor(
    readonly name: string,
    private readonly isFolder: boolean,
  ) {}

  /** A request may take effect although its sender never hears of it. */
  wire(trip: () => Promise<void>): Wire {
    return async (verb, request) => {
      await trip();
      if (!ALLOWED[this.rights].includes(verb)) throw storageFailure(`cannot ${verb}: 403`);
      const answer = request();
      if (verb !== "read") await trip();
      return answer;
    };
  }

  /** Without a wire, it answers at once and to anybody. */
  place(key: Uint8Array | undefined, wire: Wire = async (_verb, request) => request()): BackupLocation {
    return sealed(this.placeAt("", wire), key);
  }

  set(path: string, bytes: Uint8Array | undefined): void {
    if (bytes !== undefined) this.files.set(path, bytes);
    else if (this.files.delete(path)) this.thinned.add(/^generations\/\d+/.exec(path)?.[0] ?? "");
    this.sorted = undefined;
    this.version++;
  }

  private below(prefix: string): string[] {
    this.sorted ??= [...this.files.keys()].sort();
    return this.sorted.filter((path) => path.startsWith(prefix));
  }

  private placeAt(prefix: string, wire: Wire): BackupLocation {
    const get = (name: string) => wire("read", () => this.files.get(prefix + name));
    const remove = (path: string) => wire("remove", () => this.set(path, undefined));
    return {
      pathOf: (name = "") => `${this.name}/${prefix}${name}`,
      below: (name) => this.placeAt(`${prefix}${name}/`, wire),
      isMounted: async () => true,
      make: async () => {},
      list: ({ after = "", limit } = {}) =>
        wire("read", () => {
          const names = this.below(prefix).map((path) => path.slice(prefix.length));
          const shown = this.isFolder ? new Set(names.map((it) => it.split("/", 1)[0] ?? "")) : names;
          return [...shown].filter((name) => name > after).slice(0, limit);
        }),
      input: (name) => get(name).then((bytes) => bytes && { size: bytes.length, chunks: () => chunksOf(bytes) }),
      stream: (name) => get(name).then((bytes) => bytes && chunksOf(bytes)),
      output: () => Promise.reject(new Error("the model writes whole files")),
      replace: (name, bytes) => wire("write", () => this.set(prefix + name, bytes)),
      createNew: (name, bytes) =>
        wire("write", () => {
          const isNew = !this.files.has(prefix + name);
          if (isNew) this.set(prefix + name, bytes);
          return isNew;
        }),
      remove: (name) => remove(prefix + name),
      removeAll: async () => {
        for (const path of this.below(prefix)) await remove(path);
      },
      removeUnfinished: async () => {},
      locked: (_name, work) => work(),
    };
  }
}
