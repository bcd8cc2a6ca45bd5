/** What the raw commands share: the format of the data, the engine, the clock, the counters. */

import type { Clock } from "../../../base/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { checkApiVersion, checkApiVersionRanges, type RawCommand, type RawFormat } from "../../raw/index.js";
import { type Failure, keyFailure } from "../errors.js";
import type { OnCommand, StorageMetrics } from "../metrics.js";
import type { StorageOptions } from "../options.js";
import type { FeedGaps } from "../region/feed_gaps.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { RequestContext } from "../request.js";
import { millis, pageKey, type SlowCommands } from "../slow_commands.js";
import type { TxnGate } from "./txn_gate.js";

export interface RawDeps {
  readonly format: RawFormat;
  readonly options: StorageOptions;
  readonly kv: KvEngine;
  readonly gate: TxnGate;
  readonly gaps: FeedGaps;
  readonly clock: Clock;
  readonly metrics: StorageMetrics;
  readonly onCommand: OnCommand;
  readonly slow: SlowCommands;
  readonly scheduler: JobScheduler;
}

/** Notes how long a command took; `keys` are its keys, or where its ranges start. */
export function observeCommand(
  { metrics, slow }: RawDeps,
  command: RawCommand,
  keys: readonly Uint8Array[],
  totalMs: number,
): void {
  metrics.observeDuration(command, totalMs);
  if (!slow.isSlow(totalMs)) return;
  const first_key = keys[0] === undefined ? "" : pageKey(keys[0]);
  slow.add({ command, total_ms: millis(totalMs), keys: keys.length, first_key });
}

/** Seconds since the epoch by the wall clock: TTLs are compared with it, as in TiKV. */
export function nowSeconds(clock: Clock): number {
  return Math.floor(clock.nowMs() / 1000);
}

/** Checks API version and key mode; these come before everything else. */
export function versionFailure(
  deps: RawDeps,
  ctx: RequestContext,
  command: RawCommand,
  keys: readonly Uint8Array[],
): Failure | undefined {
  const check = { storage: deps.options.apiVersion, request: ctx.apiVersion, command };
  const text = checkApiVersion(check, keys);
  return text === undefined ? undefined : keyFailure(text);
}

/** As `versionFailure`, for commands on ranges. */
export function rangeVersionFailure(
  deps: RawDeps,
  ctx: RequestContext,
  command: RawCommand,
  ranges: readonly KeySpan[],
): Failure | undefined {
  const check = { storage: deps.options.apiVersion, request: ctx.apiVersion, command };
  const text = checkApiVersionRanges(check, ranges);
  return text === undefined ? undefined : keyFailure(text);
}
