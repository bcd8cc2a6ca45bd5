/** Ids for the attempts at raw writes, and what a store's word on such an attempt means. */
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

/** The share of a store's memory that a client relies on. The rest is for clocks that run at different speeds. */
const TRUSTED_SHARE = 0.9;

export class WriteIds {
  readonly #time: ClientTime;
  readonly #next = new Uint8Array(WRITE_ID_BYTES);
  #number = WRITE_SERIES_IDS;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** Returns a new id; undefined if the time has no source for them. */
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

/** Returns whether a store that has not applied an attempt of this age and epoch would remember if it had. */
export function isKnownLost(answer: kvrpcpb.RawScanResponse, ageMs: number, epoch: RegionEpoch): boolean {
  if (ageMs < TRUSTED_SHARE * toNumberSaturating(answer.writesKnownMs)) return true;
  if (!answer.writesKnownAfter) return false;
  // The version of a key's Region only grows. conf_ver compares only within one version: a merge brings another's.
  const { confVer, version } = epochFromPb(answer.writesKnownAfter);
  return epoch.version === version ? epoch.confVer > confVer : epoch.version > version;
}

/** Returns the response to a request that was applied. A swap writes only if it finds what it expects. */
export function appliedAnswer(command: CommandName, body: object): object {
  const done = { regionError: null, error: "" };
  if (command !== "RawCompareAndSwap") return done;
  const { previousNotExist, previousValue } = body as kvrpcpb.IRawCASRequest;
  return { succeed: true, previousNotExist, previousValue, ...done };
}
