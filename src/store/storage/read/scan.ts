/**
 * Reads of ranges, in slices (storage/read_pool.ts): KvScan, ScanLock, MvccGetByStartTs. The steps
 * before the data are those of prepare.ts, in its order: max_ts is raised at once, the rest follows
 * when the read leaves the queue.
 * Source: tikv src/storage/mod.rs scan, scan_lock.
 */

import { assert, EMPTY_BYTES, ok } from "../../../base/index.js";
import { attempt, Miss } from "../../../engine/index.js";
import { keyFromRaw, keyToRaw, type Lock } from "../../../format/codec/index.js";
import {
  holdersOf,
  MvccReader,
  PointGetter,
  type ReadError,
  type ReadPair,
  type ReadPoint,
  Scanner,
  type ScannerOptions,
} from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { LockInfo, MvccInfo } from "../../txn/index.js";
import type { Shortcut } from "../dead/dead_spans.js";
import type { Failure } from "../errors.js";
import { LONG_PASS_BYTES, type ReadPool, type SlicedRead, type ThreadRead } from "../read_pool.js";
import type { DiskWait } from "../region/disk_waits.js";
import { placeFailure, rangesFailure, scanStartFailure, txnScanStartFailure } from "../region/key_check.js";
import { EMPTY_RANGE, type LentRegion, type RegionSnapshot } from "../region/kv_engine.js";
import type { ReadReply, Reply } from "../request.js";
import type { ScanRows } from "../scan_rows.js";
import { newExecDetails } from "../txn/details.js";
import { deadlineFailure, failed, type TxnFailure } from "../txn/errors.js";
import type { MemoryLockKeeper } from "../txn/lock_keeper.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type {
  ExecDetails,
  OpenRangeJob,
  RangeJob,
  RangesRequest,
  ScanLockRequest,
  TxnContext,
  TxnPair,
  TxnReply,
  TxnScanRequest,
} from "../txn/types.js";
import { FlushedRead } from "./flushed.js";
import { type LocalReader, LocalRows } from "./local_rows.js";
import {
  type ReadPlace,
  type ReadPreparer,
  type ReadPreparerDeps,
  readPointOf,
  refuseRange,
  refuseRead,
  unwrapSettled,
} from "./prepare.js";
import { atPresentIfNeeded, batchReply } from "./present.js";
import { aheadOf, RangePairs, RangeReadError } from "./ranges.js";
import { ReadRun } from "./run.js";

/**
 * The place of a read, whether it lies outside a peer's region, and why the request is refused at
 * once.
 */
interface RegionPlace {
  readonly place: ReadPlace;
  readonly outside: (peer: ReadDelegate) => Failure | undefined;
  readonly refused?: TxnFailure | undefined;
}

/** Returns the answer of a read that needs no data, or the function that opens it on a snapshot. */
type BeginRead<T> = (point: ReadPoint) => TxnReply<T> | ((snapshot: RegionSnapshot) => SlicedRead<TxnReply<T>>);

/** An opened read; if it needs no data, one whose answer is `settled`. */
type Opened<T> = Reply<SlicedRead<TxnReply<T>>>;

/** Returns a sliced read whose answer is already known. */
function settled<T>(reply: TxnReply<T>): Opened<T> {
  return ok({ bytes: 0, step: () => true, result: () => reply, close: () => undefined });
}

export class TxnScans {
  private readonly localRows: LocalRows;

  constructor(
    private readonly deps: ReadPreparerDeps,
    private readonly preparer: ReadPreparer,
    private readonly pool: ReadPool,
    private readonly memoryLocks: MemoryLockKeeper,
  ) {
    this.localRows = new LocalRows(deps);
  }

