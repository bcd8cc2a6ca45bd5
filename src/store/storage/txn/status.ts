/**
 * The state of the transactions on this store, as JSON for people: GET /txn of the status server,
 * and `rutile ctl txn`. Timestamps are strings, since JSON's numbers do not hold them; keys are
 * hex.
 */

import type { ContendedKey } from "../lock/contended_keys.js";
import type { ResolvedTsView } from "../resolved_ts/metrics.js";
import { pageKey } from "../slow_commands.js";
import type { Running } from "./admission.js";
import type { TxnGauges } from "./metrics.js";
import type { LockWait } from "./types.js";

/** Commands and lock waits that are listed, the oldest of each; all are counted. */
export const COMMANDS_SHOWN = 64;
const WAITS_SHOWN = 256;
export const CONTENDED_SHOWN = 20;

/** What the answer is made of. */
export interface TxnStatusSources {
  readonly gauges: TxnGauges;
  /** By the monotonic clock, ms. */
  readonly nowMs: number;
  readonly oldestCommands: readonly Running[];
  readonly latches: { readonly held: number; readonly waiting: number };
  readonly lockWaits: readonly LockWait[];
  readonly contended: readonly ContendedKey[];
  readonly detector: {
    readonly role: string;
    readonly edges: number;
    readonly metrics: { readonly deadlocks: number };
  };
  readonly pessimisticLocks: { readonly count: number; readonly bytes: number };
  /** undefined without GC. */
  readonly gcSafePoint: bigint | undefined;
  readonly resolvedTs: ResolvedTsView;
}

/** Returns the JSON value. */
export function txnStatus(from: TxnStatusSources): object {
  const { detector, gauges, lockWaits, resolvedTs } = from;
  const { memory, memoryLocks, pessimisticLocks, runningCommands } = gauges;
  return {
    commands: {
      running: runningCommands,
      memory_bytes: memory.usedBytes,
      memory_quota_bytes: memory.maxBytes,
      oldest: from.oldestCommands.map(({ command, ctx, keys, startedMs }) => ({
        command: command.tag,
        region_id: ctx.regionId,
        keys: keys.length,
        first_key: keys[0] === undefined ? null : pageKey(keys[0]),
        age_ms: Math.round(from.nowMs - startedMs),
      })),
    },
    latches: from.latches,
    lock_waits_total: lockWaits.length,
    lock_waits: lockWaits.slice(0, WAITS_SHOWN).map(({ key, txn, waitForTxn, waitMs }) => ({
      txn: txn.toString(),
      wait_for_txn: waitForTxn.toString(),
      key: pageKey(key),
      wait_ms: Math.round(waitMs),
    })),
    contended_keys: from.contended.map(({ conflicts, key, lastMs, waits }) => ({
      key: pageKey(key),
      conflicts,
      waits,
      quiet_ms: Math.max(0, Math.round(from.nowMs - lastMs)),
    })),
    deadlocks: { role: detector.role, edges: detector.edges, found: detector.metrics.deadlocks },
    prewrites_in_memory: { count: memoryLocks.count, min_ts: textOf(memoryLocks.minTs) },
    pessimistic_locks_in_memory: { ...from.pessimisticLocks, ...pessimisticLocks },
    max_ts: gauges.maxTs.toString(),
    max_ts_limit: textOf(gauges.maxTsLimit),
    gc: { safe_point: textOf(from.gcSafePoint) },
    resolved_ts: {
      min: textOf(resolvedTs.all?.ts),
      min_region: resolvedTs.all?.regionId ?? null,
      regions: resolvedTs.resolved,
      regions_without: resolvedTs.unresolved,
    },
  };
}

const textOf = (ts: bigint | undefined): string | null => ts?.toString() ?? null;
