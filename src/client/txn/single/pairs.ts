/** The single calls of open(). Each read uses one snapshot, and each write is one transaction (writer.ts). */

import { nextKey } from "../../../base/index.js";
import type { Addition } from "../../../format/codec/index.js";
import { userPart } from "../../coding.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import type { OptionRule } from "../../options/rules.js";
import { toWireTtl } from "../../options/ttl.js";
import type { PairAccess, Swap } from "../../pairs/access.js";
import type { WirePair } from "../../pairs/arguments.js";
import type { CasResult, RawChecksum } from "../../pairs/types.js";
import { nameOfDefinition, sectionOf } from "../../records/collection_keys.js";
import type { Backoffer } from "../../region/backoff.js";
import type { Keyed } from "../../region/chunks.js";
import { type IsHidden, withoutHidden } from "../../region/hidden_keys.js";
import { type ScanPages, type ScanPlan, scanPages } from "../../region/scan.js";
import { traced } from "../../spans.js";
import type { IncrementOptions, OperationOptions, PutOptions, ScanOptions } from "../../types.js";
import type { TxnClientContext } from "../context.js";
import { readDirect } from "../direct/calls.js";
import { heldReader, pagedSnapshot } from "../direct/first_page.js";
import { hasDirectCalls } from "../direct/routes.js";
import { ttlDirect } from "../direct/updates.js";
import type { Entry } from "../expiry.js";
import { hiddenIn, locksIn } from "../internal_keys.js";
import type { LockResolver } from "../lock/resolver.js";
import type { KeySpan } from "../order/latches.js";
import { checkPlainWrite, openedCollections } from "../plain_writes.js";
import { OutsideWrites } from "../retry/outside_writes.js";
import { checkKeyCount } from "../size_limits.js";
import { byMapKey, entryIn, type SnapshotReader } from "../snapshot_reader.js";
import { sumRange } from "../sums/range_sum.js";
import { TxnCounters } from "./counters.js";
import { GetGroups, mayShare } from "./get_groups.js";
import { pageDeletion } from "./range_page.js";
import { type DirectOnly, type LatchedCall, type SingleWrite, SingleWriter } from "./writer.js";
import { BatchWrite, ExpireWrite, SwapWrite } from "./writes.js";

/** Keys of a range that one request asks for, and that one transaction deletes. */
const KEYS_AT_ONCE = 1024;
/** The pages of a long scan on a directory grow to this size, because each has a fixed cost in the store. */
const PAGE_PAIRS_MAX = 4096;

/** By the name of their spans: the single writes, as a message names them. */
const WRITES = {
  Put: "put()",
  Delete: "delete()",
  Batch: "a batch",
  CompareAndSwap: "compareAndSwap()",
  Expire: "expire()",
};