  scan(
    ctx: TxnContext,
    request: TxnScanRequest,
    details: ExecDetails,
    encoder?: ScanRows,
  ): Promise<TxnReply<readonly TxnPair[]>> {
    const { startKey, endKey, reverse, version } = request;
    const run = new ReadRun(this.deps, "scan", ctx, [startKey], details);
    const [lower, upper] = reverse ? [endKey, startKey] : [startKey, endKey];
    // For a backward scan an empty start is below all keys, as in TiKV.
    const range = reverse && startKey.length === 0 ? { lower: EMPTY_RANGE, upper: EMPTY_RANGE } : { lower, upper };
    const place = { start: range.lower, end: range.upper };
    const outside = (peer: ReadDelegate) => txnScanStartFailure(startKey, reverse, peer);
    const refused = refuseRange(this.deps, run.tag, ctx, lower, upper);
    return this.pooled<readonly TxnPair[]>(run, version, { place, outside, refused }, (point) => {
      const blocked = this.preparer.blocked(run, point, place);
      if (blocked !== undefined) return blocked;
      // A scan that begins again at the present time may have encoded rows already.
      encoder?.clear();
      const options = { lower: range.lower, upper: range.upper, ...request };
      return (snapshot) => new ScanRead(this.deps, run, snapshot, point, options, encoder, request.isPass === true);
    });
  }

  readRanges<T>(
    ctx: TxnContext,
    { ranges, version }: RangesRequest,
    details: ExecDetails,
    open: OpenRangeJob<T>,
  ): Promise<TxnReply<T>> {
    const encoded = ranges.map(({ start, end }) => ({
      start: keyFromRaw(start),
      end: keyFromRaw(end),
    }));
    const keys = ranges.slice(0, 1).map(({ start }) => start);
    const run = new ReadRun(this.deps, "coprocessor", ctx, keys, details);
    const place = { ranges: encoded };
    const outside = (peer: ReadDelegate) => rangesFailure(encoded, peer.region);
    const [first, last] = [encoded[0], encoded.at(-1)];
    const refused =
      first === undefined || last === undefined
        ? undefined
        : refuseRange(this.deps, run.tag, ctx, first.start, last.end);
    return this.pooled<T>(run, version, { place, outside, refused }, (point) => {
      const blocked = this.preparer.blocked(run, point, place);
      if (blocked !== undefined) return blocked;
      return (snapshot) => {
        const readLocal = this.localRows.readerFor(run, point);
        return new RangesReading(this.deps, run, snapshot, { point, ranges, open, readLocal });
      };
    });
  }

  /** Reads many keys, in slices. */
  batchGet(run: ReadRun, keys: readonly Uint8Array[], version: bigint): Promise<TxnReply<readonly TxnPair[]>> {
    const place = { keys };
    const outside = (peer: ReadDelegate) => placeFailure(this.deps.kv, keys, peer, run.ctx.span);
    const refused = refuseRead(this.deps, run.tag, run.ctx, keys);
    return this.pooled<readonly TxnPair[]>(run, version, { place, outside, refused }, (point) => {
      const blocked = this.preparer.blocked(run, point, place);
      if (blocked !== undefined) return blocked;
      return (snapshot) => new BatchGetRead(run, snapshot, point, keys);
    });
  }

