/**
 * Estimates how many keys a batch read can request so that its response stays within a few MiB. A store returns all
 * requested keys, however large. The estimate comes from recent responses. Pure.
 */
import { RESPONSE_BYTES } from "../options/client.js";

export class ResponseSizes {
  /** The estimated bytes per pair, erring high: it rises at once, and falls by at most half per response. */
  #pairBytes = 0;

  /** Records that the response to a request for `asked` pairs (at least 1) held `bytes`. */
  note(asked: number, bytes: number): void {
    this.#pairBytes = Math.max(bytes / asked, this.#pairBytes / 2);
  }

  /** Returns how many pairs to request, from 1 to `most`. */
  fit(most: number): number {
    return Math.max(1, Math.min(most, Math.floor(RESPONSE_BYTES / this.#pairBytes)));
  }
}