export class TxnPairs implements PairAccess {
  readonly mode: KeyMode;
  /** A snapshot that is taken for the call satisfies every kind of isolation. */
  readonly readRule: OptionRule = () => undefined;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #writer: SingleWriter;
  readonly #counters: TxnCounters;
  readonly #gets: GetGroups;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.mode = context.parts.mode;
    this.#context = context;
    this.#resolver = resolver;
    this.#writer = new SingleWriter(context, resolver);
    this.#counters = new TxnCounters(context, resolver, this.#writer);
    this.#gets = new GetGroups(context, (op, read) => context.window.run(op, () => this.#atSnapshot(op, read)));
  }

  /**
   * Even one key is read at a real timestamp. A read at the largest timestamp does not raise max_ts, so a commit that
   * it has missed could still get a timestamp below that of an earlier snapshot.
   */
  get(key: Uint8Array, options: OperationOptions): Promise<Uint8Array | undefined> {
    return this.#traced("Get", () => (mayShare(options) && this.#gets.get(key)) || this.#getAlone(key, options));
  }

  batchGet(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>> {
    return this.#traced("BatchGet", () => this.#getAll(keys, options));
  }

  put(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<void> {
    checkPlainWrite(this.mode, key, value);
    return this.#write("Put", new BatchWrite([{ key, value, ttl: options.ttlSeconds }], []), options);
  }

  delete(key: Uint8Array, options: OperationOptions): Promise<void> {
    checkPlainWrite(this.mode, key);
    return this.#write("Delete", new BatchWrite([], [key]), options);
  }

  checkCount(count: number): void {
    checkKeyCount(count, this.#context.options);
  }

  async write(puts: readonly WirePair[], deletes: readonly Keyed[], options: PutOptions): Promise<void> {
    if (puts.length + deletes.length === 0) return this.#context.newOp(options).check();
    this.checkCount(puts.length + deletes.length);
    const deleted = deletes.map(({ key }) => key);
    for (const { key, value } of puts) checkPlainWrite(this.mode, key, value);
    for (const key of deleted) checkPlainWrite(this.mode, key);
    await this.#write("Batch", new BatchWrite(puts, deleted, options.ttlSeconds), options);
  }

  increment(key: Uint8Array, addition: Addition, options: IncrementOptions): Promise<bigint> {
    checkPlainWrite(this.mode, key);
    const adding = this.#traced("Increment", () => this.#counters.add(key, addition, options));
    return OutsideWrites.note(this.#context, adding, { call: "increment()", keys: () => [key] });
  }

  swap(swap: Swap, options: PutOptions): Promise<CasResult> {
    checkPlainWrite(this.mode, swap.key, swap.value);
    return this.#write("CompareAndSwap", new SwapWrite(swap, toWireTtl(options.ttlSeconds)), options);
  }

  ttl(key: Uint8Array, options: OperationOptions): Promise<number | undefined> {
    return this.#traced("Get", () =>
      this.#inWindow(options, async (op) => {
        const direct = await ttlDirect(this.#context, key, op);
        if (direct !== undefined) return direct.seconds;
        return this.#atSnapshot(op, async (reader) => {
          const entry = await reader.getEntry(key, op);
          return entry && reader.secondsLeft(entry.expiry, op);
        });
      }),
    );
  }

  expire(key: Uint8Array, seconds: number, options: OperationOptions): Promise<boolean> {
    checkPlainWrite(this.mode, key);
    return this.#write("Expire", new ExpireWrite(key, seconds), options);
  }

  scan(plan: ScanPlan, options: OperationOptions, reverse: boolean): ScanPages {
    const { spans } = this.#context.parts;
    const { direct } = this.#context.parts.rpc;
    const isDirectory = hasDirectCalls(this.#context) && direct?.reaches === undefined;
    const grows = isDirectory && (options as ScanOptions).pageSize === undefined;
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
    return this.#traced("DeleteRange", () =>
      this.inTurn(range, options, (call) => this.#deleteAll(range, limit, call, hiddenIn(range, this.mode, options))),
    );
  }

  /** Runs `work` as a single write of `span`: after the earlier ones, before the later ones, and before close(). */
  async inTurn<T>(span: KeySpan, options: OperationOptions, work: (call: LatchedCall) => Promise<T>): Promise<T> {
    const call = this.#writer.latch(span, options);
    try {
      if (call.ready) await call.ready;
      return await work(call);
    } finally {
      call.release();
    }
  }

  /** Reads `common` and then `keys` at one timestamp. Concurrent calls for one key each share the read of `common`. */
  getEntries(
    common: Uint8Array,
    keys: readonly Uint8Array[],
    options: OperationOptions,
  ): Promise<(Entry | undefined)[]> {
    const [key] = keys;
    const shared = key && keys.length === 1 && mayShare(options) && this.#gets.getWith(common, key);
    if (shared) return shared;
    const all = [common, ...keys];
    return this.#inWindow(options, async (op) => {
      const direct = await readDirect(this.#context, all, op);
      return direct ? all.map((_, i) => entryIn(direct, i)) : this.#atSnapshot(op, (it) => it.getEntries(all, op));
    });
  }

  /** Returns whether a direct call has committed; if not, it has had no effect. `name` names the program's call. */
  tryWrite(name: string, write: DirectOnly<true>, held: LatchedCall): Promise<true | undefined> {
    const call = { call: name, keys: () => write.keys, hasWritten: Boolean };
    return OutsideWrites.note(this.#context, this.#writer.tryWrite(write, held), call);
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

  /** Returns some calls without their spans, for callers that have a span of their own. */
  untraced(): Pick<TxnPairs, "get" | "batchGet" | "count" | "scan" | "inTurn" | "getEntries" | "tryWrite"> {
    return {
      get: (key, options) => this.#getAlone(key, options),
      batchGet: (keys, options) => this.#getAll(keys, options),
      count: async (range, limit, options) => Number((await this.#sum("count", range, limit, options)).totalKvs),
      scan: (plan, options, reverse) =>
        this.#scan(plan, reverse, () => this.#context.newOp(options), hiddenIn(plan.range, this.mode, options)),
      inTurn: (span, options, work) => this.inTurn(span, options, work),
      getEntries: (common, keys, options) => this.getEntries(common, keys, options),
      tryWrite: (name, write, held) => this.tryWrite(name, write, held),
    };
  }

  /** Whether no write is in flight or waiting. */
  get isIdle(): boolean {
    return this.#writer.isIdle;
  }

  /** See SingleWriter.close(). */
  close(): Promise<void> {
    return this.#writer.close();
  }

  #traced<T>(operation: string, run: () => Promise<T>): Promise<T> {
    return traced(this.#context.parts.spans, operation, run);
  }

  async #inWindow<T>(options: OperationOptions, read: (op: Backoffer) => Promise<T>): Promise<T> {
    const op = this.#context.newOp(options);
    return await this.#context.window.run(op, () => read(op));
  }

  async #atSnapshot<T>(op: Backoffer, read: (reader: SnapshotReader) => Promise<T>): Promise<T> {
    const { reader, release } = heldReader(await this.#context.timestamp(op), this.#context, this.#resolver);
    return read(reader).finally(release);
  }

  #getAlone(key: Uint8Array, options: OperationOptions): Promise<Uint8Array | undefined> {
    return this.#inWindow(options, async (op) => {
      const request = readDirect(this.#context, [key], op);
      const direct = request && (await request);
      return direct ? direct.values[0] : this.#atSnapshot(op, (reader) => reader.get(key, op));
    });
  }

  #getAll(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>> {
    return this.#inWindow(options, async (op) => {
      const request = readDirect(this.#context, keys, op);
      const direct = request && (await request);
      return direct ? byMapKey(keys, direct.values) : this.#atSnapshot(op, (reader) => reader.batchGet(keys, op));
    });
  }

  async *#scan(plan: ScanPlan, reverse: boolean, newOp: () => Backoffer, isHidden: IsHidden | undefined): ScanPages {
    const { release, snapshot } = pagedSnapshot(this.#context, this.#resolver);
    try {
      const op = newOp();
      if (!hasDirectCalls(this.#context)) await snapshot.ready(op);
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
    const { release, snapshot } = pagedSnapshot(this.#context, this.#resolver);
    const isHidden = hiddenIn(range, this.mode, options);
    return this.#context.window.run(op, () => sumRange(snapshot, kind, range, limit, op, isHidden).finally(release));
  }

  async #deleteAll(range: WireRange, limit: number, call: LatchedCall, isHidden: IsHidden | undefined): Promise<void> {
    const { mode } = this;
    let left = limit;
    const deletePart = async (part: WireRange, isWanted: (key: Uint8Array) => boolean): Promise<void> => {
      for (let { start } = part; left > 0;) {
        const most = Math.min(left, KEYS_AT_ONCE);
        const plan = { range: { start, end: part.end }, limit: most, keyOnly: true, pageSize: KEYS_AT_ONCE };
        const found: Uint8Array[] = [];
        for await (const page of this.#scan(plan, false, () => call.op.fork(), isHidden)) {
          for (const { key } of page) found.push(key);
        }
        const keys = found.filter(isWanted);
        const { names, write } = pageDeletion(mode, range, limit, keys);
        left -= keys.length;
        if (keys.length > 0) {
          const deleting = this.#writer.write(write, call.options, call);
          await OutsideWrites.note(this.#context, deleting, { call: "deleteRange()", keys: () => keys });
        }
        const last = found[most - 1];
        const end = last === undefined ? part.end : nextKey(last);
        for (const name of names) openedCollections(mode).delete(name);
        // Until its definition was deleted, the writers of a collection could add keys that this page has missed.
        const first = names.size > 0 && keys.find((key) => nameOfDefinition(userPart(key, mode)) !== undefined);
        if (first) await deletePart({ start: first, end }, (key) => sectionOf(userPart(key, mode)) !== undefined);
        if (last === undefined) return;
        start = end;
      }
    };
    // Even a client that sees the keys of locks leaves them to their holders.
    const isLock = locksIn(range, mode);
    await deletePart(range, (key) => !isLock(key));
  }

  #write<T>(operation: keyof typeof WRITES, write: SingleWrite<T>, options: OperationOptions): Promise<T> {
    for (const key of write.keys) this.#counters.endRound(key);
    const writing = this.#traced(operation, () => this.#writer.write(write, options));
    const { hasWritten, keys } = write;
    return OutsideWrites.note(this.#context, writing, { call: WRITES[operation], keys: () => keys, hasWritten });
  }
}
