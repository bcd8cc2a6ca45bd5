/** `rutile/unstorage`: a driver for unstorage, and so for Nitro and Nuxt. */
import type { Driver, StorageMeta, TransactionOptions, WatchCallback } from "unstorage";
import { errorMessage, hasClusterSecret, invalidValueText, withoutClusterSecrets } from "../base/index.js";
import type { ArrayKey, BytesLike, Client, KeyRange } from "../client/index.js";
import { invalidArgument } from "../client/internal.js";
import { AdapterClient, isClient, type Source } from "./adapter_client.js";
import type { OpenOptions } from "./target.js";
import { warnProgram } from "./warnings.js";

export interface RutileDriverOptions extends OpenOptions {
  /** A target for open(), or a client that open() returned. The driver does not close a client that is passed to it. */
  readonly target: Source;
  /**
   * Separates the keys of this mount from the keys of other mounts.
   * @default ""
   */
  readonly base?: string | undefined;
  /**
   * Number of seconds until an item expires, unless the call that writes it specifies a `ttl`.
   * @default never
   */
  readonly ttl?: number | string | undefined;
  /**
   * The same option as in open(). A framework runs several processes, and during a reload it runs the old process
   * alongside the new one.
   * @default true
   */
  readonly shared?: boolean | undefined;
  /** The name under which Nitro found the driver. Nitro passes this option. */
  readonly driver?: string | undefined;
}

/** PERSISTED: an item is stored under `[ROOT, base, key]`. */
const ROOT = "unstorage";
const SEPARATOR = ":";
const AFTER_SEPARATOR = ";";

const bufferOver = ({ buffer, byteOffset, length }: Uint8Array): Buffer => Buffer.from(buffer, byteOffset, length);
const textOf = (bytes: Uint8Array | undefined): string | null =>
  bytes === undefined ? null : bufferOver(bytes).toString();

class Items {
  private readonly client: AdapterClient;
  private readonly prefix: ArrayKey;
  private readonly isBorrowed: boolean;
  private readonly ttl: RutileDriverOptions["ttl"];
  private readonly watches = new Set<AbortController>();

  constructor({ base, driver: _, target, ttl, ...options }: RutileDriverOptions) {
    if (typeof (base ?? "") !== "string") throw invalidArgument(invalidValueText("base", base, "a string"));
    this.client = new AdapterClient(target, { ...options, shared: options.shared ?? true });
    this.isBorrowed = isClient(target);
    this.prefix = [ROOT, base ?? ""];
    this.ttl = ttl;
  }

  /** Nitro does not dispose of its drivers after prerendering, so an idle driver must let the process exit. */
  async db(): Promise<Client> {
    const client = await this.client.get();
    return this.isBorrowed ? client : client.unref();
  }

  keyOf(key: string): ArrayKey {
    return [...this.prefix, key];
  }

  /** Returns the keys below a path such as "cache:pages:". */
  below(path = ""): KeyRange<ArrayKey> & { readonly prefix: ArrayKey } {
    if (path === "") return { prefix: this.prefix };
    const stem = path.endsWith(SEPARATOR) ? path.slice(0, -1) : path;
    const [start, end] = [this.keyOf(stem + SEPARATOR), this.keyOf(stem + AFTER_SEPARATOR)];
    return { prefix: this.prefix, start, end };
  }

  expiryOf(options: TransactionOptions | undefined): { readonly ttlSeconds: number } {
    const given = options?.ttl ?? this.ttl ?? 0;
    // A setting from the environment is a string. A non-numeric one is passed on, so that the client's error quotes it.
    const seconds = typeof given === "string" && !Number.isNaN(Number(given)) ? Number(given) : given;
    // For unstorage, 0 means no expiry, and a negative TTL has already expired.
    if (seconds === 0) return { ttlSeconds: Infinity };
    return { ttlSeconds: seconds < 0 ? Number.MIN_VALUE : seconds };
  }

