/** What all transactions of one client share. */

import { beforeEnd, type ClientParts, newBackoffer, untilAnswered } from "../connect.js";
import { TXN_BATCH_BYTES_MAX, type TxnClientOptions } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import type { CachedRegion } from "../region/cache.js";
import { type ChunkLimit, type Keyed, sendChunks } from "../region/chunks.js";
import { Gate } from "../region/gate.js";
import type { Attempts, RELOAD } from "../region/request.js";
import type { OperationOptions } from "../types.js";
import { Background } from "./commit/background.js";
import { ExpirySupport } from "./commit/expiry_support.js";
import { GcHold } from "./gc_hold.js";

const KEYS_LIMIT: ChunkLimit<Keyed> = {
  itemsMax: Number.POSITIVE_INFINITY,
  bytesMax: TXN_BATCH_BYTES_MAX,
  sizeOf: ({ key }) => key.length,
};

/** Returns the attempts of a request that has not been sent. */
export function freshAttempts(): Attempts {
  return { sent: 0, isOpen: false };
}

export class TxnClientContext {
  readonly parts: ClientParts;
  readonly options: TxnClientOptions;
  readonly background: Background;
  readonly gcHold: GcHold;
  readonly expirySupport: ExpirySupport;
  /** Fires when the client is closed. */
  readonly closing: AbortSignal;
  readonly #gate = new Gate();

  constructor(parts: ClientParts, options: TxnClientOptions, closing: AbortSignal) {
    this.parts = parts;
    this.options = options;
    this.background = new Background(options.backgroundMax, parts.time, options.log);
    this.gcHold = new GcHold(options.gcHoldMaxMs, { ...parts, log: options.log });
    this.expirySupport = new ExpirySupport(parts.sender);
    this.closing = closing;
  }

  /** Returns the retries of one operation; throws if the client is closed. */
  newOp(operation: OperationOptions = {}): Backoffer {
    const op = newBackoffer(this.options, this.parts.time, operation, this.closing);
    op.check();
    return op;
  }

  /** Returns the retries of background work. */
  backgroundOp(): Backoffer {
    return this.newOp({ timeoutMs: this.options.backgroundTimeoutMs });
  }

  /** Returns a new timestamp. */
  timestamp(op: Backoffer): Promise<bigint> {
    const opening = this.#gate.opening();
    if (opening === undefined) return this.#askTimestamp(op);
    return beforeEnd(op, this.parts.time, opening).then(() => this.#askTimestamp(op));
  }

  /** Returns a new timestamp below those of all later calls of timestamp(), even if PD fails at first. */
  leadingTimestamp(op: Backoffer): Promise<bigint> {
    const ts = beforeEnd(op, this.parts.time, this.#askTimestamp(op));
    this.#gate.shut(ts);
    return ts;
  }

  async #askTimestamp(op: Backoffer): Promise<bigint> {
    const ts = await untilAnswered(op, () => this.parts.pd.getTimestamps(1));
    this.gcHold.onTimestamp(ts);
    return ts;
  }

  /** Sends keys to their regions, in requests of at most TXN_BATCH_BYTES_MAX; see sendChunks(). */
  sendKeys(
    keys: readonly Uint8Array[],
    op: Backoffer,
    send: (
      region: CachedRegion,
      keys: Uint8Array[],
      op: Backoffer,
    ) => Promise<object | typeof RELOAD>,
    settle = false,
  ): Promise<void> {
    const items = keys.map((key) => ({ key }));
    const { concurrencyMax } = this.options;
    const deps = { locator: this.parts.locator, op, concurrencyMax, settle };
    return sendChunks(items, KEYS_LIMIT, deps, (region, part, partOp) => {
      const partKeys = part.map(({ key }) => key);
      return send(region, partKeys, partOp);
    });
  }
}
