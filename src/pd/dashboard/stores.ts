/** Asks stores over HTTP on behalf of the dashboard, which browsers let talk to its own server only. */
import { errorMessage, MIB, rethrowAssertion } from "../../base/index.js";
import { GROUP_LABEL, groupOf } from "../../format/region/index.js";
import { askHttp, type ClientTls } from "../../rpc/tls/index.js";
import type { PdView, StoreView } from "../index.js";
import type { Liveness } from "./availability.js";
import type { FromStores, StoreJson } from "./web/types.js";

const ANSWER_TIMEOUT_MS = 5000;
const ANSWER_BYTES_MAX = 8 * MIB;

/** The label that joins the stores of a host is not one that people have chosen, so it is not shown. */
function placeOf({ id, labels: all }: StoreView): Pick<StoreJson, "group" | "labels"> {
  const { [GROUP_LABEL]: _, ...labels } = all;
  return { labels, group: groupOf({ id, labels: Object.entries(all).map(([key, value]) => ({ key, value })) }) };
}

/** Returns which stores run now. */
export async function survey(view: PdView): Promise<{ stores: StoreJson[]; liveness: Liveness }> {
  const surveyed = await view.survey();
  const stores = surveyed.map(({ disk, health, isLost, store }) => ({
    ...store,
    ...placeOf(store),
    health,
    isLost,
    ...(disk && { disk }),
  }));
  const lost = new Set(stores.filter(({ isLost }) => isLost).map(({ id }) => id));
  // A store that has joined while the others were asked is not lost.
  const live = { has: (id: number): boolean => !lost.has(id) };
  const leaderless = new Map(surveyed.map((each) => [each.store.id, each.leaderless]));
  return { stores, liveness: { live, leaderless } };
}

export class StoreHttp {
  /** `tls`: how it connects to stores. */
  constructor(private readonly tls: ClientTls | undefined) {}

  /** Returns a store's answer to GET `path`. Rejects with the reason when there is none. */
  private async text(statusAddress: string, path: string, signal: AbortSignal): Promise<string> {
    if (statusAddress === "") throw new Error("the store has no status address");
    try {
      const given = { signal, bytesMax: ANSWER_BYTES_MAX };
      const { ok, status, text } = await askHttp(statusAddress, path, given, this.tls);
      if (ok) return text;
      throw new Error(`${status} ${text.slice(0, 200)}`);
    } catch (error) {
      rethrowAssertion(error);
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
        rethrowAssertion(error);
        return { id: store.id, problem: errorMessage(error) };
      }
    });
    return { stores: await Promise.all(answers) };
  }
}