  /**
   * Reads what the transaction `startTs` has flushed. Others cannot change that, so max_ts stays as it
   * is, and locks of others do not block.
   */
  bufferBatchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    startTs: bigint,
    details: ExecDetails,
  ): Promise<TxnReply<readonly TxnPair[]>> {
    const run = new ReadRun(this.deps, "buffer_batch_get", { ...ctx, staleRead: false }, keys, details);
    const outside = (peer: ReadDelegate) => placeFailure(this.deps.kv, keys, peer, run.ctx.span);
    const refused = refuseRead(this.deps, run.tag, ctx, keys);
    const unlocked = { place: { keys: [] }, outside, refused };
    return this.pooled<readonly TxnPair[]>(run, 0n, unlocked, () => (snapshot) => {
      return new FlushedRead(run, snapshot, keys, startTs);
    });
  }

  /**
   * Reads on the leader only. If a prewrite holds a matching lock in memory, that lock is the
   * answer. The API version is not checked: garbage collection scans region by region, and the
   * bounds of a region may be keys of other modes.
   */
  scanLock(ctx: TxnContext, request: ScanLockRequest, details: ExecDetails): Promise<TxnReply<readonly LockInfo[]>> {
    const { startKey, endKey, maxVersion } = request;
    const leader = { ...ctx, replicaRead: false, staleRead: false };
    const run = new ReadRun(this.deps, "scan_lock", leader, [startKey], details);
    const place = { start: startKey, end: endKey };
    const outside = (peer: ReadDelegate) => scanStartFailure(startKey, peer);
    return this.pooled<readonly LockInfo[]>(run, maxVersion, { place, outside }, () => {
      const blocking = this.memoryLock(startKey, endKey, maxVersion);
      if (blocking !== undefined) return failed({ kind: "keyIsLocked", lock: blocking });
      return (snapshot) => {
        // A copy: a lock that a write replaces later would be in neither the table nor the
        // snapshot.
        const { peer } = snapshot;
        const held = this.memoryLocks.copyOf({ peer, term: peer.term }, startKey, endKey);
        const view = new TxnSnapshot(snapshot, false, held);
        return new LockScanRead(run, snapshot, view, request);
      };
    });
  }

  /** Scans the whole region. */
  mvccByStartTs(
    ctx: TxnContext,
    startTs: bigint,
  ): Promise<TxnReply<{ readonly key: Uint8Array; readonly info: MvccInfo } | undefined>> {
    const details = newExecDetails();
    const current = { ...ctx, staleRead: false };
    const run = new ReadRun(this.deps, "start_ts_mvcc", current, [], details);
    type Found = { readonly key: Uint8Array; readonly info: MvccInfo } | undefined;
    const refused = refuseRead(this.deps, run.tag, ctx, []);
    const whole = { place: { keys: [] }, outside: () => undefined, refused };
    return this.pooled<Found>(run, 0n, whole, () => (snapshot) => {
      return new StartTsRead(run, snapshot, startTs);
    });
  }

  /** Runs a read in the pool; `begin` is called when it leaves the queue. */
  private async pooled<T>(run: ReadRun, ts: bigint, place: RegionPlace, begin: BeginRead<T>): Promise<TxnReply<T>> {
    if (place.refused !== undefined) return place.refused;
    const read = (at: bigint): Promise<TxnReply<T>> => this.pooledAt(run, at, place, begin);
    const reading = Promise.resolve(atPresentIfNeeded(this.deps, ts, read));
    return run.end(await (run.ctx.isOwnClient ? reading : this.deps.readers.during(ts, reading)));
  }

  private async pooledAt<T>(
    run: ReadRun,
    ts: bigint,
    { place, outside }: RegionPlace,
    begin: BeginRead<T>,
  ): Promise<TxnReply<T>> {
    const { ctx } = run;
    const raised = await this.preparer.raised<undefined>(ctx, ts, () => ok(undefined));
    if (!raised.ok) return raised;
    const reply = await this.pool.run<TxnReply<T>>((): ReadReply<SlicedRead<TxnReply<T>>> => {
      const begun = begin(readPointOf(ctx, ts));
      if (typeof begun !== "function") return settled(begun);
      return this.preparer.open<SlicedRead<TxnReply<T>>>(ctx, ts, place, {
        outside,
        onBlocked: (lock) => settled(failed({ kind: "keyIsLocked", lock })),
        use: (snapshot) => {
          run.onSnapshot(snapshot.peer);
          return ok(begun(snapshot));
        },
      });
    }, ctx.caller);
    return unwrapSettled(reply);
  }

  private memoryLock(start: Uint8Array, end: Uint8Array, maxTs: bigint): LockInfo | undefined {
    const found = this.deps.concurrencyManager.readRangeCheck<LockInfo>(start, end, (key, lock) =>
      lock.startTs <= maxTs ? { key: keyToRaw(key), lock } : undefined,
    );
    return found.ok ? undefined : found.error;
  }
}

/** KvBatchGet of many keys. */
class BatchGetRead implements SlicedRead<TxnReply<readonly TxnPair[]>> {
  private readonly getter: PointGetter;
  private readonly pairs: TxnPair[] = [];
  private next = 0;
  private isLate = false;

  constructor(
    private readonly run: ReadRun,
    private readonly snapshot: RegionSnapshot,
    point: ReadPoint,
    private readonly keys: readonly Uint8Array[],
  ) {
    const view = new TxnSnapshot(snapshot, run.ctx.fillCache);
    this.getter = new PointGetter(view, run.details.statistics, point);
  }

  get bytes(): number {
    return this.getter.statistics.processedSize;
  }

