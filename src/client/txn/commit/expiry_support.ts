/**
 * Makes sure that a value never outlives its expiry because a store did not understand it. TiKV
 * would take the ops that carry one for plain puts, so the client asks a store
 * before it sends the first one. One answer holds for the cluster: TiKV and Rutile do not share one.
 */
import { fromBigInt } from "../../../format/pb/index.js";
import type { ClientParts } from "../../connect.js";
import { ClientError } from "../../errors.js";
import type { Backoffer } from "../../region/backoff.js";

/** Returns the error of a commit with an expiry that a store cannot keep. */
function expiryUnsupported(startTs: bigint): ClientError {
  const cause = "it has a value that expires, which the store does not support";
  const message = `transaction ${startTs} is not committed: ${cause}`;
  const remedy = "Use Rutile's stores, or write the value without ttlSeconds.";
  return new ClientError("RUTILE:Client:Refused", message, { remedy });
}

export class ExpirySupport {
  readonly #sender: ClientParts["sender"];
  /** Only a yes is remembered: an upgrade can change a no. */
  #isKnown = false;

  constructor(sender: ClientParts["sender"]) {
    this.#sender = sender;
  }

  /** Throws Refused unless the store of `key` keeps expiries. */
  async check(key: Uint8Array, startTs: bigint, op: Backoffer): Promise<void> {
    if (this.#isKnown) return;
    const body = { key, version: fromBigInt(startTs), needExpiry: true };
    const { keepsExpiry } = await this.#sender.sendTo(key, "Get", body, op);
    if (!keepsExpiry) throw expiryUnsupported(startTs);
    this.#isKnown = true;
  }
}
