/** The PD whose dashboard `rutile ctl dashboard` relays: the leader, to which the other PDs only forward. */
import { setMaxListeners } from "node:events";
import { addressOf, type PdClient } from "../../pd_client/index.js";
import { leaderUrl } from "../../tools/import_export/index.js";

export interface PageSource {
  /** host:port. */
  readonly address: string;
  /** Fires when another PD leads: a frozen one would hold its requests for ever. */
  readonly deposed?: AbortSignal;
  /** A PD to ask if `address` cannot be reached, as from outside the network of the cluster's containers. */
  readonly detour?: string;
}

/** Returns a function that asks who leads now, and ends the requests to the leader before. */
export function followLeader(pd: PdClient, given: string): () => Promise<PageSource> {
  const detour = addressOf(given) ?? given;
  let known: { readonly address: string; readonly term: AbortController } | undefined;
  return async () => {
    const url = await leaderUrl(pd);
    const address = addressOf(url) ?? url;
    if (known?.address !== address) {
      known?.term.abort();
      known = { address, term: new AbortController() };
      setMaxListeners(0, known.term.signal);
    }
    return { address, deposed: known.term.signal, detour };
  };
}
