/**
 * Store id → address. Asks PD once for each store, and again after a failure. Bounded by the
 * cluster's size.
 */

import { type Logger, logAssertion, whyTooOld } from "../../base/index.js";
import type { PdReply } from "../../format/region/index.js";
import type { StoreRecord } from "../../pd_client/index.js";
import type { PdPort } from "../ports.js";
import type { Backoffer } from "./backoff.js";
import { onPdFailure } from "./locator.js";

/** The least time between two questions about a store for which no call waits. */
const REFRESH_MS = 100;

export class StoreCache {
  readonly #pd: PdPort;
  readonly #log: Logger | undefined;
  readonly #addresses = new Map<number, string>();
  /** Pending queries by store id; callers that need the same store share one. */
  readonly #asked = new Map<number, Promise<PdReply<StoreRecord | undefined>>>();
  readonly #refreshedMs = new Map<number, number>();
  /** By store id: whether the store is Rutile's. */
  readonly #isRutile = new Map<number, boolean>();
  /** The stores that are too old, with the reason. They get no address, so PD is asked again each time. */
  readonly #tooOld = new Map<number, string>();
  readonly #nowMs: () => number;

  constructor(pd: PdPort, nowMs: () => number, log?: Logger) {
    this.#log = log;
    this.#nowMs = nowMs;
    this.#pd = pd;
  }

  /** Returns host:port of a store, undefined if the store was removed or is too old. */
  async resolve(storeId: number, op: Backoffer): Promise<string | undefined> {
    for (;;) {
      const known = this.#addresses.get(storeId);
      if (known !== undefined) return known;
      const reply = await op.join(this.#ask(storeId));
      op.check();
      if (!reply.ok) {
        await onPdFailure(op, reply.error);
        continue;
      }
      const store = reply.value;
      if (store === undefined || store.removed || store.address === "") return undefined;
      return this.#tooOld.has(storeId) ? undefined : store.address;
    }
  }

  /** Returns the address if it is known; otherwise PD is asked for the next time. */
  peek(storeId: number): string | undefined {
    const known = this.#addresses.get(storeId);
    if (known === undefined) this.refresh(storeId);
    return known;
  }

  /** Asks PD in the background. The old address serves meanwhile, because PD may have failed too. */
  refresh(storeId: number): void {
    const nowMs = this.#nowMs();
    if (nowMs - (this.#refreshedMs.get(storeId) ?? -Infinity) < REFRESH_MS) return;
    this.#refreshedMs.set(storeId, nowMs);
    // A caller's own PD may throw; resolve() reports that.
    this.#ask(storeId).catch((error: unknown) => {
      logAssertion(this.#log, error);
      this.forget(storeId);
    });
  }

  /** Returns whether a store is known to run Rutile. */
  isRutile(storeId: number): boolean {
    return this.#isRutile.get(storeId) === true;
  }

  /** Returns the reason if a store is known to be too old for this client. */
  whyTooOld(storeId: number): string | undefined {
    return this.#tooOld.get(storeId);
  }

  /** Returns the address of a store, if that is known and the store serves the link. */
  linkAddress(storeId: number): string | undefined {
    return this.isRutile(storeId) ? this.#addresses.get(storeId) : undefined;
  }

  /** Whether a store that was asked for is not known to be Rutile's. */
  get hasForeign(): boolean {
    return this.#isRutile.values().some((isRutile) => !isRutile);
  }

  /** Removes a store's address: the next resolve() asks PD. */
  forget(storeId: number): void {
    this.#addresses.delete(storeId);
  }

  #learn(id: number, { address, gitHash }: StoreRecord): void {
    const isRutile = gitHash.startsWith("rutile-");
    const reason = isRutile ? whyTooOld({ id, address, gitHash }) : undefined;
    if (reason === undefined) {
      this.#addresses.set(id, address);
      this.#isRutile.set(id, isRutile);
    } else {
      this.#tooOld.set(id, reason);
      this.forget(id);
    }
  }

  #ask(storeId: number): Promise<PdReply<StoreRecord | undefined>> {
    let asked = this.#asked.get(storeId);
    if (asked === undefined) {
      asked = this.#pd.getStore(storeId).then((reply) => {
        this.#asked.delete(storeId);
        const store = reply.ok ? reply.value : undefined;
        if (reply.ok) this.#tooOld.delete(storeId);
        if (store !== undefined && !store.removed && store.address !== "") this.#learn(storeId, store);
        else if (reply.ok) this.forget(storeId);
        return reply;
      });
      this.#asked.set(storeId, asked);
    }
    return asked;
  }
}
