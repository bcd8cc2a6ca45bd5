/**
 * Raw reads. Point reads answer in the turn of the request unless they wait for the log or the disk;
 * scans and checksums are sliced (storage/read_pool.ts). Order of checks: API version, context, CF, keys.
 * Source: tikv src/storage/mod.rs raw_get … raw_checksum.
 */

import { assert, EMPTY_BYTES, type KeyRange, ok } from "../../../base/index.js";
import { attempt, type CfName, Miss } from "../../../engine/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import {
  type Crc64Pairs,
  checkKeyRanges,
  endOfRange,
  GET_TTL_ON_NON_TTL_STORE,
  INVALID_KEY_RANGES,
  lastKeyOfCut,
  type RawChecksumPosition,
  RawChecksumScan,
  type RawCommand,
  type RawRangesPosition,
  RawRangesScan,
  type RawScanLimits,
  type RawSums,
  rawCf,
  type SkippedPage,
  SkippingScan,
  secondsLeft,
} from "../../raw/index.js";
import type { Shortcut } from "../dead/dead_spans.js";
import { keyFailure } from "../errors.js";
import { type ReadPool, type SlicedRead, type ThreadRead, TURN_KEYS_MAX } from "../read_pool.js";
import type { DiskWait } from "../region/disk_waits.js";
import { keysFailure, scanStartFailure } from "../region/key_check.js";
import { EMPTY_RANGE, type LentRegion, type RegionSnapshot } from "../region/kv_engine.js";
import { TXN_DATA_IN_REACH } from "../region/txn_reach.js";
import type { ReadReply, Reply, RequestContext } from "../request.js";
import { FoundPairs, RawBatchGetRead } from "./batch_get.js";
import { nowSeconds, observeCommand, type RawDeps, rangeVersionFailure, versionFailure } from "./context.js";
import { SkippingRead } from "./skipping_read.js";
import { type PointRead, withStored } from "./stored.js";
import type { ChecksumResult, KvPair, RawScanOptions } from "./types.js";

/** A range of a scan in region keys, bounded for the cursor. */
interface ScanRange extends KeyRange {
  /** Where the scan starts; must lie in the region or at its end. */
  readonly seek: Uint8Array;
}

/** The keys that a read may show as they are stored. */
type Reach = "all" | readonly Uint8Array[];

/** The reach of a read whose caller removes transactional data. */
export const NO_KEYS: readonly Uint8Array[] = [];

export class RawReads {
  constructor(
    private readonly deps: RawDeps,
    private readonly pool: ReadPool,
    private readonly crc64Pairs: Crc64Pairs,
  ) {}

  get(ctx: RequestContext, cf: string, key: Uint8Array): ReadReply<Uint8Array | undefined> {
    const command = "raw_get";
    return this.point(command, ctx, cf, [key], [key], (read, [stored], now) => {
      const value = stored === undefined ? undefined : this.deps.format.liveValue(stored, now);
      this.count(command, read, 1, key.length + (value?.length ?? 0), [key]);
      return ok(value);
    });
  }

  batchGet(ctx: RequestContext, cf: string, keys: readonly Uint8Array[], reach = keys): ReadReply<KvPair[]> {
    if (keys.length > TURN_KEYS_MAX) return this.longBatchGet(ctx, cf, keys, reach);
    const command = "raw_batch_get";
    return this.point(command, ctx, cf, keys, reach, (read, stored, now) => {
      const found = new FoundPairs(this.deps.format, now);
      found.add(keys, stored);
      this.count(command, read, keys.length, found.bytes, keys);
      return ok(found.pairs);
    });
  }

