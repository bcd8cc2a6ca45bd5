/** `rutile/level`: an abstract-level database that stores its pairs under a key prefix. */
import {
  type AbstractDatabaseOptions,
  type AbstractGetOptions,
  AbstractIterator,
  AbstractLevel,
  type AbstractOpenOptions,
  AbstractSnapshot,
} from "abstract-level";
import {
  errorMessage,
  invalidValueText,
  type KeyRange,
  keyInRange,
  nextKey,
  prefixNext,
  reportedElsewhere,
  rethrowAssertion,
  TikvError,
  utf8,
} from "../base/index.js";
import type { Client, Scan, ScanOptions, Snapshot } from "../client/index.js";
import { CLIENT_DEFAULTS, invalidArgument, KeyLatches, type KeySpan } from "../client/internal.js";
import { AdapterClient, isClient, type Source } from "./adapter_client.js";
import { holdsData } from "./store_exists.js";
import { IN_MEMORY, type OpenOptions, placeOf } from "./target.js";

export interface RutileLevelOptions<K, V> extends AbstractDatabaseOptions<K, V> {
  /**
   * The prefix of all of this database's keys in Rutile. It must not be empty.
   * @default "level/"
   */
  readonly prefix?: string | undefined;
  /** Shorthand for `client: { shared }`. */
  readonly shared?: boolean | undefined;
  /** The options of open(). */
  readonly client?: OpenOptions | undefined;
}

/**
 * Strings are accepted unencoded, because abstract-level would take longer to encode them than a store to write them.
 */
type Encoded = Uint8Array | string;

/** The options that abstract-level passes on, with keys encoded. */
interface ReadOptions {
  readonly keyEncoding?: string;
  readonly valueEncoding?: string;
  readonly snapshot?: LevelSnapshot | null;
}

interface RangeOptions extends ReadOptions {
  readonly gt?: Encoded;
  readonly gte?: Encoded;
  readonly lt?: Encoded;
  readonly lte?: Encoded;
  readonly reverse: boolean;
  /** -1 means no limit. */
  readonly limit: number;
  readonly values?: boolean;
}

type Operation =
  | { readonly type: "put"; readonly key: Encoded; readonly value: Encoded }
  | { readonly type: "del"; readonly key: Encoded };

/** Keys that one transaction of clear() deletes. */
const CLEAR_BATCH_KEYS = 1024;

/** The number of pairs that approximateSize() samples for their mean size. */
const SAMPLED_PAIRS = 256;

/** The types of abstract-level declare neither this constructor nor that the class can be extended. */
const SnapshotBase = AbstractSnapshot as unknown as new (options: object) => AbstractSnapshot;

class LevelSnapshot extends SnapshotBase {
  constructor(
    readonly pendingSnapshot: Promise<Snapshot>,
    options: object,
  ) {
    super(options);
  }

  _close(): Promise<void> {
    return closeSnapshot(this.pendingSnapshot);
  }
}

/** A snapshot that could not be taken has failed the reads that needed it, and needs no closing. */
async function closeSnapshot(pendingSnapshot: Promise<Snapshot>): Promise<void> {
  (await pendingSnapshot.catch(reportedElsewhere))?.close();
}

export class RutileLevel<K = string, V = string> extends AbstractLevel<Uint8Array | string, K, V> {
  private readonly source: AdapterClient;
  private readonly directory: string | undefined;
  private readonly start: Uint8Array;
  /** abstract-level passes calls on only after _open() has set it. */
  private client!: Client;
  /**
   * Resolves when all earlier reads have their snapshots. A read must not see a write that is called after it, so
   * writes wait for this.
   */
  private earlierReads: Promise<unknown> = Promise.resolve();
  /** Keeps writes in call order. The client alone cannot, because clear() consists of many client calls. */
  private readonly writes: KeyLatches;
  /** The approximateSize() calls in flight. close() waits for them, but writes do not. */
  private readonly sizeCalls = new Set<Promise<number>>();

  constructor(source: Source, options: RutileLevelOptions<K, V> = {}) {
    const { client, prefix = "level/", shared, ...others } = options;
    // Without a prefix, Level's empty key would be an invalid key in Rutile.
    if (typeof prefix !== "string" || prefix === "") {
      throw invalidArgument(invalidValueText("prefix", prefix, "a non-empty string"));
    }
    const supports = { has: true, explicitSnapshots: true, permanence: source !== IN_MEMORY };
    const directory = directoryOf(source);
    super(
      {
        ...supports,
        createIfMissing: directory !== undefined,
        errorIfExists: directory !== undefined,
        encodings: { view: true, utf8: true },
        additionalMethods: { approximateSize: true },
      },
      others,
    );
    this.source = new AdapterClient(source, shared === undefined ? client : { ...client, shared });
    this.writes = new KeyLatches(client?.pendingMax ?? CLIENT_DEFAULTS.pendingMax);
    this.directory = directory;
    this.start = utf8(prefix);
  }

