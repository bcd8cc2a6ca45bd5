/** The state that all transactions of one client share. */

import { RecentMap } from "../../base/index.js";
import { tsPhysical } from "../../format/codec/index.js";
import { PD_CLIENT_DEFAULTS } from "../../pd_client/index.js";
import { type ClientParts, newBackoffer, untilAnswered } from "../connect.js";
import { closedError, invalidArgument } from "../errors.js";
import { TXN_BATCH_BYTES_MAX, type TxnClientOptions } from "../options/txn.js";
import type { ClientTime } from "../ports.js";
import { type Backoffer, beforeEnd } from "../region/backoff.js";
import { type ChunkLimit, type Keyed, type SendKeys, sendChunks } from "../region/chunks.js";
import type { Attempts } from "../region/request.js";
import { WatchBarrier } from "../region/watch_barrier.js";
import type { OperationOptions } from "../types.js";
import { AddCounts } from "./add/counts.js";
import { Background } from "./commit/background.js";
import { ExpirySupport } from "./commit/expiry_support.js";
import { PrefetchedTimestamps } from "./direct/prefetched_timestamps.js";
import { GcHold } from "./gc_hold.js";
import { HistoryCheck } from "./history.js";
import { fence, fenceStamped } from "./lock/fence.js";
import { LargeWrites } from "./order/large_writes.js";
import { OwnHolders } from "./order/own_calls.js";
import { KeyPlaces } from "./order/places.js";
import { UndeterminedWrites } from "./order/undetermined.js";
import { CallWindow } from "./order/window.js";

export const KEYS_LIMIT: ChunkLimit<Keyed> = {
  itemsMax: Number.POSITIVE_INFINITY,
  bytesMax: TXN_BATCH_BYTES_MAX,
  sizeOf: ({ key }) => key.length,
};

const CONFLICT_KEYS_MAX = 256;
/** The longest wait for PD's clock to reach a timestamp in the future. */
const AHEAD_MAX_MS = 60_000;
/** A cluster's PD advances the physical part of its timestamps in steps of this size. */
export const CLOCK_STEP_MS = 50;

/** Returns the attempt state of a request that has not been sent yet. */
export function freshAttempts(): Attempts {
  return { sent: 0, isOpen: false };
}

export class TxnClientContext {
  readonly parts: ClientParts;
  readonly options: TxnClientOptions;
  readonly background: Background;
  readonly commits = new RunningCommits();
  readonly holders = new OwnHolders();
  /** The retries that hold a key or wait for it. */
  readonly retrying: KeyPlaces;
  /** The transactions that wait for their first lock. */
  readonly locking: KeyPlaces;
  /** By map key: the last time that a retry or a collection's direct write conflicted on the key. */
  readonly retryConflictsMs = new RecentMap<string, number>(CONFLICT_KEYS_MAX);
  readonly addCounts = new AddCounts();
  readonly prefetched = new PrefetchedTimestamps();
  readonly undetermined = new UndeterminedWrites((startTs, keys, op) =>
    startTs === 0n ? fenceStamped(this, op) : fence({ startTs, keys, minCommitTs: 0n }, this, op),
  );
  readonly window: CallWindow;
  /** Limits the bytes in flight. A write enters it before `window`. */
  readonly largeWrites: LargeWrites;
  /** A separate limit for transactions that hold locks: the writes in `largeWrites` may be waiting for those locks. */
  readonly largeWritesOfHolders: LargeWrites;
  readonly gcHold: GcHold;
  readonly history: HistoryCheck;
  readonly expirySupport: ExpirySupport;
  /** Fires when the client is closed. */
  readonly closing: AbortSignal;
  readonly #barrier = new WatchBarrier();
  /** The greatest timestamp that PD has given to this client. */
  #newestTs = 0n;
  #lastAsked: Promise<unknown> | undefined;

  constructor(parts: ClientParts, options: TxnClientOptions, closing: AbortSignal) {
    this.parts = parts;
    this.options = options;
    this.background = new Background(options.backgroundMax, parts.time, options.log);
    this.retrying = new KeyPlaces(options.pendingMax);
    this.locking = new KeyPlaces(options.pendingMax);
    this.window = new CallWindow(options.pendingMax, parts.time);
    this.largeWrites = new LargeWrites(options.pendingMax, parts.time);
    this.largeWritesOfHolders = new LargeWrites(options.pendingMax, parts.time);
    this.gcHold = new GcHold(options.gcHoldMaxMs, { ...parts, log: options.log });
    this.history = new HistoryCheck(parts.pd, this.gcHold);
    this.expirySupport = new ExpirySupport(parts.sender);
    this.closing = closing;
  }

  /**
   * Returns the Backoffer of a new operation, which holds its deadline and retry budget. Throws if the client is
   * closed.
   */
  newOp(operation: OperationOptions = {}): Backoffer {
    const op = newBackoffer(this.options, this.parts.time, operation, this.closing);
    op.check();
    return op;
  }

