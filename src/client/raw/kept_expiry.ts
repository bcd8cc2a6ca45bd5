/**
 * Lets a compare-and-swap keep the expiry of its key. A Rutile store keeps it exactly if the request asks. Other stores
 * accept only a TTL relative to now, so the request also carries the seconds that remained just before. There, each
 * swap may shift the expiry by a second.
 */

import { rethrowAssertion } from "../../base/index.js";
import { API_VERSION } from "../../format/codec/index.js";
import { KEEP_TTL_SOURCE, toNumberSaturating } from "../../format/pb/index.js";
import { ClientError } from "../errors.js";
import type { Backoffer } from "../region/backoff.js";
import type { Attempts } from "../region/request.js";
import { storeVersionIn } from "../region/store_version.js";
import type { RawRequests } from "./requests.js";

/** Returns the attempt state for a swap that asks the store to keep the expiry. */
export function keepingAttempts(): Attempts {
  return { context: { requestSource: KEEP_TTL_SOURCE }, sent: 0, isOpen: false };
}

export class KeptExpiry {
  readonly #requests: RawRequests;
  /** Whether the stores support TTLs; undefined until one has been asked. */
  #hasTtl: boolean | undefined;

  constructor(requests: RawRequests) {
    this.#requests = requests;
    if (requests.parts.mode.apiVersion === API_VERSION.V2) this.#hasTtl = true;
  }

  /** Returns the seconds until a key expires; 0: never; undefined: the key is known to be missing. */
  async secondsLeft(key: Uint8Array, op: Backoffer): Promise<number | undefined> {
    // TiKV crashes if it is asked for a TTL while TTLs are disabled.
    this.#hasTtl ??= await this.#askStore(key, op);
    if (!this.#hasTtl) return 0;
    const { options, parts } = this.#requests;
    const response = await parts.sender.sendTo(key, "RawGetKeyTTL", { key, cf: options.cf }, op);
    return response.notFound ? undefined : toNumberSaturating(response.ttl);
  }

  /** A V1 client works with both V1 and V1TTL stores. A store reveals which it is when it refuses an API V2 request. */
  async #askStore(key: Uint8Array, op: Backoffer): Promise<boolean> {
    const attempts = { context: { apiVersion: API_VERSION.V2 }, sent: 0, isOpen: false };
    try {
      await this.#requests.parts.sender.sendTo(key, "RawGet", { key }, op, attempts);
      return true;
    } catch (error) {
      rethrowAssertion(error);
      const version = error instanceof ClientError ? storeVersionIn(error.message) : undefined;
      if (version === undefined) throw error;
      return version !== "V1";
    }
  }
}
