/**
 * Has the stores check a transaction's reads at its commit_ts, page by page, so that no value travels
 * (store/storage/read/changed_reads.ts). What they cannot decide is left to changes.ts: locked keys, the keys of
 * queues, and all keys of a store that lacks the call, such as TiKV.
 */
import { equalBytes } from "../../../base/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import {
  CHECKED_READS_MAX,
  type CheckedPage,
  type CheckRequest,
  checkedPageOf,
  DIRECT,
  packCheck,
  type ReadItem,
} from "../../../rpc/link/index.js";
import type { WireRange } from "../../key_mode.js";
import { BATCH_KEYS_BYTES_MAX } from "../../options/client.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { type ChunkLimit, cutChunks, sendChunks } from "../../region/chunks.js";
import { earlierEnd } from "../../region/locator.js";
import type { TxnClientContext } from "../context.js";
import { noteFailure } from "../direct/calls.js";
import { findLeader, hasDirectCalls, type StorePart, shareOf, storeParts } from "../direct/routes.js";
import { changed, ExpiredRead, type TwoTimes } from "./changes.js";

/** A key or a range that was read, or a part of such a range. */
export interface Read extends ReadItem {
  /** The whole range, which decides what the scan has skipped. Undefined for a key that was read by itself. */
  readonly of?: WireRange | undefined;
}

const LIMIT: ChunkLimit<Read> = {
  itemsMax: CHECKED_READS_MAX,
  bytesMax: BATCH_KEYS_BYTES_MAX,
  sizeOf: ({ end, key }) => key.length + (end?.length ?? 0),
};

/** A page takes about as long as the comparison of so many keys in the client. */
const PAGE_WORTH_KEYS = 256;

export class StoreCheck {
  readonly #context: TxnClientContext;
  readonly #timestamps: Omit<CheckRequest, "items">;
  readonly #times: TwoTimes;
  readonly #op: Backoffer;
  readonly #left: Read[] = [];
  #pages = 0;

  constructor(context: TxnClientContext, lockTs: bigint, times: TwoTimes, op: Backoffer) {
    this.#context = context;
    this.#timestamps = { lockTs, readTs: times.earlier.ts, commitTs: times.later.ts };
    this.#times = times;
    this.#op = op;
  }

  /** Returns what the client must still compare. Throws WriteConflict. */
  async run(reads: readonly Read[]): Promise<readonly Read[]> {
    if (!hasDirectCalls(this.#context)) return reads;
    await this.#checkAll(await this.#checkByStore(await this.#cutAtRegions(reads)), false);
    return this.#left;
  }

  /** Asks each store for one page, which is all that most transactions need. Returns the reads that remain. */
  async #checkByStore(reads: readonly Read[]): Promise<readonly Read[]> {
    const keys = reads.map(({ key }) => key);
    const parts = cutChunks(reads, LIMIT).length === 1 ? storeParts(this.#context, keys) : undefined;
    const check = async (part: StorePart): Promise<readonly Read[]> => {
      const share = shareOf(part, reads);
      const page = await this.#send(part.route.region, share);
      return typeof page === "string" ? share : this.#take(page, share);
    };
    return parts === undefined ? reads : (await Promise.all(parts.map(check))).flat();
  }

  async #checkAll(reads: readonly Read[], isRepeated: boolean): Promise<void> {
    const { options, parts } = this.#context;
    const deps = { locator: parts.locator, op: this.#op, concurrencyMax: options.concurrencyMax };
    await sendChunks(await this.#cutAtRegions(reads), LIMIT, deps, async (region, part) => {
      await this.#checkIn(region, part, isRepeated);
      return region;
    });
  }

  async #cutAtRegions(reads: readonly Read[]): Promise<Read[]> {
    const pieces: Read[] = [];
    for (let read of reads) {
      while (read.end !== undefined) {
        const { endKey } = await this.#context.parts.locator.locate(read.key, this.#op.fork());
        if (equalBytes(earlierEnd(read.end, endKey), read.end)) break;
        pieces.push({ ...read, end: endKey });
        read = { ...read, key: endKey };
      }
      pieces.push(read);
    }
    return pieces;
  }

  /** `isRepeated`: the last call for these reads was declined. */
  async #checkIn(region: CachedRegion, reads: readonly Read[], isRepeated: boolean): Promise<void> {
    for (let rest = reads; rest.length > 0;) {
      const page = await this.#send(region, rest);
      if (page === "declined" && (rest !== reads || !isRepeated)) {
        await findLeader(this.#context, (rest[0] as Read).key, this.#op.fork());
        return this.#checkAll(rest, true);
      }
      if (typeof page === "string") return void this.#left.push(...rest);
      rest = this.#take(page, rest);
      if (this.#pages++ > 0) this.#times.onProgress?.(PAGE_WORTH_KEYS);
    }
  }

  async #send(region: CachedRegion, items: readonly Read[]): Promise<CheckedPage | "declined" | "unsupported"> {
    const { gcHold, parts } = this.#context;
    const op = this.#op.fork();
    gcHold.check(this.#timestamps.readTs);
    const route =
      parts.sender.directRoute(region) ??
      (await parts.sender.leaderAddress(region, op).then(() => parts.sender.directRoute(region)));
    if (route === undefined) return region.leader === undefined ? "declined" : "unsupported";
    const request = packCheck(route.context, { items, ...this.#timestamps });
    const reply = await parts.sender.sendDirect(route, DIRECT.check, request, (items[0] as Read).key, op);
    if (reply.ok) return checkedPageOf(reply.value) ?? "declined";
    noteFailure(this.#op, route, reply.error);
    // A store of 0.8.0 lacks the call. With access rules, it refuses it instead.
    return reply.error.kind === "protocol" ? "unsupported" : "declined";
  }

  /** Returns the reads that a page has not reached. Throws WriteConflict. */
  #take({ change, doubts, nextKey: next }: CheckedPage, reads: readonly Read[]): Read[] {
    const { mode } = this.#times;
    if (change !== undefined)
      throw change.hasExpired
        ? new ExpiredRead(change.key, mode)
        : changed(change.key, { commitTs: fromBigInt(change.commitTs) }, mode);
    for (const [i, keys] of doubts.entries()) for (const key of keys) this.#left.push({ key, of: reads[i]?.of });
    const rest = reads.slice(doubts.length);
    return next === undefined ? rest : [{ ...reads[doubts.length - 1], key: next }, ...rest];
  }
}
