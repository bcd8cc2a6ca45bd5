/**
 * A snapshot of a binding that does not touch the disk while an attempt runs. At other times it
 * passes all reads on. Hot path.
 */
import { assert, EMPTY_BYTES, latin1, nextKey } from "../../base/index.js";
import {
  ARENA_NOT_FOUND,
  ARENA_ROW_BYTES,
  ARENA_UNKNOWN,
  arenaGetByLookup,
  arenaGetByPlace,
  arenaKey,
  arenaRest,
  arenaView,
  UNKNOWN,
} from "../arena_get.js";
import { CF_PREFIX, cfKey, cfOfPrefix } from "../cf.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Iter,
  IterOptions,
  LentSnapshot,
  PointReads,
  Snapshot,
} from "../types.js";
import { type ColdReads, type FetchBound, Miss } from "./attempt.js";
import { BoundedFetches, unmeasuredOf } from "./bounded.js";
import { type FetchedSpan, finderOf } from "./fetched.js";
import type { DiskSnapshot, Fetcher, Order } from "./fetcher.js";
import { ColdIter, type SpanSource, type Wanted } from "./iter.js";
import { Misses } from "./misses.js";

/** A seek for one entry also reads the next, because taking an entry moves past it. */
const AHEAD_DEFAULT = 2;

/** From so many neighbours on, a seek and some steps cost less than a get for each. */
const NEIGHBOURS_MIN = 6;
/** A span may pass some old values between its keys. */
const SPAN_ITEMS_PER_KEY = 2;
/** More old values cost a further fetch. Other scans will meet them too, so this many use gets. */
const HINTS_IGNORED = 16;

/** The first keys of a table show whether the binding has the others in memory. */
const SAMPLE_KEYS = 3;

/** A value of this size is a good part of its job's answer, and a copy would cost more than its fetch. */
const SHARED_BYTES_MIN = 64 * 1024;

/** Copies a small value, so that it does not keep the answer of a whole job in memory. */
function detached(value: Uint8Array | undefined): Uint8Array | undefined {
  return value !== undefined && value.length < SHARED_BYTES_MIN ? value.slice() : value;
}

/** Returns the answer with which a read most likely goes on: a version has its value, and a key has no lock. */
function madeUp(key: Uint8Array): Uint8Array | undefined {
  return key[0] === CF_PREFIX.default ? EMPTY_BYTES : undefined;
}

export class ColdSnapshot<S extends DiskSnapshot> implements Snapshot, ColdReads, SpanSource {
  missCount = 0;
  isRerun = false;
  private isAttempting = false;
  /** The number of native writes that had ended when it was taken. */
  private readonly state: number;
  private _misses: Misses | undefined;
  private order: Order<S> | undefined;
  private attempts = 0;
  private ahead = AHEAD_DEFAULT;
  private bound: FetchBound | undefined;
  private bounded: BoundedFetches<S> | undefined;
  private iterators = 0;
  private closed = false;

  constructor(
    private readonly fetcher: Fetcher<S>,
    private readonly source: S,
  ) {
    this.state = fetcher.writes.ended;
  }

  get cold(): ColdReads {
    return this;
  }

  get isInVain(): boolean {
    return this.missCount > 0;
  }

  attempt<T>(read: () => T, ahead = AHEAD_DEFAULT): T | Miss {
    assert(!this.isAttempting, "a snapshot runs one attempt at a time");
    this.isAttempting = true;
    this.attempts++;
    this.ahead = ahead;
    try {
      const result = read();
      if (!this.isInVain) {
        this._misses?.onComplete(this.attempts);
        return result;
      }
    } catch (error) {
      // Assertions: one that made-up answers did not cause fails again in the last run.
      // Answers that were made up can look like damage. A real error comes again in the last run.
      if (!this.isInVain) throw error;
    } finally {
      this.isAttempting = false;
      this.isRerun = this.isInVain;
      this.missCount = 0;
    }
    return new Miss(() => this.fetch());
  }

  keepFetched(): void {
    this.misses.fetched.keepAll();
  }

