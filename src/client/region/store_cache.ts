/**
 * Store id → address. Asks PD once for each store, and again after a failure. Bounded by the
 * cluster's size.
 */

import { CLUSTER_VERSION, clusterVersionIn, type Logger, logAssertion } from "../../base/index.js";
import type { PdReply } from "../../format/region/index.js";
import type { StoreRecord } from "../../pd_client/index.js";
import type { PdPort } from "../ports.js";
import type { Backoffer } from "./backoff.js";
import { onPdFailure } from "./locator.js";

/** The least time between two questions about a store for which no call waits. */
const REFRESH_MS = 100;
/** So often, a client looks whether a store that is too old has come back with a new version. */
const UPGRADE_CHECK_MS = 60_000;

interface StoreVersion {
  readonly isRutile: boolean;
  /** When to ask PD again. Never for a store of TiKV, or for one that is not too old. */
  checkMs: number;
}

export class StoreCache {
  readonly #pd: PdPort;
  readonly #log: Logger | undefined;
  readonly #addresses = new Map<number, string>();
  /** Pending queries by store id; callers that need the same store share one. */
  readonly #asked = new Map<number, Promise<PdReply<StoreRecord | undefined>>>();
  readonly #refreshedMs = new Map<number, number>();
  readonly #versions = new Map<number, StoreVersion>();
  readonly #nowMs: () => number;

  constructor(pd: PdPort, nowMs: () => number, log?: Logger) {
    this.#log = log;
    this.#nowMs = nowMs;
    this.#pd = pd;
  }

  /** Returns host:port of a store, undefined if the store was removed. */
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
      return store.address;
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

  /** Returns whether a store is known to run Rutile 0.7.0 or later. */
  isRutile(storeId: number): boolean {
    const known = this.#versions.get(storeId);
    if (known === undefined) return false;
    if (Number.isFinite(known.checkMs) && known.checkMs < this.#nowMs()) {
      known.checkMs = this.#nowMs() + UPGRADE_CHECK_MS;
      this.refresh(storeId);
    }
    return known.isRutile;
  }

  /** Returns the address of a store, if that is known and the store serves the link. */
  linkAddress(storeId: number): string | undefined {
    return this.isRutile(storeId) ? this.#addresses.get(storeId) : undefined;
  }

  /** Whether a store that was asked for is not known to be Rutile's. */
  get hasForeign(): boolean {
    return [...this.#versions.values()].some(({ isRutile }) => !isRutile);
  }

  /** Removes a store's address: the next resolve() asks PD. */
  forget(storeId: number): void {
    this.#addresses.delete(storeId);
  }

  #noteVersion(storeId: number, buildId: string): void {
    const isRutile = clusterVersionIn(buildId) >= CLUSTER_VERSION.first;
    const isBehind = !isRutile && buildId.startsWith("rutile-");
    this.#versions.set(storeId, { isRutile, checkMs: isBehind ? this.#nowMs() + UPGRADE_CHECK_MS : Infinity });
  }

  #ask(storeId: number): Promise<PdReply<StoreRecord | undefined>> {
    let asked = this.#asked.get(storeId);
    if (asked === undefined) {
      asked = this.#pd.getStore(storeId).then((reply) => {
        this.#asked.delete(storeId);
        const store = reply.ok ? reply.value : undefined;
        if (store !== undefined && !store.removed && store.address !== "") {
          this.#addresses.set(storeId, store.address);
          this.#noteVersion(storeId, store.gitHash);
        } else if (reply.ok) this.forget(storeId);
        return reply;
      });
      this.#asked.set(storeId, asked);
    }
    return asked;
  }
}
