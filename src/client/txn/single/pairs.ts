/**
 * The calls of a client on transactional pairs, as open() makes them: each read is one snapshot, and each
 * write is one transaction (writer.ts).
 */

import { nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import type { OptionRule } from "../../options/rules.js";
import { toWireTtl } from "../../options/ttl.js";
import type { PairAccess, Swap } from "../../pairs/access.js";
import type { WirePair } from "../../pairs/arguments.js";
import type { CasResult, RawChecksum } from "../../pairs/types.js";
import type { Backoffer } from "../../region/backoff.js";
import type { Keyed } from "../../region/chunks.js";
import { type ScanPages, type ScanPlan, scanPages } from "../../region/scan.js";
import { traced } from "../../spans.js";
import type { IncrementOptions, OperationOptions, PutOptions, ScanOptions } from "../../types.js";
import type { TxnClientContext } from "../context.js";
import { readDirect } from "../direct/calls.js";
import { FirstPage } from "../direct/first_page.js";
import { mutationsOf } from "../direct/prewrite_bytes.js";
import { hasDirectCalls } from "../direct/routes.js";
import { expiryAfter } from "../expiry.js";
import { hiddenIn, type IsHidden, locksIn, withoutHidden } from "../internal_keys.js";
import type { LockResolver } from "../lock/resolver.js";
import { byMapKey, SnapshotReader } from "../snapshot_reader.js";
import { sumRange } from "../sums/range_sum.js";
import { TxnCounters } from "./counters.js";
import { GetGroups } from "./get_groups.js";
import { OneTrip } from "./one_trip.js";
import { type Commit, type Shortcut, SingleWriter, type WriteWork } from "./writer.js";

/** Keys of a range that one request asks for, and that one transaction deletes. */
const KEYS_AT_ONCE = 1024;
/** The pages of a long scan on a directory grow to this size, because each has a fixed cost in the store. */
const PAGE_PAIRS_MAX = 4096;
const WRITTEN = { result: undefined, isChanged: true };

export class TxnPairs implements PairAccess {
  readonly mode: KeyMode;
  /** A snapshot that is taken for the call satisfies every kind of isolation. */
  readonly readRule: OptionRule = () => undefined;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #writer: SingleWriter;
  readonly #counters: TxnCounters;
  readonly #oneTrip: OneTrip | undefined;
  readonly #gets: GetGroups | undefined;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.mode = context.parts.mode;
    this.#context = context;
    this.#resolver = resolver;
    this.#writer = new SingleWriter(context, resolver);
    this.#oneTrip = hasDirectCalls(context) ? new OneTrip(context, resolver) : undefined;
    this.#counters = new TxnCounters(context, this.#writer, this.#oneTrip);
    this.#gets =
      this.#oneTrip &&
      new GetGroups(context, (key, op) =>
        context.window.run(op, () => this.#atSnapshot(op, (reader) => reader.get(key, op))),
      );
  }

  /**
   * One key needs a timestamp too. A read at the largest one leaves no trace in the store, so a commit that
   * it has missed could still get a timestamp below that of an earlier snapshot.
   */
  get(key: Uint8Array, options: OperationOptions): Promise<Uint8Array | undefined> {
    const gets = this.#gets;
    if (gets === undefined) return this.#read("Get", options, (reader, op) => reader.get(key, op));
    // A group relies on its first get being the first to end.
    const isPlain = !options.signal && options.timeoutMs === undefined;
    return this.#traced(
      "Get",
      () => (isPlain && gets.get(key)) || this.#getAll([key], options).then((found) => found.get(mapKey(key))),
    );
  }

  batchGet(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>> {
    return this.#traced("BatchGet", () => this.#getAll(keys, options));
  }

  put(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<void> {
    return this.#writeAll("Put", [{ key, value, ttl: undefined }], [], options);
  }

  delete(key: Uint8Array, options: OperationOptions): Promise<void> {
    return this.#writeAll("Delete", [], [{ key }], options);
  }

  write(puts: readonly WirePair[], deletes: readonly Keyed[], options: PutOptions): Promise<void> {
    return this.#writeAll("Batch", puts, deletes, options);
  }

  increment(key: Uint8Array, by: number, options: IncrementOptions): Promise<number> {
    return this.#traced("Increment", () => this.#counters.add(key, by, options));
  }

  swap(swap: Swap, options: PutOptions): Promise<CasResult> {
    const { key, matches, value } = swap;
    const ttl = toWireTtl(options.ttlSeconds);
    const expiry = expiryAfter(ttl);
    const work: WriteWork<CasResult> = async (txn) => {
      const previous = (await txn.entryForUpdate(key))?.value;
      const swapped = matches(previous);
      if (swapped) await (value ? txn.put(key, value, {}, expiry) : txn.delete(key, {}));
      return { result: { swapped, previous }, isChanged: swapped };
    };
    return this.#write(
      "CompareAndSwap",
      [key],
      options,
      work,
      (op) => this.#oneTrip?.swap(swap, ttl, op),
      value?.length,
    );
  }

  ttl(key: Uint8Array, options: OperationOptions): Promise<number | undefined> {
    const read = async (reader: SnapshotReader, op: Backoffer) => {
      const entry = await reader.getEntry(key, op);
      return entry && reader.secondsLeft(entry.expiry, op);
    };
    return this.#read("Get", options, read, (op) => this.#oneTrip?.ttl(key, op));
  }

  expire(key: Uint8Array, seconds: number, options: OperationOptions): Promise<boolean> {
    const work: WriteWork<boolean> = async (txn) => {
      const exists = await txn.expire(key, expiryAfter(seconds), {});
      return { result: exists, isChanged: exists };
    };
    return this.#write("Expire", [key], options, work, (op) => this.#oneTrip?.expire(key, seconds, op));
  }

  scan(plan: ScanPlan, options: OperationOptions, reverse: boolean): ScanPages {
    const { spans } = this.#context.parts;
    const { direct } = this.#context.parts.rpc;
    const isNear = this.#oneTrip !== undefined && direct?.reaches === undefined;
    const grows = isNear && (options as ScanOptions).pageSize === undefined;
    const paged = grows ? { pageSizeMax: PAGE_PAIRS_MAX, ...plan } : plan;
    const pages = this.#scan(
      paged,
      reverse,
      () => this.#context.newOp(options),
      hiddenIn(plan.range, this.mode, options),
    );
    return spans === undefined ? pages : spans.over("Scan", pages);
  }

  /** Deletes the keys that it finds, in one transaction for each KEYS_AT_ONCE of them. */
  deleteRange(range: WireRange, limit: number, options: OperationOptions): Promise<void> {
    this.#counters.endRounds();
    const deleteAll = async (commit: Commit, op: Backoffer): Promise<void> => {
      let { start } = range;
      // Even a client that sees the keys of locks leaves them to their holders.
      const [isSpared, isHidden] = [locksIn(range, this.mode), hiddenIn(range, this.mode, options)];
      for (let left = limit; left > 0; ) {
        const most = Math.min(left, KEYS_AT_ONCE);
        const found: Uint8Array[] = [];
        for await (const page of this.#first({ start, end: range.end }, most, op, isHidden)) {
          for (const { key } of page) found.push(key);
        }
        const keys = found.filter((key) => !isSpared(key));
        left -= keys.length;
        if (keys.length > 0) await commit(keys, writing([], keys), this.#writingDirect([], keys));
        const last = found[most - 1];
        if (last === undefined) return;
        start = nextKey(last);
      }
    };
    return this.#traced("DeleteRange", () => this.#writer.latched(range, options, deleteAll));
  }

  async count(range: WireRange, limit: number, options: OperationOptions): Promise<number> {
    return Number((await this.#traced("Count", () => this.#sum("count", range, limit, options))).totalKvs);
  }

  async checksum(range: WireRange, limit: number, options: OperationOptions): Promise<RawChecksum> {
    const { checksum, totalBytes, totalKvs } = await this.#traced("Checksum", () =>
      this.#sum("checksum", range, limit, options),
    );
    return { checksum, totalKvs, totalBytes };
  }

  /** Refuses new writes, and waits for those that have begun, at most closeTimeoutMs. */
  close(): Promise<void> {
    return this.#writer.close();
  }

  #traced<T>(operation: string, run: () => Promise<T>): Promise<T> {
    return traced(this.#context.parts.spans, operation, run);
  }

  /** Returns a reader at a new timestamp, which GC does not pass until `release`. */
  #snapshotAt(ts: bigint): { reader: SnapshotReader; release: () => void } {
    const reader = new SnapshotReader(ts, this.#context, this.#resolver);
    return { reader, release: this.#context.gcHold.add(reader, ts) };
  }

  #read<T>(
    operation: string,
    options: OperationOptions,
    read: (reader: SnapshotReader, op: Backoffer) => Promise<T>,
    shortcut?: Shortcut<T>,
  ): Promise<T> {
    return this.#traced(operation, async () => {
      const op = this.#context.newOp(options);
      const complete = () => this.#atSnapshot(op, (reader) => read(reader, op));
      return this.#context.window.run(
        op,
        () => shortcut?.(op)?.then((done) => (done ? done.result : complete())) ?? complete(),
      );
    });
  }

  async #atSnapshot<T>(op: Backoffer, read: (reader: SnapshotReader) => Promise<T>): Promise<T> {
    const { reader, release } = this.#snapshotAt(await this.#context.timestamp(op));
    return read(reader).finally(release);
  }

  async #getAll(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>> {
    const op = this.#context.newOp(options);
    const complete = () => this.#atSnapshot(op, (reader) => reader.batchGet(keys, op));
    return this.#context.window.run(
      op,
      () =>
        readDirect(this.#context, keys, op)?.then((answer) => (answer ? byMapKey(keys, answer.values) : complete())) ??
        complete(),
    );
  }

  /** Returns a snapshot that begins with its first page, and that GC does not pass until `release`. */
  #pagedSnapshot(): { snapshot: FirstPage; release: () => void } {
    let release = (): void => {};
    const snapshot = new FirstPage(this.#context, (ts) => {
      const held = this.#snapshotAt(ts);
      release = held.release;
      return held.reader;
    });
    return { snapshot, release: () => release() };
  }

  async *#scan(plan: ScanPlan, reverse: boolean, newOp: () => Backoffer, isHidden: IsHidden | undefined): ScanPages {
    const { release, snapshot } = this.#pagedSnapshot();
    try {
      const op = newOp();
      if (this.#oneTrip === undefined) await snapshot.ready(op);
      const deps = withoutHidden((keyOnly) => snapshot.scanDeps(keyOnly, reverse, newOp), plan.keyOnly, isHidden);
      yield* scanPages(plan, deps, reverse);
    } finally {
      release();
    }
  }

  async #sum(
    kind: "count" | "checksum",
    range: WireRange,
    limit: number,
    options: OperationOptions,
  ): Promise<RawChecksum> {
    const op = this.#context.newOp(options);
    const { release, snapshot } = this.#pagedSnapshot();
    const isHidden = hiddenIn(range, this.mode, options);
    return this.#context.window.run(op, () => sumRange(snapshot, kind, range, limit, op, isHidden).finally(release));
  }

  /** Yields the first `limit` keys of a range. All its pages share the time of `op`. */
  #first(range: WireRange, limit: number, op: Backoffer, isHidden: IsHidden | undefined): ScanPages {
    const plan = { range, limit, keyOnly: true, pageSize: KEYS_AT_ONCE };
    return this.#scan(plan, false, () => op.fork(), isHidden);
  }

  #write<T>(
    operation: string,
    keys: readonly Uint8Array[],
    options: OperationOptions,
    work: WriteWork<T>,
    shortcut?: Shortcut<T>,
    bytes = 0,
  ): Promise<T> {
    for (const key of keys) this.#counters.endRound(key);
    return this.#traced(operation, () => this.#writer.run(keys, options, work, shortcut, bytes));
  }

  async #writeAll(
    operation: string,
    puts: readonly WirePair[],
    deletes: readonly Keyed[],
    options: PutOptions,
  ): Promise<void> {
    const keys = [...puts, ...deletes].map(({ key }) => key);
    if (keys.length === 0) return this.#context.newOp(options).check();
    const deleted = keys.slice(puts.length);
    const work = writing(puts, deleted, options.ttlSeconds);
    const bytes = puts.reduce((sum, { value }) => sum + value.length, 0);
    return this.#write(operation, keys, options, work, this.#writingDirect(puts, deleted, options.ttlSeconds), bytes);
  }

  #writingDirect(...writes: Parameters<typeof writing>): Shortcut<void> {
    return (op) => this.#oneTrip?.write(mutationsOf(...writes), op);
  }
}

/** `ttlSeconds` is for the pairs that have none of their own. */
function writing(puts: readonly WirePair[], deletes: readonly Uint8Array[], ttlSeconds?: number): WriteWork<void> {
  return async (txn) => {
    for (const { key, ttl, value } of puts) {
      await txn.put(key, value, {}, expiryAfter(ttl ?? ttlSeconds));
    }
    for (const key of deletes) await txn.delete(key, {});
    return WRITTEN;
  };
}
