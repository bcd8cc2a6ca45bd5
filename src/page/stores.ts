/** Asks stores over HTTP on behalf of the page, which browsers let talk to its own server only. */
import { errorMessage, MIB } from "../base/index.js";
import type { StoreView } from "../pd/index.js";
import { askHttp, type ClientTls } from "../tls/index.js";
import type { FromStores, Health } from "./web/types.js";

/**
 * A store that is silent for this long, twice, counts as dead: the page shows it within 5 s. Twice, because
 * this process may have been busy itself, or have used a connection that was just closed.
 */
const HEALTH_TIMEOUT_MS = 1000;
const HEALTH_TRIES = 2;
/** Several open pages ask a store once. */
const HEALTH_FRESH_MS = 500;
const ANSWER_TIMEOUT_MS = 5000;
const ANSWER_BYTES_MAX = 8 * MIB;

export class StoreHttp {
  private readonly known = new Map<string, { readonly untilMs: number; health: Promise<Health> }>();

  /** `tls`: how it connects to stores. */
  constructor(
    private readonly monotonicMs: () => number,
    private readonly tls: ClientTls | undefined,
  ) {}

  /** Returns whether a store answers now, whatever PD knows: PD hears from it every 10 s. */
  health({ state, statusAddress }: StoreView): Promise<Health> {
    if (statusAddress === "" || state === "Tombstone") return Promise.resolve("unknown");
    const nowMs = this.monotonicMs();
    for (const [address, { untilMs }] of this.known)
      if (untilMs <= nowMs) this.known.delete(address);
    const known = this.known.get(statusAddress);
    if (known !== undefined) return known.health;
    const health = this.healthAt(statusAddress);
    this.known.set(statusAddress, { untilMs: nowMs + HEALTH_FRESH_MS, health });
    return health;
  }

  private async healthAt(statusAddress: string): Promise<Health> {
    for (let tries = 0; tries < HEALTH_TRIES; tries++) {
      try {
        await this.text(statusAddress, "/status", AbortSignal.timeout(HEALTH_TIMEOUT_MS));
        return "answers";
      } catch {
        // The reason does not matter: the store is asked again, or counts as silent.
      }
    }
    return "silent";
  }

  /** Returns a store's answer to GET `path`. Rejects with the reason when there is none. */
  private async text(statusAddress: string, path: string, signal: AbortSignal): Promise<string> {
    if (statusAddress === "") throw new Error("the store has no status address");
    try {
      const given = { signal, bytesMax: ANSWER_BYTES_MAX };
      const { ok, status, text } = await askHttp(statusAddress, path, given, this.tls);
      if (ok) return text;
      throw new Error(`${status} ${text.slice(0, 200)}`);
    } catch (error) {
      const reason = signal.aborted ? "no answer in time" : errorMessage(error);
      throw new Error(`${statusAddress}: ${reason}`);
    }
  }

  /** Sends the same request to several stores; each succeeds or fails by itself. */
  async all<T>(
    stores: readonly StoreView[],
    path: string,
    read: (text: string) => T = JSON.parse,
  ): Promise<FromStores<T>> {
    const present = stores.filter(({ state }) => state !== "Tombstone");
    const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
    const answers = present.map(async (store) => {
      try {
        return {
          id: store.id,
          value: read(await this.text(store.statusAddress, path, signal)),
        };
      } catch (error) {
        return { id: store.id, problem: errorMessage(error) };
      }
    });
    return { stores: await Promise.all(answers) };
  }
}
