/** Builds the probe that tests whether a peer serves a region: a scan with limit 0. Pure. */
import { compareBytes, EMPTY_BYTES, nextKey } from "../../base/index.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import type { CommandName } from "../rpc/commands.js";
import type { CachedRegion } from "./cache.js";

export interface Probe {
  readonly command: "RawScan" | "Scan";
  readonly body: { readonly startKey: Uint8Array; readonly endKey: Uint8Array; readonly limit: 0 };
}

/** The fields in which requests name their keys. */
interface Keyed {
  readonly key?: Uint8Array;
  readonly keys?: readonly Uint8Array[];
  readonly pairs?: readonly Keyed[];
  readonly mutations?: readonly Keyed[];
  readonly ranges?: readonly Keyed[];
  readonly primaryKey?: Uint8Array;
  readonly primaryLock?: Uint8Array;
  readonly startKey?: Uint8Array;
  readonly endKey?: Uint8Array;
  readonly reverse?: boolean;
}

export function rangeProbe(isRaw: boolean, { end, start }: WireRange): Probe {
  return { command: isRaw ? "RawScan" : "Scan", body: { startKey: start, endKey: end, limit: 0 } };
}

/** Returns a probe on one of the request's own keys, because access rules may forbid all other keys. */
export function requestProbe(command: CommandName, body: object, region: CachedRegion, mode: KeyMode): Probe {
  const key = keyOf(body) ?? mode.range(EMPTY_BYTES, EMPTY_BYTES).start;
  const start = compareBytes(key, region.startKey) < 0 ? region.startKey : key;
  return rangeProbe(command.startsWith("Raw"), { start, end: nextKey(start) });
}

function keyOf(body: Keyed): Uint8Array | undefined {
  const first = (body.pairs ?? body.mutations ?? body.ranges)?.[0];
  if (first !== undefined) return keyOf(first);
  const lowest = body.reverse === true ? body.endKey : body.startKey;
  return body.key ?? body.keys?.[0] ?? lowest ?? body.primaryKey ?? body.primaryLock;
}