  boundFetches(bound: FetchBound): void {
    this.bound = bound;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    if (!this.isAttempting) return this.source.get(cf, key);
    const inSpan = this.bound !== undefined && cf === "default" ? this.inSpan(cfKey(cf, key)) : undefined;
    if (inSpan !== undefined) return detached(inSpan);
    const peek = this.firstPeek();
    if (peek === undefined) return detached(this.lookUp(cfKey(cf, key)));
    const value = peek.get(cf, key);
    return value === UNKNOWN ? this.miss(cfKey(cf, key)) : value;
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    if (!this.isAttempting) return this.source.multiGet(cf, keys);
    const peek = this.firstPeek();
    if (peek === undefined) return keys.map((key) => this.get(cf, key));
    return peek
      .multiGet(cf, keys)
      .map((value, i) => (value === UNKNOWN ? this.miss(cfKey(cf, keys[i] as Uint8Array)) : value));
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    if (!this.isAttempting) return this.source.multiGetArena(request);
    const result = request.areNeighbours === true ? this.getNeighbours(request) : undefined;
    if (result !== undefined) return result;
    const peek = this.firstPeek();
    if (peek === undefined) return arenaGetByLookup(request, (key) => this.lookUp(key));
    if (request.count < 2 * SAMPLE_KEYS || !this.fetcher.isMissing) return this.peekTable(peek, request);
    // A peek that fails costs half as much as the fetch. If the first ones fail, the read waits anyway.
    const sample = this.peekTable(peek, { ...request, count: SAMPLE_KEYS });
    if (sample.done < SAMPLE_KEYS) return sample;
    const rest = arenaRest(request, sample);
    const { done, outUsedEnd } = this.fetcher.isMissing
      ? arenaGetByLookup(rest, (key) => this.miss(key))
      : this.peekTable(peek, rest);
    return { done: SAMPLE_KEYS + done, outUsedEnd };
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    if (!this.isAttempting) return this.source.iterate(cf, options);
    assert(!this.closed, "the snapshot is open");
    this.iterators++;
    return new ColdIter(this, cf, options);
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    return !this.isAttempting && this.source.provenEmpty(cf, start, end);
  }

  showsRunningWrite(): boolean | undefined {
    return this.source.showsRunningWrite?.(this.isAttempting ? (key) => this.lookUp(key) : undefined);
  }

  lend(): LentSnapshot | undefined {
    return this.source.lend?.();
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    if (this.order === undefined) this.source.close();
    else this.fetcher.release(this.order);
    this.closed = true;
  }

  span(wanted: Wanted): FetchedSpan | undefined {
    const span = this.misses.fetched.spanAt(wanted.key, wanted.reverse, wanted.visibleAt);
    if (span !== undefined) {
      this.use(span);
      return span;
    }
    assert(this.isAttempting, "an iterator that an attempt has opened moves only in attempts");
    this.misses.addEntries(wanted, this.ahead);
    this.missCount++;
    return undefined;
  }

  use(span: FetchedSpan): void {
    span.usedBy = this.attempts;
  }

  onIteratorClosed(): void {
    this.iterators--;
  }

  private get misses(): Misses {
    this._misses ??= new Misses();
    return this._misses;
  }

  /** Returns the binding's reads from memory, unless values that were fetched have to come first. */
  private firstPeek(): S["peek"] {
    assert(!this.closed, "the snapshot is open");
    return (this._misses?.fetched.named.size ?? 0) === 0 ? this.source.peek : undefined;
  }

  private peekTable(peek: PointReads, request: ArenaGet): ArenaGetResult {
    const result = peek.multiGetArena(request);
    const view = arenaView(request.memory);
    const missesBefore = this.missCount;
    for (let item = 0; item < result.done; item++) {
      const lengthAt = request.valueTable + item * ARENA_ROW_BYTES + 4;
      if (view.getUint32(lengthAt, true) !== ARENA_UNKNOWN) continue;
      const value = this.miss(arenaKey(request, item));
      view.setUint32(lengthAt, value === undefined ? ARENA_NOT_FOUND : 0, true);
    }
    this.fetcher.isMissing = this.missCount - missesBefore > result.done / 2;
    return result;
  }

