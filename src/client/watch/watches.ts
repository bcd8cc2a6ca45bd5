/** The watches of one client: starts them, drives them from one timer, and ends them when the client closes. */
import { setMaxListeners } from "node:events";
import { HOUR_MS } from "../../base/index.js";
import type { ClientParts } from "../connect.js";
import { type ClientError, closedError } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import type { WatchBarrier } from "../region/watch_barrier.js";
import type { Transactions } from "../txn/transactions.js";
import { TICK_MS } from "./advance_pace.js";
import { watchUnsupported } from "./errors.js";
import { OpenWatch } from "./open_watch.js";
import type { FeedDeps } from "./range_feed.js";
import { FeedStreams } from "./streams.js";
import type { WatchPlan } from "./types.js";

/** Even a watch that needs no tick has a timer, which keeps the process alive. */
const REST_MAX_MS = HOUR_MS;

/** For a client that watches raw pairs. */
export interface RawWatching {
  readonly parts: ClientParts;
  /** The client's raw writes wait at this barrier. */
  readonly gate: WatchBarrier;
  /** Throws if its raw pairs have no change feed. */
  readonly admit: () => void;
}

export class Watches {
  readonly mode: KeyMode;
  readonly #deps: FeedDeps;
  readonly #raw: RawWatching | undefined;
  readonly #open = new Set<OpenWatch>();
  #cancelTick: (() => void) | undefined;
  #isTickNear = false;
  #closedBy: ClientError | undefined;

  /** Without `raw`, it watches the pairs of transactions. */
  constructor(transactions: Transactions, raw?: RawWatching) {
    const { context, resolver } = transactions.machinery;
    const parts = raw?.parts ?? context.parts;
    const streams = new FeedStreams(parts.rpc, parts.clusterId);
    this.mode = parts.mode;
    this.#deps = { parts, isRaw: raw !== undefined, context, resolver, streams };
    this.#raw = raw;
  }

  /** Begins a watch. Throws WatchUnsupported, or Closed. */
  begin(plan: WatchPlan): OpenWatch {
    if (this.#closedBy !== undefined) throw this.#closedBy;
    this.#raw?.admit();
    if (this.#deps.parts.rpc.openFeed === undefined) {
      throw watchUnsupported("the client's port to the stores has no openFeed", "");
    }
    const { range, signal } = plan;
    const onAbort = (): void => watch.close();
    const onEnded = (): void => {
      signal?.removeEventListener("abort", onAbort);
      this.#open.delete(watch);
      if (this.#open.size === 0) this.#stopTicks();
    };
    const watch = new OpenWatch(plan, this.#deps, { needsTick: this.#needsTick, onEnded });
    this.#open.add(watch);
    this.#needsTick();
    // A store stamps raw writes from a cached batch of timestamps that may be older than the watch. It fetches a new
    // batch before it initializes a subscription, so raw writes wait until the watch is ready.
    this.#raw?.gate.shut(watch.ready, range);
    if (signal instanceof EventTarget) setMaxListeners(0, signal);
    if (signal?.aborted === true) onAbort();
    else signal?.addEventListener("abort", onAbort);
    return watch;
  }

  /** Ends all watches without an error for their readers. */
  close(): void {
    this.#closedBy ??= closedError();
    for (const watch of [...this.#open]) watch.close(this.#closedBy);
  }

  /** Makes the readers of all watches, and of later ones, throw `reason`. */
  abort(reason: ClientError): void {
    this.#closedBy ??= reason;
    for (const watch of [...this.#open]) watch.fail(reason);
  }

  readonly #needsTick = (): void => {
    if (!this.#isTickNear) this.#scheduleTick(TICK_MS);
  };

  #scheduleTick(delayMs: number): void {
    this.#stopTicks();
    if (this.#open.size === 0) return;
    this.#isTickNear = delayMs <= TICK_MS;
    this.#cancelTick = this.#deps.parts.time.after(Math.max(TICK_MS, delayMs), () => {
      let waitMs = REST_MAX_MS;
      for (const watch of this.#open) waitMs = Math.min(waitMs, watch.tick());
      this.#scheduleTick(waitMs);
    });
  }

  #stopTicks(): void {
    this.#cancelTick?.();
    this.#cancelTick = undefined;
    this.#isTickNear = false;
  }
}