  step(maxItems: number): boolean | DiskWait {
    this.isLate = this.run.isLate;
    if (this.isLate || this.getter.refused !== undefined) return true;
    const keys = this.keys.slice(this.next, this.next + maxItems);
    const pairs = this.run.attempt(this.snapshot, () => this.getter.getMany(keys));
    if (pairs instanceof Miss) {
      this.getter.close();
      return this.run.wait(pairs);
    }
    this.next += keys.length;
    for (const pair of pairs) if (pair !== undefined) this.pairs.push(pair);
    return this.next >= this.keys.length;
  }

  result(): TxnReply<readonly TxnPair[]> {
    const { refused } = this.getter;
    if (refused !== undefined) return failed(refused);
    return this.isLate ? deadlineFailure() : batchReply(this.pairs);
  }

  close(): void {
    this.getter.close();
    this.snapshot.close();
  }
}

/** KvScan. */
class ScanRead implements SlicedRead<TxnReply<readonly TxnPair[]>> {
  /** Opened by a step, and again after a step that has missed more than long values. */
  private scanner: Scanner | undefined;
  /** What earlier scanners have found. */
  private readonly found: ReadPair[] = [];
  private isLate = false;

  constructor(
    private readonly deps: Pick<ReadPreparerDeps, "openScan">,
    private readonly run: ReadRun,
    private readonly snapshot: RegionSnapshot,
    private readonly point: ReadPoint,
    private options: ScannerOptions,
    private readonly encoder: ScanRows | undefined,
    private readonly isPass: boolean,
  ) {}

  get isLong(): boolean {
    return this.isPass && this.bytes >= LONG_PASS_BYTES;
  }

  get bytes(): number {
    return this.run.details.statistics.processedSize;
  }

  step(maxItems: number): boolean | DiskWait {
    const { encoder, run } = this;
    this.isLate = run.isLate;
    if (this.isLate) return true;
    const { remaining } = this;
    if (remaining.bound !== undefined) this.snapshot.cold?.boundFetches(remaining.bound);
    const pairsBefore = this.scanner?.pairs.length ?? 0;
    const encodedBefore = encoder?.length;
    const { statistics } = run.details;
    const counted = statistics.copy();
    const isDone = attempt(
      this.snapshot,
      () => this.scanOn(maxItems),
      aheadOf(this.likelyRows(remaining.limit, maxItems)),
    );
    if (!(isDone instanceof Miss)) return isDone;
    this.options = remaining;
    if (this.scanner?.awaitsValues !== true) {
      statistics.resetTo(counted);
      for (const pair of this.scanner?.pairs.slice(0, pairsBefore) ?? []) this.found.push(pair);
      encoder?.clear(encodedBefore);
      this.scanner?.close();
      this.scanner = undefined;
    }
    return run.wait(isDone);
  }

  shortcut(): Shortcut<DiskWait> {
    return this.snapshot.shortcut(this.bytes, (survey) => this.run.wait(survey));
  }

  /** A page of a pass may end with its first step, whatever its limit. */
  private likelyRows(limit: number, stepRows: number): number {
    return this.isPass && this.bytes === 0 ? Math.min(limit, stepRows) : limit;
  }

  private get remaining(): ScannerOptions {
    const { scanner } = this;
    return scanner === undefined || scanner.awaitsValues ? this.options : scanner.remaining();
  }

  private get pairs(): ReadPair[] {
    return this.found.concat(this.scanner?.pairs ?? []);
  }

  private scanOn(maxItems: number): boolean {
    if (this.scanner === undefined) {
      const { ctx, details } = this.run;
      const view = new TxnSnapshot(this.snapshot, ctx.fillCache);
      // Encoded rows come before all pairs in the response.
      const encoder = this.found.length === 0 ? this.encoder : undefined;
      this.scanner = new Scanner(view, details.statistics, this.point, this.options, this.deps.openScan, encoder);
    }
    this.scanner.step(maxItems);
    return this.scanner.done;
  }

  result(): TxnReply<readonly TxnPair[]> {
    if (this.isLate) return deadlineFailure();
    return this.replyWith(this.pairs, this.scanner?.error);
  }

  private replyWith(pairs: ReadPair[], error: ReadError | undefined): TxnReply<readonly TxnPair[]> {
    return error === undefined ? ok(pairs) : failed(error);
  }

