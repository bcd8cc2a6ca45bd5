/**
 * The reads of the default column family on a store that guards transactional data: they see only raw pairs. A refusal
 * would not do, because TiKV's clients take the error of a scan, batch get or checksum for its result.
 *
 * A range is read in pages, each from a snapshot of its own.
 */
import { compareBytes, EMPTY_BYTES, MIB, nextKey, ok } from "../../../base/index.js";
import { looksVersioned } from "../../../format/codec/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import {
  type Crc64Pairs,
  checkKeyRanges,
  endOfRange,
  INVALID_KEY_RANGES,
  lastKeyOfCut,
  type SkippedPage,
} from "../../raw/index.js";
import { keyFailure } from "../errors.js";
import type { ReadPool } from "../read_pool.js";
import type { ReadReply, Reply, RequestContext } from "../request.js";
import { NO_KEYS, type RawReads } from "./read.js";
import type { TxnGate } from "./txn_gate.js";
import type { ChecksumResult, KvPair, RawScanOptions } from "./types.js";

const PAGE_PAIRS = 1024;
/** A reverse scan looks up the owner of each value that it reads. */
const REVERSE_PAGE_PAIRS = 64;
const PAGE_BYTES = 2 * MIB;

const isDefault = (cf: string): boolean => cf === "" || cf === "default";

export class RawOnlyReads {
  constructor(
    private readonly reads: RawReads,
    private readonly gate: TxnGate,
    private readonly pool: Pick<ReadPool, "overLimit">,
    private readonly crc64Pairs: Crc64Pairs,
  ) {}

  get(ctx: RequestContext, cf: string, key: Uint8Array): ReadReply<Uint8Array | undefined> {
    if (!isDefault(cf) || !looksVersioned(key)) return this.reads.get(ctx, cf, key);
    return this.lookalikes(ctx, cf, [key]).then((found) => (found.ok ? ok(found.value[0]?.value) : found));
  }

  batchGet(ctx: RequestContext, cf: string, keys: readonly Uint8Array[]): ReadReply<KvPair[]> {
    const isDoubtful = isDefault(cf) && keys.some(looksVersioned);
    return isDoubtful ? this.lookalikes(ctx, cf, keys) : this.reads.batchGet(ctx, cf, keys);
  }

  scan(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<KvPair[]>> {
    const plain = () => this.reads.scan(ctx, cf, options);
    return this.choose(ctx, cf, plain, () => this.collect(ctx, [options], options));
  }

  scanPage(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<SkippedPage>> {
    const plain = async (): Promise<Reply<SkippedPage>> => {
      const reply = await this.reads.scan(ctx, cf, options);
      if (!reply.ok) return reply;
      return ok({ pairs: reply.value, lastKey: lastKeyOfCut(reply.value, options.bytesMax) ?? EMPTY_BYTES });
    };
    return this.choose(ctx, cf, plain, () => this.page(ctx, options));
  }

  batchScan(...[ctx, cf, ranges, limit, options]: Parameters<RawReads["batchScan"]>): Promise<Reply<KvPair[]>> {
    const plain = () => this.reads.batchScan(ctx, cf, ranges, limit, options);
    return this.choose(ctx, cf, plain, async () => {
      if (!checkKeyRanges(ranges, options.reverse)) return keyFailure(INVALID_KEY_RANGES);
      const closed = ranges.map(({ startKey }, i) => ({ startKey, endKey: endOfRange(ranges, i) }));
      return this.collect(ctx, closed, { ...options, limit });
    });
  }

  checksum(ctx: RequestContext, ranges: readonly KeySpan[]): Promise<Reply<ChecksumResult>> {
    const plain = () => this.reads.checksum(ctx, ranges);
    return this.choose(ctx, "", plain, async () => {
      const sums = { checksum: 0n, totalKvs: 0n, totalBytes: 0n };
      for await (const page of this.pages(ctx, ranges, { limit: Infinity, keyOnly: false, reverse: false })) {
        if (!page.ok) return page;
        sums.checksum ^= this.crc64Pairs(page.value);
        sums.totalKvs += BigInt(page.value.length);
        sums.totalBytes += BigInt(bytesOf(page.value));
      }
      return ok(sums);
    });
  }

  private async lookalikes(ctx: RequestContext, cf: string, keys: readonly Uint8Array[]): Promise<Reply<KvPair[]>> {
    const found = await this.reads.batchGet(ctx, cf, keys, NO_KEYS);
    return found.ok && this.gate.isClosed(ctx) ? this.gate.rawAmong(ctx, "default", found.value) : found;
  }

  private async choose<T>(
    ctx: RequestContext,
    cf: string,
    plain: () => Promise<Reply<T>>,
    rawOnly: () => Promise<Reply<T>>,
  ): Promise<Reply<T>> {
    const hides = (): boolean => isDefault(cf) && this.gate.isClosed(ctx);
    if (hides()) return rawOnly();
    const reply = await plain();
    // The first transaction may have come while the read waited.
    return !reply.ok && hides() ? rawOnly() : reply;
  }

  private async collect(ctx: RequestContext, ranges: readonly KeySpan[], each: EachRange): Promise<Reply<KvPair[]>> {
    const pairs: KvPair[] = [];
    let bytes = 0;
    for await (const page of this.pages(ctx, ranges, each)) {
      if (!page.ok) return page;
      pairs.push(...page.value);
      bytes += bytesOf(page.value);
      const refused = this.pool.overLimit(bytes);
      if (refused !== undefined) return refused;
    }
    return ok(pairs);
  }

  /** A failure is the last page. */
  private async *pages(
    ctx: RequestContext,
    ranges: readonly KeySpan[],
    { keyOnly, limit: most, reverse }: EachRange,
  ): AsyncGenerator<Reply<KvPair[]>> {
    for (const { endKey, startKey: first } of ranges) {
      for (let startKey = first, limit = most; ;) {
        const page = await this.page(ctx, { startKey, endKey, limit, keyOnly, reverse, bytesMax: PAGE_BYTES });
        yield page.ok ? ok(page.value.pairs) : page;
        if (!page.ok) return;
        const { lastKey, pairs } = page.value;
        limit -= pairs.length;
        startKey = reverse ? lastKey : nextKey(lastKey);
        const isAtEnd = lastKey.length === 0 || (endKey.length > 0 && compareBytes(startKey, endKey) === 0);
        if (limit === 0 || isAtEnd) break;
      }
    }
  }

  private async page(ctx: RequestContext, options: RawScanOptions): Promise<Reply<SkippedPage>> {
    const { limit, reverse } = options;
    const read = reverse && limit > 0 ? Math.max(limit, REVERSE_PAGE_PAIRS) : limit;
    const page = await this.reads.scanPastTxnData(ctx, "", { ...options, limit: Math.min(read, PAGE_PAIRS) });
    if (!page.ok || page.value.pairs.length <= limit) return page;
    const pairs = page.value.pairs.slice(0, limit);
    return ok({ pairs, lastKey: pairs.at(-1)?.key ?? EMPTY_BYTES });
  }
}

type EachRange = Pick<RawScanOptions, "limit" | "keyOnly" | "reverse">;

function bytesOf(pairs: readonly KvPair[]): number {
  return pairs.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
