/**
 * How many keys a batch read may name so that its response stays within a few MiB: a store answers for all of them.
 * Estimated from the sizes of recent responses. Pure.
 */
import { ANSWER_BYTES } from "../options/client.js";

export class ResponseSizes {
  /**
   * Estimated bytes per pair, on the high side: rises at once, falls by at most half per answer.
   */
  #pairBytes = 0;

  /** Records that the response to a request for `asked` pairs (at least 1) held `bytes`. */
  note(asked: number, bytes: number): void {
    this.#pairBytes = Math.max(bytes / asked, this.#pairBytes / 2);
  }

  /** Returns how many pairs to request, from 1 to `most`. */
  fit(most: number): number {
    return Math.max(1, Math.min(most, Math.floor(ANSWER_BYTES / this.#pairBytes)));
  }
}
