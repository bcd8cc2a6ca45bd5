/**
 * Refuses timestamps from before the store's history began. A restore writes every key anew, so at an earlier timestamp
 * the store would show no keys. A watch from there would miss deletions, and report puts that nobody made.
 */
import { FIRST_REAL_TS } from "../../format/codec/index.js";
import type { PdReply } from "../../format/region/index.js";
import type { History } from "../../pd_client/index.js";
import { untilAnswered } from "../connect.js";
import type { PdPort } from "../ports.js";
import type { Backoffer } from "../region/backoff.js";
import { GcTooEarlyError } from "./errors.js";
import type { GcHold } from "./gc_hold.js";

export class HistoryCheck {
  readonly #pd: PdPort;
  readonly #gcHold: GcHold;
  /**
   * Concurrent calls share the request in flight. The response is not cached, because a restore can happen at any time.
   */
  #asking: Promise<PdReply<History>> | undefined;

  constructor(pd: PdPort, gcHold: GcHold) {
    this.#pd = pd;
    this.#gcHold = gcHold;
  }

  /**
   * Throws GcTooEarly if `ts` is before a restore, or before the store was created, in which case it must come from
   * another store. A date or a small number before the creation is accepted, and means the empty store.
   */
  async check(ts: bigint, op: Backoffer, isDate = false): Promise<void> {
    const ask = this.#pd.getHistory?.bind(this.#pd);
    if (ask === undefined || this.#gcHold.isRecent(ts)) return;
    const { createdTs, restoredTs } = await untilAnswered(op, () => {
      this.#asking ??= ask().finally(() => {
        this.#asking = undefined;
      });
      return op.join(this.#asking);
    });
    if (ts < restoredTs) throw new GcTooEarlyError(ts, restoredTs, "restore");
    if (ts < createdTs && ts >= FIRST_REAL_TS && !isDate) throw new GcTooEarlyError(ts, createdTs, "creation");
  }
}