  private async longBatchGet(
    ctx: RequestContext,
    cfText: string,
    keys: readonly Uint8Array[],
    reach: Reach,
  ): Promise<Reply<KvPair[]>> {
    const command = "raw_batch_get";
    const { deps } = this;
    deps.onCommand(command);
    const refused = versionFailure(deps, ctx, command, keys);
    if (refused !== undefined) return refused;
    const started = deps.clock.monotonicMs();
    const now = nowSeconds(deps.clock);
    const reply = await this.pool.run<Reply<KvPair[]>>(
      () =>
        this.open(ctx, cfText, [], reach, ({ snapshot, cf, reader, wait }) => {
          const onRead = (bytes: number) => this.count(command, reader, keys.length, bytes, keys);
          return ok(new RawBatchGetRead(deps.format, snapshot, cf, keys, now, onRead, wait));
        }),
      ctx.caller,
    );
    return this.timed(command, keys, started, reply.ok ? reply.value : reply);
  }

  getKeyTtl(ctx: RequestContext, cf: string, key: Uint8Array): ReadReply<bigint | undefined> {
    const command = "raw_get_key_ttl";
    return this.point(command, ctx, cf, [key], [key], (read, [stored], now) => {
      const { format } = this.deps;
      if (!format.ttlEnabled) return keyFailure(GET_TTL_ON_NON_TTL_STORE);
      this.count(command, read, 1, key.length, [key]);
      if (stored === undefined) return ok(undefined);
      return ok(format.remainingTtl(stored, now));
    });
  }

  scan(ctx: RequestContext, cf: string, options: RawScanOptions, reach: Reach = "all"): Promise<Reply<KvPair[]>> {
    const command = "raw_scan";
    this.deps.onCommand(command);
    const range = { startKey: options.startKey, endKey: options.endKey };
    const refused = rangeVersionFailure(this.deps, ctx, command, [range]);
    if (refused !== undefined) return Promise.resolve(refused);
    return this.scanRanges(command, ctx, cf, [range], options, reach);
  }

