/** Generates the ids of raw write attempts, and interprets a store's response about such an attempt. */
import { type kvrpcpb, toNumberSaturating } from "../../format/pb/index.js";
import {
  epochFromPb,
  type RegionEpoch,
  WRITE_ID_BYTES,
  WRITE_SERIES_BYTES,
  WRITE_SERIES_IDS,
} from "../../format/region/index.js";
import type { ClientTime } from "../ports.js";
import type { CommandName } from "../rpc/commands.js";

/** The client trusts only this fraction of the time for which a store remembers write ids, to allow for clock drift. */
const TRUSTED_SHARE = 0.9;

export class WriteIds {
  readonly #time: ClientTime;
  readonly #next = new Uint8Array(WRITE_ID_BYTES);
  #number = WRITE_SERIES_IDS;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** Returns a new id, or undefined if ClientTime has no `randomBytes`. */
  next(): Uint8Array | undefined {
    if (this.#number === WRITE_SERIES_IDS) {
      const series = this.#time.randomBytes?.(WRITE_SERIES_BYTES);
      if (series === undefined) return undefined;
      this.#next.set(series);
      this.#number = 0;
    }
    this.#next[WRITE_SERIES_BYTES] = this.#number++;
    return this.#next.slice();
  }
}

/**
 * For an attempt that the store does not report as applied: returns whether the store would still remember it if it had
 * been. In that case the attempt certainly had no effect.
 */
export function isKnownLost(response: kvrpcpb.RawScanResponse, ageMs: number, epoch: RegionEpoch): boolean {
  if (ageMs < TRUSTED_SHARE * toNumberSaturating(response.writesKnownMs)) return true;
  if (!response.writesKnownAfter) return false;
  // The version of a key's Region only grows. conf_ver is comparable only within one version, because a merge moves the
  // key to a Region with its own conf_ver.
  const { confVer, version } = epochFromPb(response.writesKnownAfter);
  return epoch.version === version ? epoch.confVer > confVer : epoch.version > version;
}

/**
 * Reconstructs the response to a request that is known to be applied. A swap is applied only if it found the expected
 * value.
 */
export function appliedResponse(command: CommandName, body: object): object {
  const done = { regionError: null, error: "" };
  if (command !== "RawCompareAndSwap") return done;
  const { previousNotExist, previousValue } = body as kvrpcpb.IRawCASRequest;
  return { succeed: true, previousNotExist, previousValue, ...done };
}
