/** Logs and keeps commands that took long, with what they cost. */

import type { Logger } from "../../../base/index.js";
import { printWireKey, wireKeyOf } from "../../../format/codec/index.js";
import type { MvccCf, Statistics } from "../../mvcc/index.js";
import { millis, pageKey, type SlowCommands } from "../slow_commands.js";
import type { ExecDetails, TxnContext } from "./types.js";

/** A command or read that has ended. */
export interface SlowCandidate {
  readonly ctx: TxnContext;
  readonly command: { readonly tag: string };
  readonly keys: ArrayLike<Uint8Array>;
  readonly details: ExecDetails;
}

/** Logs and keeps a command that took `slow-log-threshold` or longer. */
export function logIfSlow(
  { logger, slow }: { readonly logger: Logger; readonly slow: SlowCommands },
  { ctx, command, keys, details }: SlowCandidate,
  totalMs: number,
): void {
  if (!slow.isSlow(totalMs)) return;
  const { statistics } = details;
  const first = keys[0];
  const fields = {
    command: command.tag,
    region_id: ctx.regionId,
    keys: keys.length,
    first_key: first === undefined ? "" : pageKey(first),
    total_ms: millis(totalMs),
    latch_wait_ms: millis(details.latchWaitMs),
    snapshot_wait_ms: millis(details.waitMs),
    process_ms: millis(details.processMs),
    write_ms: millis(details.writeMs),
    lock_wait_ms: millis(details.lockWaitMs),
    total_versions: statistics.totalVersions,
    processed_versions: statistics.write.processedKeys,
    processed_bytes: statistics.processedSize,
    lock_scan: scanOf(statistics, "lock"),
    write_scan: scanOf(statistics, "write"),
    default_scan: scanOf(statistics, "default"),
  };
  logger.warn("slow command", {
    ...fields,
    first_key: first === undefined ? "" : keyText(wireKeyOf(first), command.tag),
  });
  slow.add(fields);
}

/** A later page of a scan begins at the last key and a zero byte, which would turn its text into hex. */
function keyText(key: Uint8Array, tag: string): string {
  const text = printWireKey(key);
  const isLaterPage = tag === "scan" && key.length > 1 && key.at(-1) === 0 && text.endsWith("00");
  return isLaterPage ? `after ${printWireKey(key.subarray(0, -1))}` : text;
}

/** Returns the operations on a column family that were used: "get 1 next 3 seek 1". */
function scanOf(statistics: Statistics, cf: MvccCf): string {
  const { get, next, prev, seek, seekForPrev } = statistics.of(cf);
  const done = { get, next, prev, seek, seek_for_prev: seekForPrev };
  return Object.entries(done)
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${what} ${count}`)
    .join(" ");
}
