/** Dependencies that the parts of transactional storage share, and snapshots on the leader. */

import { type Clock, type Logger, ok, type Timers } from "../../../base/index.js";
import type { OpenVersionScan } from "../../mvcc/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import type { OnCommand, StorageMetrics } from "../metrics.js";
import type { StorageOptions } from "../options.js";
import type { KvEngine, RegionSnapshot } from "../region/kv_engine.js";
import type { RegionSpan } from "../region/span.js";
import type { ReadReply } from "../request.js";
import type { SlowCommands } from "../slow_commands.js";
import type { TxnMetrics } from "./metrics.js";
import type { TxnContext } from "./types.js";

export interface TxnDeps {
  readonly options: StorageOptions;
  readonly kv: KvEngine;
  readonly router: RegionRouter;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Calls back in a later turn of the event loop. */
  readonly nextTurn: (next: () => void) => void;
  readonly logger: Logger;
  readonly metrics: StorageMetrics;
  readonly onCommand: OnCommand;
  readonly txnMetrics: TxnMetrics;
  readonly slow: SlowCommands;
  readonly concurrencyManager: ConcurrencyManager;
  readonly openScan: OpenVersionScan;
}

/** A snapshot of a region's leader, and the term in which it led when the request came. */
export interface LeaderSnapshot {
  readonly peer: ReadDelegate;
  readonly term: bigint;
  readonly snapshot: RegionSnapshot;
  /** All Regions of the snapshot, if it has several. */
  readonly span?: RegionSpan | undefined;
}

/**
 * Checks the context and takes a snapshot on the leader, for commands that may write: a write with
 * this term is refused if another peer has led since the snapshot. The caller checks the keys.
 */
export function openOnLeader(kv: KvEngine, ctx: TxnContext): ReadReply<LeaderSnapshot> {
  const { span } = ctx;
  return kv.readAsLeader<LeaderSnapshot>(
    ctx,
    (peer) => (span && kv.spanFailure(span)) ?? ok({ peer, term: peer.term, span, snapshot: kv.snapshot(peer, span) }),
  );
}

/** Deadline of requests that name none, ms: TiKV's DEFAULT_EXECUTION_DURATION_LIMIT. */
const DEFAULT_EXECUTION_MS = 24 * 3600 * 1000;

/** Returns the deadline by the monotonic clock; after it no client waits for the answer. */
export function deadlineOf({ maxExecutionMs }: TxnContext, nowMs: number): number {
  return nowMs + (maxExecutionMs > 0 ? maxExecutionMs : DEFAULT_EXECUTION_MS);
}