  /**
   * Returns the approximate size in bytes of the keys and values in `[start, end)`, as classic-level does. The call
   * counts the keys in the range, but reads only the first values.
   */
  async approximateSize<Key = K>(
    start: Key,
    end: Key,
    options: Pick<AbstractGetOptions<Key, V>, "keyEncoding"> = {},
  ): Promise<number> {
    if (this.status === "opening") return this.deferAsync(() => this.approximateSize(start, end, options));
    if (this.status !== "open") await this.open({ passive: true });
    const encoding = this.keyEncoding<Key, Key>(options.keyEncoding as never);
    const bytesOf = (what: string, key: Key): Encoded => {
      if (key === undefined || key === null) throw invalidArgument(invalidValueText(what, key, "a key"));
      return encoding.encode(key) as Encoded;
    };
    const range = this.rangeOf({ gte: bytesOf("start", start), lt: bytesOf("end", end) });
    const sizeCall = this.sizeOf(range);
    this.sizeCalls.add(sizeCall);
    return sizeCall.finally(() => this.sizeCalls.delete(sizeCall));
  }

  private async sizeOf(range: KeyRange): Promise<number> {
    let [pairs, bytes] = [0, 0];
    for await (const { key, value } of this.client.scan(range, { limit: SAMPLED_PAIRS })) {
      pairs++;
      bytes += key.length - this.start.length + value.length;
    }
    if (pairs < SAMPLED_PAIRS) return bytes;
    return Math.round((bytes / pairs) * (await this.client.count(range)));
  }

  protected async _open(options: AbstractOpenOptions): Promise<void> {
    if (this.directory !== undefined) checkExistence(this.directory, options);
    this.client = await openForLevel(this.source);
  }

  protected async _close(): Promise<void> {
    // Assertions: each approximateSize() call reports its error to its own caller.
    await Promise.all([this.earlierReads, this.writes.idle(), Promise.allSettled(this.sizeCalls)]);
    await this.source.close();
  }

  protected async _get(key: Encoded, { snapshot, valueEncoding }: ReadOptions): Promise<Encoded | undefined> {
    const own = this.keyOf(key);
    const value = await (snapshot
      ? (await snapshot.pendingSnapshot).get(own)
      : this.beforeWrites(this.client.get(own)));
    return value && inFormat(value, valueEncoding);
  }

  protected async _getMany(
    keys: readonly Encoded[],
    { snapshot, valueEncoding }: ReadOptions,
  ): Promise<(Encoded | undefined)[]> {
    const own = keys.map((key) => this.keyOf(key));
    const values = await (snapshot
      ? (await snapshot.pendingSnapshot).batchGet(own)
      : this.beforeWrites(this.client.batchGet(own)));
    return values.map((value) => value && inFormat(value, valueEncoding));
  }

  protected async _has(key: Encoded, options: ReadOptions): Promise<boolean> {
    return (await this._get(key, options)) !== undefined;
  }

  protected async _hasMany(keys: readonly Encoded[], options: ReadOptions): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map((value) => value !== undefined);
  }

  protected _put(key: Encoded, value: Encoded): Promise<void> {
    return this._batch([{ type: "put", key, value }]);
  }

  protected _del(key: Encoded): Promise<void> {
    return this._batch([{ type: "del", key }]);
  }

  protected async _batch(operations: readonly Operation[]): Promise<void> {
    const batch = this.client.batch();
    const keys = operations.map((operation) => {
      const key = this.keyOf(operation.key);
      if (operation.type === "put") batch.put(key, wellFormed(operation.value));
      else batch.delete(key);
      return key;
    });
    await this.inOrder(keys, () => batch.write());
  }

  protected _clear(options: RangeOptions): Promise<void> {
    const range = this.rangeOf(options);
    if (!options.snapshot && options.limit < 0) return this.inOrder(range, () => this.client.deleteRange(range));
    return this.inOrder(range, async () => {
      const source = (await options.snapshot?.pendingSnapshot) ?? this.client;
      const keys: Uint8Array[] = [];
      for await (const { key } of source.scan(range, scanOptions(options, true))) {
        if (keys.push(key) === CLEAR_BATCH_KEYS) await this.client.batchDelete(keys.splice(0));
      }
      await this.client.batchDelete(keys);
    });
  }

  protected _snapshot(options: object): AbstractSnapshot {
    return new LevelSnapshot(this.beforeWrites(this.client.snapshot()), options);
  }

  protected _iterator(options: RangeOptions): AbstractIterator<this, Encoded, Encoded> {
    const pendingSnapshot = options.snapshot?.pendingSnapshot ?? this.beforeWrites(this.client.snapshot());
    const scanned = { prefix: this.start, range: this.rangeOf(options), pendingSnapshot };
    return new LevelIterator(this, options, scanned);
  }

  private rangeOf({ gt, gte, lt, lte }: Partial<RangeOptions>): KeyRange {
    const at = (key?: Encoded) => (key === undefined ? undefined : this.keyOf(key));
    const after = (key?: Encoded) => (key === undefined ? undefined : nextKey(this.keyOf(key)));
    return {
      start: at(gte) ?? after(gt) ?? this.start,
      end: after(lte) ?? at(lt) ?? prefixNext(this.start),
    };
  }

  /** Runs a write after all earlier reads, and after the earlier writes of its keys. */
  private inOrder(span: KeySpan, write: () => Promise<void>): Promise<void> {
    const { earlierReads } = this;
    return this.writes.run(span, () => earlierReads.then(write));
  }

  private keyOf(key: Encoded): Uint8Array {
    return prefixed(this.start, key);
  }

  private beforeWrites<T>(read: Promise<T>): Promise<T> {
    // Assertions: the caller gets `read`.
    this.earlierReads = Promise.allSettled([this.earlierReads, read]).then(() => undefined);
    return read;
  }
}