  async put(key: string, value: BytesLike, options: TransactionOptions | undefined): Promise<void> {
    await (await this.db()).put(this.keyOf(key), value, this.expiryOf(options));
  }

  async keys(path: string | undefined): Promise<string[]> {
    const pairs = await (await this.db()).scan(this.below(path), { keyOnly: true }).toArray();
    return pairs.map(({ key }) => `${key.at(-1)}`);
  }

  /** Resolves once the watch receives all changes, including changes by other processes. */
  async watch(callback: WatchCallback): Promise<() => void> {
    const ending = new AbortController();
    this.watches.add(ending);
    const changes = (await this.db()).watch({ prefix: this.prefix, signal: ending.signal });
    await changes.ready;
    const follow = async (): Promise<void> => {
      for await (const { key, type } of changes) {
        // An exception in the callback belongs to the program, and must not end the watch.
        queueMicrotask(() => callback(type === "put" ? "update" : "remove", `${key.at(-1)}`));
      }
    };
    void follow()
      // Assertions: the watch ends, and the program gets a warning.
      .catch((error: unknown) => warnProgram("a watch of unstorage has ended", { reason: errorMessage(error) }))
      .finally(() => this.watches.delete(ending));
    return () => ending.abort();
  }

  async close(): Promise<void> {
    for (const ending of this.watches) ending.abort();
    await this.client.close();
  }
}

/** Returns the options without credentials. A driver's options are public, and are logged with it. */
function shownOptions({ config: _config, target, tls: _tls, ...others }: RutileDriverOptions): RutileDriverOptions {
  const hasSecret = !isClient(target) && hasClusterSecret(String(target));
  return { ...others, target: hasSecret ? withoutClusterSecrets(String(target)) : target };
}

/**
 * The driver for unstorage: `createStorage({ driver: rutileDriver({ target: "./data" }) })`. The driver opens its
 * target on the first call.
 */
export function rutileDriver(options: RutileDriverOptions): Driver<RutileDriverOptions, Promise<Client>> {
  if (options?.target === undefined) {
    throw invalidArgument('the driver needs the target option, such as "./data" or "rutile://host:2379"');
  }
  const items = new Items(options);
  const read = async (key: string): Promise<Uint8Array | undefined> => (await items.db()).get(items.keyOf(key));
  const ttlOf = async (key: string): Promise<number | undefined> => (await items.db()).ttl(items.keyOf(key));
  return {
    name: "rutile",
    options: shownOptions(options),
    flags: { ttl: true },
    getInstance: () => items.db(),
    hasItem: async (key) => (await ttlOf(key)) !== undefined,
    getItem: async (key) => textOf(await read(key)),
    getItemRaw: async (key) => {
      const bytes = await read(key);
      return bytes === undefined ? null : bufferOver(bytes);
    },
    getItems: async (wanted) => {
      const values = await (await items.db()).batchGet(wanted.map(({ key }) => items.keyOf(key)));
      return wanted.map(({ key }, i) => ({ key, value: textOf(values[i]) }));
    },
    getMeta: async (key): Promise<StorageMeta | null> => {
      const ttl = await ttlOf(key);
      return ttl === undefined || ttl === Infinity ? null : { ttl };
    },
    setItem: (key, value, given) => items.put(key, value, given),
    setItemRaw: (key, value, given) => items.put(key, value, given),
    setItems: async (given, common) => {
      const pairs = given.map(({ key, options: own, value }) => ({
        key: items.keyOf(key),
        value,
        ...items.expiryOf(own ?? common),
      }));
      await (await items.db()).batchPut(pairs);
    },
    removeItem: async (key) => (await items.db()).delete(items.keyOf(key)),
    getKeys: (path) => items.keys(path),
    clear: async (path) => (await items.db()).deleteRange(items.below(path)),
    watch: (callback) => items.watch(callback),
    dispose: () => items.close(),
  };
}

// biome-ignore lint/style/noDefaultExport: Nitro imports a driver this way.
export default rutileDriver;