  close(): void {
    this.scanner?.close();
    this.snapshot.close();
  }

  lend(): LentRegion | undefined {
    return this.snapshot.lend();
  }

  rest(): ThreadRead<TxnReply<readonly TxnPair[]>> {
    const { encoder, pairs, point, run } = this;
    return {
      read: {
        kind: "scan",
        point,
        options: this.remaining,
        fillCache: run.ctx.fillCache,
        // Encoded rows come before all pairs in the response.
        form: pairs.length === 0 ? encoder?.form : undefined,
      },
      isLate: () => run.isLate,
      result: (found, { costs, error, parts = [] }) => {
        if (costs !== undefined) run.details.statistics.add(costs);
        for (const part of parts) encoder?.parts.push(part);
        return this.replyWith(pairs.concat(found as ReadPair[]), error);
      },
    };
  }
}

const NOTHING_READ = { counts: [], scanned: undefined, isNewest: false } as const;

interface RangesWork<T> {
  readonly point: ReadPoint;
  readonly ranges: RangesRequest["ranges"];
  readonly open: OpenRangeJob<T>;
  readonly readLocal: LocalReader | undefined;
}

/** A job over ranges. */
class RangesReading<T> implements SlicedRead<TxnReply<T>> {
  /** A Miss while the version of the data, which opening may ask for, is on the disk. */
  private opened: RangeJob<T> | Miss;
  private pairs: RangePairs | undefined;
  private refused: ReadError | undefined;
  private isLate = false;

  constructor(
    private readonly deps: Pick<ReadPreparerDeps, "openScan">,
    private readonly run: ReadRun,
    private readonly snapshot: RegionSnapshot,
    private readonly work: RangesWork<T>,
  ) {
    try {
      this.opened = run.attempt(snapshot, () => this.open());
    } catch (error) {
      this.close();
      throw error;
    }
  }

  private get job(): RangeJob<T> | undefined {
    return this.opened instanceof Miss ? undefined : this.opened;
  }

  private open(): RangeJob<T> {
    const { run, snapshot } = this;
    const { open, point, ranges, readLocal } = this.work;
    const { ctx, details } = run;
    const source = {
      snapshot: new TxnSnapshot(snapshot, ctx.fillCache),
      statistics: details.statistics,
    };
    return open(
      (options) => {
        this.pairs = new RangePairs(source, point, ranges, options, this.deps.openScan);
        return this.pairs;
      },
      () => snapshot.appliedIndex(),
      readLocal?.read,
    );
  }

  get bytes(): number {
    return this.job?.bytes ?? 0;
  }

  step(): boolean | DiskWait {
    this.isLate = this.run.isLate;
    if (this.isLate) return true;
    if (this.opened instanceof Miss) this.opened = this.run.attempt(this.snapshot, () => this.open());
    if (this.opened instanceof Miss) return this.run.wait(this.opened);
    try {
      if (this.opened.step()) return true;
      const miss = this.pairs?.takeMiss();
      return this.work.readLocal?.waiting ?? (miss !== undefined && this.run.wait(miss));
    } catch (error) {
      if (!(error instanceof RangeReadError)) throw error;
      this.refused = error.reason;
      return true;
    }
  }

  shortcut(): Shortcut<DiskWait> {
    return this.snapshot.shortcut(this.run.details.statistics.processedSize, (survey) => this.run.wait(survey));
  }

  result(): TxnReply<T> {
    if (this.isLate) return deadlineFailure();
    if (this.refused !== undefined) return failed(this.refused);
    assert(this.job !== undefined, "a job that has finished was opened");
    return ok(this.job.result(this.pairs ?? NOTHING_READ));
  }

  close(): void {
    this.pairs?.close();
    this.snapshot.close();
  }

  get isLong(): boolean {
    return this.job?.isLong === true;
  }

  lend(): LentRegion | undefined {
    return this.job?.canSave === true ? this.snapshot.lend() : undefined;
  }