/** Allocates from Node's buffer pool, because a long key would otherwise need a separate allocation. */
function prefixed(prefix: Uint8Array, key: Encoded): Uint8Array {
  const whole = Buffer.allocUnsafe(prefix.length + Buffer.byteLength(key));
  whole.set(prefix);
  if (typeof key === "string") whole.write(key, prefix.length);
  else whole.set(key, prefix.length);
  return whole;
}

/** Level replaces lone surrogates, whereas the client would refuse them. */
function wellFormed(value: Encoded): Encoded {
  return typeof value === "string" ? value.toWellFormed() : value;
}

function inFormat(bytes: Uint8Array, format: string | undefined): Encoded {
  return format === "utf8" ? Buffer.from(bytes).toString() : bytes;
}

/** What an iterator reads; the keys of `range` have the prefix. */
interface Scanned {
  readonly prefix: Uint8Array;
  readonly range: KeyRange;
  readonly pendingSnapshot: Promise<Snapshot>;
}

function scanOptions({ limit, reverse }: RangeOptions, keyOnly: boolean): ScanOptions {
  return { reverse, keyOnly, limit: limit < 0 ? Infinity : limit };
}

class LevelIterator<D> extends AbstractIterator<D, Encoded, Encoded> {
  /** The part of the range that remains after the last seek; undefined if the seek was out of range. */
  private rest: KeyRange | undefined;
  private pairs: Scan | undefined;

  constructor(
    db: D,
    private readonly options: RangeOptions,
    private readonly scanned: Scanned,
  ) {
    super(db, options as never);
    this.rest = scanned.range;
  }

  async _next(): Promise<[Encoded, Encoded] | undefined> {
    if (this.rest === undefined) return undefined;
    const how = scanOptions(this.options, this.options.values === false);
    this.pairs ??= (await this.scanned.pendingSnapshot).scan(this.rest, how);
    const { done, value: pair } = await this.pairs.next();
    if (done) return undefined;
    const { keyEncoding, valueEncoding } = this.options;
    return [inFormat(pair.key.slice(this.scanned.prefix.length), keyEncoding), inFormat(pair.value, valueEncoding)];
  }

  _seek(target: Encoded): void {
    const { end, start } = this.scanned.range;
    const key = prefixed(this.scanned.prefix, target);
    const rest = this.options.reverse ? { start, end: nextKey(key) } : { start: key, end };
    this.rest = keyInRange(key, start, end) ? rest : undefined;
    void this.pairs?.return();
    this.pairs = undefined;
  }

  async _close(): Promise<void> {
    await this.pairs?.return();
    if (!this.options.snapshot) await closeSnapshot(this.scanned.pendingSnapshot);
  }
}

/** Returns the directory that a source names, if it names one. */
function directoryOf(source: Source): string | undefined {
  if (isClient(source) || source === IN_MEMORY) return undefined;
  try {
    const place = placeOf(source);
    return "path" in place ? place.path : undefined;
  } catch (error) {
    rethrowAssertion(error);
    // open() reports the invalid target later.
    return undefined;
  }
}

/**
 * Enforces classic-level's `createIfMissing` and `errorIfExists`, without changing `directory`. Throws InvalidArgument.
 */
function checkExistence(directory: string, options: AbstractOpenOptions): void {
  const { createIfMissing, errorIfExists } = options;
  if (createIfMissing && !errorIfExists) return;
  const exists = holdsData(directory);
  if (exists && errorIfExists) {
    throw invalidArgument(`errorIfExists: a database exists at ${directory}; choose another path, or omit the option`);
  }
  if (!exists && !createIfMissing) {
    throw invalidArgument(
      `createIfMissing: the database at ${directory} does not exist; check the path, or omit the option`,
    );
  }
}

const LEVEL_CODES: ReadonlyMap<string, string> = new Map([
  ["RUTILE:Engine:Locked", "LEVEL_LOCKED"],
  ["RUTILE:Engine:Corruption", "LEVEL_CORRUPTION"],
  ["RUTILE:Engine:Io", "LEVEL_IO_ERROR"],
]);

/** Opens the client. If Level has an error code for the failure, throws that code with Rutile's error as the cause. */
async function openForLevel(source: AdapterClient): Promise<Client> {
  try {
    return await source.get();
  } catch (cause) {
    const code = cause instanceof TikvError ? LEVEL_CODES.get(cause.code) : undefined;
    if (code === undefined) throw cause;
    throw Object.assign(new Error(errorMessage(cause), { cause }), { code });
  }
}
