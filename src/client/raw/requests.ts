/**
 * Requests of raw commands: to one key, to many, and to ranges, each with the retries and the span
 * of its operation. Keys are in request form.
 */
import { compareBytes } from "../../base/index.js";
import { type ClientParts, newBackoffer } from "../connect.js";
import { refusal } from "../errors.js";
import type { WireRange } from "../key_mode.js";
import { type RawClientOptions, RESPONSE_BYTES } from "../options/client.js";
import { toWireTtl } from "../options/ttl.js";
import type { Backoffer } from "../region/backoff.js";
import type { CachedRegion } from "../region/cache.js";
import { type ChunkLimit, type Keyed, type SendChunk, sendChunks } from "../region/chunks.js";
import { withoutHidden } from "../region/hidden_keys.js";
import { earlierEnd } from "../region/locator.js";
import { RELOAD } from "../region/request.js";
import {
  lastOfFull,
  type Page,
  type ScanDeps,
  type ScanPages,
  type ScanPlan,
  scanBounds,
  scanPages,
} from "../region/scan.js";
import type { CommandName, RequestOf, ResponseOf } from "../rpc/commands.js";
import { traced } from "../spans.js";
import type { OperationOptions } from "../types.js";

type SendResult = Promise<object | typeof RELOAD>;

interface ScanExtras {
  /** Overrides the client's request source. */
  readonly requestSource?: string;
  /** As in RawScanRequest. */
  readonly skipsTxnData?: true;
  /** Called before the pairs of a page are yielded. */
  readonly onPage?: (page: Page) => void;
}

/** Returns a TTL as raw requests carry it: in whole seconds, with 0 for never. */
export function rawTtl(seconds: number | undefined): number {
  return Math.ceil(toWireTtl(seconds));
}

export class RawRequests {
  readonly parts: ClientParts;
  readonly options: RawClientOptions;
  /** Fires when the client is closed. */
  readonly closing: AbortSignal;
  readonly #admit: () => void;

  /** `admit` throws if the client cannot use raw keys. */
  constructor(parts: ClientParts, options: RawClientOptions, closing: AbortSignal, admit = (): void => {}) {
    this.parts = parts;
    this.options = options;
    this.closing = closing;
    this.#admit = admit;
  }

  /** Returns the Backoffer of a new operation. Throws if the operation is already over. */
  op(options: OperationOptions): Backoffer {
    this.#admit();
    const op = newBackoffer(this.options, this.parts.time, options, this.closing);
    op.check();
    return op;
  }

  /** Sends a request to the region of `key`. */
  async point<C extends CommandName>(
    command: C,
    key: Uint8Array,
    body: RequestOf<C>,
    options: OperationOptions,
  ): Promise<ResponseOf<C>> {
    const op = this.op(options);
    const { sender, spans } = this.parts;
    return traced(spans, command, () => sender.sendTo(key, command, body, op));
  }

  /** Sends items to their regions, in requests within `limit`. */
  async chunks<T extends Keyed>(
    command: CommandName,
    items: readonly T[],
    limit: ChunkLimit<T>,
    options: OperationOptions,
    send: SendChunk<T>,
  ): Promise<void> {
    const op = this.op(options);
    const { locator, spans } = this.parts;
    const deps = { locator, op, concurrencyMax: this.options.concurrencyMax };
    return traced(spans, command, () => sendChunks(items, limit, deps, send));
  }

  /** Sends a request for each region's part of a range, in key order, each with its own budget. */
  async ranges(
    command: CommandName,
    whole: WireRange,
    options: OperationOptions,
    send: (region: CachedRegion, range: WireRange, op: Backoffer) => SendResult,
  ): Promise<void> {
    const all = this.op(options);
    return traced(this.parts.spans, command, async () => {
      let op = all.fork();
      let from = whole.start;
      while (whole.end.length === 0 || compareBytes(from, whole.end) < 0) {
        const start = from;
        const region = await this.parts.locator.locate(start, op);
        const part = { start, end: earlierEnd(region.endKey, whole.end) };
        const step = await send(region, part, op);
        if (step === RELOAD) continue;
        if (part.end.length === 0) return;
        from = part.end;
        op = all.fork();
      }
    });
  }

  /** Yields the pairs of a range; their bytes are those of responses, not copies. */
  scan(
    plan: ScanPlan,
    options: OperationOptions,
    reverse: boolean,
    { onPage, requestSource, skipsTxnData }: ScanExtras = {},
  ): ScanPages {
    const { keyOnly } = plan;
    const { locator, sender, spans } = this.parts;
    const { cf } = this.options;
    const deps: ScanDeps = {
      locator,
      newOp: () => this.op(options),
      readPage: async (region, range, limit, op) => {
        const body = {
          ...scanBounds(range, reverse),
          limit,
          keyOnly,
          reverse,
          cf,
          bytesMax: RESPONSE_BYTES,
          ...(skipsTxnData && { skipsTxnData }),
        };
        const attempts =
          requestSource === undefined ? undefined : { context: { requestSource }, sent: 0, isOpen: false };
        const response = await sender.send(region, "RawScan", body, op, attempts);
        if (response === RELOAD) return RELOAD;
        const failed = response.kvs.find(({ error }) => error !== null);
        if (failed?.error) throw refusal("RawScan", failed.error.abort || failed.error.retryable);
        const keys = response.kvs.map(({ key }) => key);
        const lastKey = response.lastKey.length > 0 ? response.lastKey : lastOfFull(keys, limit);
        const page = { pairs: response.kvs, lastKey };
        onPage?.(page);
        return page;
      },
    };
    const pages = scanPages(
      plan,
      withoutHidden(() => deps, false, plan.range.omits),
      reverse,
    );
    return spans === undefined ? pages : spans.over("RawScan", pages);
  }
}
