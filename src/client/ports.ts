/**
 * What a client needs from outside. In production these are a PdClient, an RpcPool and REAL_TIME; a
 * simulator supplies its own and runs the client unchanged.
 */

import type { Timers } from "../base/index.js";
import type { PdReply } from "../format/region/index.js";
import type { CallOptions, LocatedRegion, PdClient, StoreRecord, WithIds } from "../pd_client/index.js";
import type { HasMoved, SendReply } from "./rpc/batch_conn.js";
import type { CommandName } from "./rpc/commands.js";
import type { DirectPort } from "./rpc/direct_port.js";
import type { FeedCall, FeedListener } from "./rpc/feed_call.js";

/** Regions, stores and timestamps. */
export type PdPort = Pick<PdClient, "getRegion" | "getPrevRegion" | "getStore" | "getTimestamps" | "close"> &
  /** Without them, the client holds back neither GC nor the removal of raw versions, and knows of no restore. */
  Partial<Pick<PdClient, "updateServiceGcSafePoint" | "agreeOnCapabilities" | "getHistory">>;

/** A caller's own PD: it is asked with bigints as ids, and answers with `Id`. */
export interface ClientPd<Id extends bigint | number = bigint>
  extends Omit<PdPort, "getRegion" | "getPrevRegion" | "getStore"> {
  getRegion(key: Uint8Array, options?: CallOptions): RegionAnswer<Id>;
  getPrevRegion(key: Uint8Array, options?: CallOptions): RegionAnswer<Id>;
  getStore(id: bigint, options?: CallOptions): Promise<PdReply<WithIds<StoreRecord, Id> | undefined>>;
}

type RegionAnswer<Id> = Promise<PdReply<WithIds<LocatedRegion, Id> | undefined>>;

/** Requests to stores. */
export interface StoreRpc {
  /**
   * Sends a request, whose context is set, to the store at host:port; never rejects. After
   * `timeoutMs` it waits on while parts of an answer are arriving, up to `mostMs`. A request to a
   * silent store ends as soon as `hasMoved` returns true.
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
  /** Whether it asks `hasMoved`. Then the calls on a region also share one search for its leader. */
  readonly noticesSilence?: boolean;
  /** Makes later requests resolve the name again and take new connections. */
  redial?(address: string): void;
  /** The calls for which a store takes the timestamps itself. */
  readonly direct?: DirectPort;
  /** Ends the streams on which no request waits. */
  endIdleStreams?(): void;
  /** Opens a stream of the change feed to a store. Without it, the client has no watches. */
  openFeed?(address: string, listener: FeedListener): FeedCall;
  /** Closes all connections; pending requests fail. */
  close(): void;
}

/** Time and random numbers as dependencies; tests and simulators supply their own. */
export interface BackoffDeps {
  /** Monotonic milliseconds. */
  nowMs(): number;
  /** Resolves after `ms`, or earlier when one of the signals fires. */
  sleep(ms: number, signals: readonly AbortSignal[]): Promise<void>;
  /** A number in [0, 1). */
  random(): number;
}

/** Monotonic time, timers and random numbers. */
export interface ClientTime extends BackoffDeps, Timers {
  /** A timer that `isUpkeep` does not keep the process alive. */
  after(delayMs: number, callback: () => void, isUpkeep?: boolean): () => void;
  /** See Clock.suspendedMs. Without it, locks and jobs take no notice of a suspension. */
  suspendedMs?(): number;
  /** Milliseconds since 1970. Without it, jobs go by PD's time alone. */
  wallMs?(): number;
  /**
   * Present if a test sets the time of timestamps, which then never lags. Calls `listener` whenever that time has
   * run ahead of timers. Returns what ends that.
   */
  onLeap?(listener: () => void): () => void;
  /** Returns bytes that no other client draws. Without it, raw writes have no ids and may run twice. */
  randomBytes?(count: number): Uint8Array;
}
