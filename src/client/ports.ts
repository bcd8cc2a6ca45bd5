/**
 * What a client needs from outside. In production these are a PdClient, an RpcPool and REAL_TIME; a
 * simulator supplies its own and runs the client unchanged.
 */

import type { PdClient } from "../pd_client/index.js";
import type { HasMoved, SendReply } from "./rpc/batch_conn.js";
import type { CommandName } from "./rpc/commands.js";
import type { DirectPort } from "./rpc/direct_port.js";
import type { FeedCall, FeedListener } from "./rpc/feed_call.js";

/** Regions, stores and timestamps. */
export type PdPort = Pick<PdClient, "getRegion" | "getPrevRegion" | "getStore" | "getTimestamps" | "close"> &
  /** Without them, the client holds back neither GC nor the removal of raw versions, and knows of no restore. */
  Partial<Pick<PdClient, "updateServiceGcSafePoint" | "agreeOnFeeds" | "getHistory">>;

/** The interface for sending requests to stores. */
export interface StoreRpc {
  /**
   * Sends a request, whose context is already set, to the store at host:port. The promise never rejects. After
   * `timeoutMs`, the call continues to wait while parts of a response are arriving, up to `mostMs`. A request to an
   * unresponsive store ends as soon as `hasMoved` returns true.
   */
  send(
    address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
    mostMs?: number,
    hasMoved?: HasMoved,
  ): Promise<SendReply>;
  /** Whether send() calls `hasMoved`. If so, the calls on a region also share one search for the region's leader. */
  readonly noticesSilence?: boolean;
  /** Makes later requests resolve the host name again and use new connections. */
  redial?(address: string): void;
  /** The calls for which the store obtains the timestamps itself. */
  readonly direct?: DirectPort;
  /** Ends the streams that have no pending requests. */
  endIdleStreams?(): void;
  /** Opens a change feed stream to a store. Without this method, the client does not support watches. */
  openFeed?(address: string, listener: FeedListener): FeedCall;
  /** Closes all connections; pending requests fail. */
  close(): void;
}

/** Time and random numbers as dependencies; tests and simulators supply their own. */
export interface BackoffDeps {
  /** Returns the monotonic time, in ms. */
  nowMs(): number;
  /** Resolves after `ms`, or earlier when one of the signals fires. */
  sleep(ms: number, signals: readonly AbortSignal[]): Promise<void>;
  /** Returns a random number in [0, 1). */
  random(): number;
}

/** Monotonic time, timers and random numbers. */
export interface ClientTime extends BackoffDeps {
  /** Starts a timer. If `isUpkeep` is true, the timer does not keep the process alive. */
  after(delayMs: number, callback: () => void, isUpkeep?: boolean): () => void;
  /** See Clock.suspendedMs. Without this method, locks and jobs do not detect a suspension. */
  suspendedMs?(): number;
  /** Returns the milliseconds since 1970. Without this method, jobs use only PD's time. */
  wallMs?(): number;
  /**
   * Present if a test controls the clock that timestamps are based on; that clock then never lags. Calls `listener`
   * whenever that clock has run ahead of the timers. Returns a function that removes the listener.
   */
  onLeap?(listener: () => void): () => void;
  /**
   * Returns random bytes that no other client generates. Without this method, raw writes have no ids and may be applied
   * twice.
   */
  randomBytes?(count: number): Uint8Array;
}