  rest(): ThreadRead<TxnReply<T>> {
    const { pairs, run } = this;
    const { point, ranges } = this.work;
    const job = this.job?.save?.();
    assert(job !== undefined && pairs !== undefined, "a job that can be saved reads data");
    const { fillCache } = run.ctx;
    return {
      read: { kind: "query", point, ranges, from: pairs.position, job, fillCache },
      takesResult: true,
      isLate: () => run.isLate,
      result: (_pairs, { costs, error, refused, result }) => {
        if (costs !== undefined) run.details.statistics.add(costs);
        if (refused !== undefined) return failed({ kind: "invalidRequest", message: refused });
        return error === undefined ? ok(result as T) : failed(error);
      },
    };
  }
}

/** ScanLock: locks that are stored, and pessimistic ones in memory. */
class LockScanRead implements SlicedRead<TxnReply<readonly LockInfo[]>> {
  bytes = 0;
  private readonly reader: MvccReader;
  private readonly locks: LockInfo[] = [];
  private from: Uint8Array;
  private isLate = false;

  constructor(
    private readonly run: ReadRun,
    private readonly snapshot: RegionSnapshot,
    view: TxnSnapshot,
    private readonly request: ScanLockRequest,
  ) {
    this.reader = new MvccReader(view, run.details.statistics);
    this.from = request.startKey;
  }

  step(maxItems: number): boolean | DiskWait {
    const { endKey, limit, maxVersion } = this.request;
    this.isLate = this.run.isLate;
    if (this.isLate) return true;
    const wanted = limit === 0 ? 0 : limit - this.locks.length;
    const scanned = this.run.attempt(
      this.snapshot,
      () =>
        this.reader.scanLocks(
          this.from,
          endKey,
          (_key, lock) => holdersOf(lock).some(({ startTs }) => startTs <= maxVersion),
          wanted,
          maxItems,
        ),
      maxItems,
    );
    if (scanned instanceof Miss) {
      this.reader.close();
      return this.run.wait(scanned);
    }
    for (const found of scanned.locks) {
      const { key } = found;
      const lock = upTo(found.lock, maxVersion);
      this.bytes += key.length + lock.primary.length + (lock.shortValue?.length ?? 0);
      this.locks.push({ key: keyToRaw(key), lock });
    }
    this.from = scanned.nextKey;
    return !scanned.hasRemaining || (limit > 0 && this.locks.length >= limit);
  }

  result(): TxnReply<readonly LockInfo[]> {
    return this.isLate ? deadlineFailure() : ok(this.locks);
  }

  close(): void {
    this.reader.close();
    this.snapshot.close();
  }
}

/** Returns a lock without those of its holders that began later. */
function upTo(lock: Lock, maxVersion: bigint): Lock {
  if (lock.sharedBy === undefined) return lock;
  return { ...lock, sharedBy: lock.sharedBy.filter(({ startTs }) => startTs <= maxVersion) };
}

/** MvccGetByStartTs. */
class StartTsRead implements SlicedRead<TxnReply<{ readonly key: Uint8Array; readonly info: MvccInfo } | undefined>> {
  readonly bytes = 0;
  private readonly reader: MvccReader;
  private from: Uint8Array = EMPTY_BYTES;
  private found: { readonly key: Uint8Array; readonly info: MvccInfo } | undefined;
  private isLate = false;

  constructor(
    private readonly run: ReadRun,
    private readonly snapshot: RegionSnapshot,
    private readonly startTs: bigint,
  ) {
    this.reader = new MvccReader(new TxnSnapshot(snapshot, false), run.details.statistics);
  }

  step(maxItems: number): boolean | DiskWait {
    this.isLate = this.run.isLate;
    if (this.isLate) return true;
    const { reader, run } = this;
    const read = () => {
      const place = reader.seekTs(this.startTs, this.from, maxItems);
      return place.type === "found" ? { info: reader.mvccInfo(place.key), ...place } : place;
    };
    const found = run.attempt(this.snapshot, read, aheadOf(maxItems));
    if (found instanceof Miss) {
      reader.close();
      return run.wait(found);
    }
    if (found.type === "found") this.found = { key: found.key, info: found.info };
    if (found.type === "more") this.from = found.nextKey;
    return found.type !== "more";
  }

  result(): TxnReply<{ readonly key: Uint8Array; readonly info: MvccInfo } | undefined> {
    if (this.isLate) return deadlineFailure();
    return ok(this.found);
  }

  close(): void {
    this.reader.close();
    this.snapshot.close();
  }
}