  /** Fetches the keys as one span, and by themselves those that it lacks. Undefined: gets are better. */
  private getNeighbours(request: ArenaGet): ArenaGetResult | undefined {
    const { count, memory, out, outEnd } = request;
    const first = arenaKey(request, 0);
    const span = this._misses?.fetched.spanAt(first, false);
    if (span?.need.kind === "forward") {
      this.use(span);
      const find = finderOf(span.found, memory, span.search(first));
      return arenaGetByPlace(request, (at, end) => find(at, end) ?? this.lookUpStray(memory.subarray(at, end), span));
    }
    if (count <= Math.min(this.fetcher.port.getsMax ?? 0, unmeasuredOf(this.bound)))
      return this.getListed(request, first);
    if (count < NEIGHBOURS_MIN || span !== undefined) return undefined;
    if (this._misses?.fetched.named.has(latin1(first)) === true) return undefined;
    if (this.fetcher.hintsToIgnore > 0) {
      this.fetcher.hintsToIgnore--;
      return undefined;
    }
    if (this.peekAt(first) !== UNKNOWN) return undefined;
    this.span({
      key: first.slice(),
      reverse: false,
      bound: nextKey(arenaKey(request, count - 1)),
      skipMax: 0,
      ahead: { items: SPAN_ITEMS_PER_KEY * count, bytes: outEnd - out + count * first.length },
      after: undefined,
    });
    return arenaGetByPlace(request, () => madeUp(first));
  }

  /** The last value of a span is the one that did not fit into a block, and a bounded read then gets it by itself. */
  private inSpan(key: Uint8Array): Uint8Array | undefined {
    const span = this._misses?.fetched.spanAt(key, false);
    if (span?.need.kind !== "forward") return undefined;
    this.use(span);
    return finderOf(span.found, key, span.search(key))(0, key.length);
  }

  /** Fetches the keys as one need, and by themselves those that its answer lacks. Undefined: it has failed. */
  private getListed(request: ArenaGet, first: Uint8Array): ArenaGetResult | undefined {
    const { count, memory } = request;
    const name = `=${latin1(first)}`;
    const found = this.misses.fetched.named.get(name);
    if (found instanceof Error) return undefined;
    if (found !== undefined) {
      const find = finderOf(found, memory);
      return arenaGetByPlace(request, (at, end) => find(at, end) ?? this.lookUp(memory.subarray(at, end)));
    }
    const keys: Uint8Array[] = [];
    const result = arenaGetByPlace(request, (at, end) => {
      keys.push(memory.slice(at, end));
      return madeUp(first);
    });
    this.misses.addKeys(name, keys);
    this.missCount += count;
    return result;
  }

  /** A whole span says nothing against the hint: the run that asked for it had seen only a part of the table's keys. */
  private lookUpStray(key: Uint8Array, span: FetchedSpan): Uint8Array | undefined {
    if (!span.found.isWhole) this.fetcher.hintsToIgnore = HINTS_IGNORED;
    return this.lookUp(key);
  }

  private peekAt(key: Uint8Array): Uint8Array | undefined {
    const { peek } = this.source;
    return peek === undefined ? UNKNOWN : peek.get(cfOfPrefix(key[0]) as CfName, key.subarray(1));
  }

  /** Returns a view of the value of a key with its CF prefix byte. */
  private lookUp(key: Uint8Array): Uint8Array | undefined {
    const name = latin1(key);
    const found = this.misses.fetched.named.get(name);
    if (found instanceof Error) throw found;
    if (found !== undefined) {
      const { bytes, places } = found;
      return places.length === 0 ? undefined : bytes.subarray(places[2], places[3]);
    }
    const value = this.peekAt(key);
    return value === UNKNOWN ? this.miss(key, name) : value;
  }

  private miss(key: Uint8Array, name = latin1(key)): Uint8Array | undefined {
    this.misses.addPoint(name, key);
    this.missCount++;
    return madeUp(key);
  }

  private fetch(): Promise<void> {
    assert(!this.closed, "the snapshot is open");
    this.order ??= this.fetcher.orderFor(this.source, this.state, this.misses.fetched);
    const needs = this.misses.take();
    const { bound, fetcher, order } = this;
    if (bound === undefined) return fetcher.fetch(order, needs);
    this.bounded ??= new BoundedFetches(fetcher, order);
    return this.bounded.fetch(bound, needs);
  }
}