  /** Returns a Backoffer for background work. */
  backgroundOp(): Backoffer {
    return this.newOp({ timeoutMs: this.options.backgroundTimeoutMs });
  }

  /** Whether new timestamps currently wait for a leadingTimestamp(). */
  get holdsTimestamps(): boolean {
    return this.#barrier.opening() !== undefined;
  }

  /** The latest timestamp request, while it is in flight. PD responds in order. It never rejects. */
  get lastAsked(): Promise<unknown> | undefined {
    return this.#lastAsked;
  }

  /** Returns a new timestamp. */
  timestamp(op: Backoffer): Promise<bigint> {
    const opening = this.#barrier.opening();
    if (opening === undefined) return this.#requestTimestamp(op);
    return beforeEnd(op, this.parts.time, opening).then(() => this.#requestTimestamp(op));
  }

  /**
   * Returns a new timestamp that is below the result of every later timestamp() call, even if its request needs
   * retries. The request is sent once `after` has resolved.
   */
  leadingTimestamp(op: Backoffer, after?: Promise<void>): Promise<bigint> {
    const ask = (): Promise<bigint> => this.#requestTimestamp(op);
    const ts = beforeEnd(op, this.parts.time, after?.then(ask) ?? ask());
    this.#barrier.shut(ts);
    return ts;
  }

  /**
   * Waits until the cluster's time has reached `ts`. A read in the future would force stores to commit above it, where
   * other readers would not see the commits yet. Throws InvalidArgument at once if the wait would be too long.
   */
  async reach(ts: bigint, op: Backoffer): Promise<void> {
    while (ts > this.#newestTs) {
      const nowTs = await this.timestamp(op);
      if (ts <= nowTs) return;
      const aheadMs = Number(tsPhysical(ts) - tsPhysical(nowTs));
      if (aheadMs >= Math.min(op.leftMs(), AHEAD_MAX_MS)) {
        const ahead = `the timestamp ${ts} is ${aheadMs} ms ahead of the cluster's current time`;
        throw invalidArgument(`${ahead}, expected a timestamp returned by timestamp() or by a commit`);
      }
      await this.sleep(Math.max(aheadMs, CLOCK_STEP_MS), op);
    }
  }

  /** Waits for `ms`. Throws if the operation has timed out or was aborted by then. */
  async sleep(ms: number, op: Backoffer): Promise<void> {
    await this.parts.time.sleep(ms, op.signal ? [this.closing, op.signal] : [this.closing]);
    op.check();
  }

  async #requestTimestamp(op: Backoffer): Promise<bigint> {
    const ts = await untilAnswered(op, () => {
      const asked = this.parts.pd.getTimestamps(1);
      this.#lastAsked = asked;
      void asked.then(() => {
        if (this.#lastAsked === asked) this.#lastAsked = undefined;
      });
      // Most operations have a later deadline than the shared request to PD, and so need no timer of their own.
      const sharedMs = this.options.pdTimeoutMs ?? PD_CLIENT_DEFAULTS.requestTimeoutMs;
      return op.signal || op.leftMs() < sharedMs ? op.join(asked) : asked;
    });
    this.onTimestamp(ts);
    return ts;
  }

  /** Records a timestamp that PD has just issued, either to this client or to a store on its behalf. */
  onTimestamp(ts: bigint): void {
    if (ts > this.#newestTs) this.#newestTs = ts;
    this.gcHold.onTimestamp(ts);
  }

  /** Sends keys to their regions, in requests of at most TXN_BATCH_BYTES_MAX; see sendChunks(). */
  sendKeys(keys: readonly Uint8Array[], op: Backoffer, send: SendKeys, settle = false): Promise<void> {
    const items = keys.map((key) => ({ key }));
    const { concurrencyMax } = this.options;
    const deps = { locator: this.parts.locator, op, concurrencyMax, settle };
    return sendChunks(items, KEYS_LIMIT, deps, (region, part, partOp) => {
      const partKeys = part.map(({ key }) => key);
      return send(region, partKeys, partOp);
    });
  }
}

/** Counts the commits in flight, which a client lets finish before it closes. */
class RunningCommits {
  #count = 0;
  #isClosed = false;
  readonly #drained = new AbortController();

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Throws Closed during close(), because a commit that began then could be cut off with an unknown outcome. */
  begin(): void {
    if (this.#isClosed) throw closedError();
    this.#count++;
  }

  end(): void {
    if (--this.#count === 0 && this.#isClosed) this.#drained.abort();
  }

  /** Refuses new commits, and waits at most `ms` for the commits in flight. */
  async close(ms: number, time: ClientTime): Promise<void> {
    this.#isClosed = true;
    if (this.#count > 0) await time.sleep(ms, [this.#drained.signal]);
  }
}