  /** As `scan`, without what transactions have stored. Where that is not guarded, some of it may be left. */
  async scanPastTxnData(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<SkippedPage>> {
    const { gate } = this.deps;
    const page = await this.skippingPage(ctx, cf, options);
    const named = rawCf(cf, this.deps.options.apiVersion);
    if (!page.ok || "error" in named || !gate.isClosed(ctx)) return page;
    const raw = await gate.rawAmong(ctx, named.cf, page.value.pairs);
    return raw.ok ? ok({ pairs: raw.value, lastKey: page.value.lastKey }) : raw;
  }

  /** In API V1, a forward scan leaves out nearly all that transactions have stored. */
  private async skippingPage(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<SkippedPage>> {
    const command = "raw_scan";
    const { deps } = this;
    if (deps.format.ttlEnabled || options.reverse) {
      const reply = await this.scan(ctx, cf, options, NO_KEYS);
      if (!reply.ok) return reply;
      const pairs = reply.value;
      const lastKey = pairs.length === options.limit ? pairs.at(-1)?.key : lastKeyOfCut(pairs, options.bytesMax);
      return ok({ pairs, lastKey: lastKey ?? EMPTY_BYTES });
    }
    deps.onCommand(command);
    const refused = rangeVersionFailure(deps, ctx, command, [options]);
    if (refused !== undefined) return refused;
    const [started, starts, range] = [deps.clock.monotonicMs(), [options.startKey], this.forward(options)];
    const start = ({ cf, reader, snapshot, wait }: OpenScan): Reply<SkippingRead> => {
      // A scan without room reads nothing, and reports the end of the range.
      const scan = new SkippingScan(cf, range, deps.kv.hasOnlyTxnData ? 0 : options.limit, options.bytesMax);
      const onRead = (keys: number, bytes: number) => this.count(command, reader, keys, bytes, starts);
      return ok(new SkippingRead(scan, snapshot, onRead, wait));
    };
    const reply = await this.pool.run<SkippedPage>(() => this.open(ctx, cf, [range], NO_KEYS, start), ctx.caller);
    this.timed(command, starts, started, reply);
    if (!reply.ok || !options.keyOnly) return reply;
    const { lastKey, pairs } = reply.value;
    return ok({ lastKey, pairs: pairs.map(({ key }) => ({ key, value: EMPTY_BYTES })) });
  }

  batchScan(
    ctx: RequestContext,
    cf: string,
    ranges: readonly KeySpan[],
    eachLimit: number,
    options: { readonly keyOnly: boolean; readonly reverse: boolean },
  ): Promise<Reply<KvPair[]>> {
    const command = "raw_batch_scan";
    this.deps.onCommand(command);
    const refused = rangeVersionFailure(this.deps, ctx, command, ranges);
    if (refused !== undefined) return Promise.resolve(refused);
    return this.scanRanges(command, ctx, cf, ranges, { ...options, limit: eachLimit }, "all");
  }

  async checksum(ctx: RequestContext, ranges: readonly KeySpan[]): Promise<Reply<ChecksumResult>> {
    const command = "raw_checksum";
    const { deps } = this;
    deps.onCommand(command);
    const refused = rangeVersionFailure(deps, ctx, command, ranges);
    if (refused !== undefined) return refused;
    const started = deps.clock.monotonicMs();
    const starts = ranges.map(({ startKey }) => startKey);
    const reply = await this.pool.run<ChecksumResult>(
      () =>
        this.open(
          ctx,
          "",
          ranges.map((range) => this.forward(range)),
          "all",
          (open) => ok(this.checksumRead(command, open, starts)),
        ),
      ctx.caller,
    );
    return this.timed(command, starts, started, reply);
  }

  private checksumRead(command: RawCommand, open: OpenScan, starts: readonly Uint8Array[]): SlicedRead<ChecksumResult> {
    const { format, clock } = this.deps;
    const { apiVersion } = this.deps.options;
    const { snapshot, cf, ranges, reader } = open;
    const now = nowSeconds(clock);
    const sumFrom = (from?: RawChecksumPosition) =>
      new RawChecksumScan(format, snapshot, cf, ranges, now, this.crc64Pairs, from);
    let sum = sumFrom();
    const resultOf = ({ checksum, totalKvs, totalBytes }: RawSums): ChecksumResult => {
      this.count(command, reader, totalKvs, totalBytes, starts);
      return { checksum, totalKvs: BigInt(totalKvs), totalBytes: BigInt(totalBytes) };
    };
    return {
      bytes: 0,
      step: (items: number, bytes: number) => {
        const { position } = sum;
        const finished = attempt(snapshot, () => sum.step(items, bytes), 4 * items);
        if (!(finished instanceof Miss)) return finished;
        sum.close();
        sum = sumFrom(position);
        return open.wait(finished);
      },
      result: () => resultOf(sum.sums),
      close: () => {
        sum.close();
        snapshot.close();
      },
      lend: () => snapshot.lend(),
      rest: () => ({
        read: { kind: "rawChecksum", apiVersion, cf, ranges, nowSeconds: now, from: sum.position },
        result: (_pairs, { sums }) => resultOf(sums as RawSums),
      }),
    };
  }

  /** Checks a point read and calls `use` with what is stored. */
  private point<T>(
    command: RawCommand,
    ctx: RequestContext,
    cfText: string,
    userKeys: readonly Uint8Array[],
    reach: readonly Uint8Array[],
    use: (read: PointRead, stored: (Uint8Array | undefined)[], nowSeconds: number) => Reply<T>,
  ): ReadReply<T> {
    const { deps } = this;
    deps.onCommand(command);
    const refused = versionFailure(deps, ctx, command, userKeys);
    if (refused !== undefined) return refused;
    return deps.kv.read(ctx, (peer) => {
      const cf = rawCf(cfText, deps.options.apiVersion);
      if ("error" in cf) return keyFailure(cf.error);
      const keys = userKeys.map(deps.format.encodeKey);
      const read = { ctx, peer, cf: cf.cf, keys };
      // The time of the snapshot: a value that expires during a wait may have been renewed meanwhile.
      const now = nowSeconds(deps.clock);
      const barred = keysFailure(keys, peer) ?? deps.gate.keysRefusal(ctx, cf.cf, reach);
      return barred ?? withStored(deps, read, (stored) => use(read, stored, now));
    });
  }

  private async scanRanges(
    command: RawCommand,
    ctx: RequestContext,
    cf: string,
    ranges: readonly KeySpan[],
    options: Omit<RawScanOptions, "startKey" | "endKey">,
    reach: Reach,
  ): Promise<Reply<KvPair[]>> {
    const started = this.deps.clock.monotonicMs();
    const starts = ranges.map(({ startKey }) => startKey);
    const reply = await this.pool.run<KvPair[]>(() => {
      const { bytesMax, keyOnly, limit, reverse } = options;
      const asStored = options.withTtl === true && !keyOnly;
      const bounds = ranges.map((range, i) => {
        const whole = { startKey: range.startKey, endKey: endOfRange(ranges, i) };
        return reverse ? this.backward(whole) : this.forward(whole);
      });
      return this.open<KvPair[]>(ctx, cf, bounds, reach, (open) => {
        if (command !== "raw_batch_scan" || checkKeyRanges(ranges, reverse)) {
          const limits = {
            asStored,
            bytesMax,
            keyOnly,
            limit,
            reverse,
            nowSeconds: nowSeconds(this.deps.clock),
          };
          const onRead = (keys: number, bytes: number) => this.count(command, open.reader, keys, bytes, starts);
          return ok(new RawScanRead(this.deps, open, limits, onRead));
        }
        open.snapshot.close();
        return keyFailure(INVALID_KEY_RANGES);
      });
    }, ctx.caller);
    return this.timed(command, starts, started, reply);
  }

  private forward({ startKey, endKey }: KeySpan): ScanRange {
    const { format } = this.deps;
    const start = format.encodeKey(startKey);
    const end = endKey.length === 0 ? endKey : format.encodeKey(endKey);
    return { start, end, seek: start };
  }

  /** startKey is the exclusive upper bound; an empty one is below all keys, as in TiKV. */
  private backward({ startKey, endKey }: KeySpan): ScanRange {
    const { format } = this.deps;
    const seek = format.encodeKey(startKey);
    const start = endKey.length === 0 ? endKey : format.encodeKey(endKey);
    // An empty upper bound would mean +inf to the cursor.
    return startKey.length === 0 ? { start: EMPTY_RANGE, end: EMPTY_RANGE, seek } : { start, end: seek, seek };
  }

  /** Checks a sliced read, and opens it on a snapshot when it may read. */
  private open<T>(
    ctx: RequestContext,
    cfText: string,
    ranges: readonly ScanRange[],
    reach: Reach,
    start: (open: OpenScan) => Reply<SlicedRead<T>>,
  ): ReadReply<SlicedRead<T>> {
    const { gate, kv, options } = this.deps;
    const deadlineMs = kv.waits.deadlineOf(ctx);
    const wait = (miss: Miss): DiskWait => kv.waits.wait(miss, deadlineMs);
    return kv.read(ctx, (peer) => {
      const cf = rawCf(cfText, options.apiVersion);
      if ("error" in cf) return keyFailure(cf.error);
      for (const { seek } of ranges) {
        const outside = scanStartFailure(seek, peer);
        if (outside !== undefined) return outside;
      }
      const snapshot = kv.snapshot(peer);
      // After the snapshot, because a follower may apply more in another thread meanwhile.
      if (reach === "all" ? gate.isClosed(ctx) : gate.keysRefusal(ctx, cf.cf, reach)) {
        snapshot.close();
        return TXN_DATA_IN_REACH;
      }
      if (ctx.fillCache === false) snapshot.stopFillingCache();
      return start({ snapshot, cf: cf.cf, ranges, reader: { ctx, peer }, wait });
    });
  }

  /** `named`: the keys of the request, or the starts of its ranges. */
  private count(
    command: RawCommand,
    { ctx, peer }: Reader,
    keys: number,
    bytes: number,
    named: readonly Uint8Array[],
  ): void {
    peer.onRead(keys, bytes);
    if (ctx.isOfDashboard !== true)
      this.deps.metrics.keyLoad?.onRead(command, keys, bytes, (index) => named[index % named.length]);
    this.deps.metrics.onKeysRead(command, keys);
  }

  private timed<T>(command: RawCommand, keys: readonly Uint8Array[], started: number, reply: Reply<T>): Reply<T> {
    const { metrics, clock } = this.deps;
    observeCommand(this.deps, command, keys, clock.monotonicMs() - started);
    if (!reply.ok) metrics.onRefused(command, reply.error);
    return reply;
  }
}

type Reader = Pick<PointRead, "ctx" | "peer">;

interface OpenScan {
  readonly reader: Reader;
  readonly snapshot: RegionSnapshot;
  readonly cf: CfName;
  readonly ranges: readonly ScanRange[];
  readonly wait: (miss: Miss) => DiskWait;
}

class RawScanRead implements SlicedRead<KvPair[]> {
  bytes = 0;
  /** Of the steps that have missed nothing. */
  private pairs: KvPair[] = [];
  private scan: RawRangesScan;
  /** The entries that the next step probably needs. Once the scan has missed, it reads no more than these. */
  private likely: number;
  private isCold = false;
  /**
   * The most entries of a step. A fetch brings values that a scan of keys does not count, and the snapshot keeps them
   * until a step misses nothing. So the steps of such a scan shrink while they keep missing.
   */
  private itemsMax = Number.POSITIVE_INFINITY;
  private hasMissed = false;

  constructor(
    private readonly deps: RawDeps,
    private readonly open: OpenScan,
    private readonly limits: RawScanLimits,
    private readonly onRead: (keys: number, bytes: number) => void,
  ) {
    this.scan = this.scanFrom(undefined);
    this.likely = Math.max(1, limits.limit) * (deps.format.versioned ? 2 : 1);
  }

  step(maxItems: number, maxBytes: number): boolean | DiskWait {
    const { likely, open, scan } = this;
    const { bytes, position } = scan;
    const items = this.isCold ? Math.min(maxItems, likely, this.itemsMax) : maxItems;
    const finished = attempt(open.snapshot, () => scan.step(items, maxBytes), Math.min(4 * maxItems, likely) + 1);
    if (finished instanceof Miss) {
      scan.close();
      this.scan = this.scanFrom(position);
      if (this.hasMissed && this.limits.keyOnly) this.itemsMax = Math.ceil(items / 8);
      this.isCold = true;
      this.hasMissed = true;
      return open.wait(finished);
    }
    this.hasMissed = false;
    this.itemsMax *= 2;
    this.bytes += scan.bytes - bytes;
    if (this.pairs.length === 0) this.pairs = scan.pairs.splice(0);
    else this.pairs.push(...scan.pairs.splice(0));
    if (!finished && scan.position.range === position.range) this.likely *= 2;
    return finished;
  }

  shortcut(): Shortcut<DiskWait> {
    return this.open.snapshot.shortcut(this.bytes, this.open.wait);
  }

  private scanFrom(position: RawRangesPosition | undefined): RawRangesScan {
    const { cf, ranges, snapshot } = this.open;
    return new RawRangesScan(this.deps.format, snapshot, cf, ranges, this.limits, position);
  }

  result(pairs = this.pairs, bytes = this.bytes): KvPair[] {
    this.onRead(pairs.length, bytes);
    if (this.limits.asStored !== true) return pairs;
    const now = this.limits.nowSeconds;
    return pairs.map(({ key, value: stored }) => {
      const value = this.deps.format.liveValue(stored, now);
      assert(value !== undefined, "a scan collects only pairs that are alive at its time");
      return { key, value, ttlSeconds: secondsLeft(stored, value, now) };
    });
  }

  close(): void {
    this.scan.close();
    this.open.snapshot.close();
  }

  lend(): LentRegion | undefined {
    return this.open.snapshot.lend();
  }

  rest(): ThreadRead<KvPair[]> {
    const { limits, open, scan } = this;
    const { cf, ranges } = open;
    const { apiVersion } = this.deps.options;
    return {
      read: { kind: "rawScan", apiVersion, cf, ranges, limits, from: scan.position },
      result: (pairs, _findings, bytes) => this.result(this.pairs.concat(pairs as KvPair[]), bytes),
    };
  }
}
