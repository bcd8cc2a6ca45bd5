/** Queries another host's etcd member on its peer port, over the same route as this host's member. */
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { rethrowAssertion } from "../../../base/index.js";
import { withDeadline } from "../../../base/timers/index.js";
import { type ClientTls, identityOptions } from "../../../rpc/tls/index.js";
import { PROBE_TIMEOUT_MS } from "../ports.js";
import { minorOf } from "./program.js";

export interface PeerAnswer {
  readonly clusterMinor: number | undefined;
}

/** Resolves with undefined if no etcd answers in time. */
export function askPeer(
  address: string,
  tls: ClientTls | undefined,
  timeoutMs = PROBE_TIMEOUT_MS,
): Promise<PeerAnswer | undefined> {
  // Without certificates each member signs its own, and none is checked.
  const identity = tls === undefined ? { rejectUnauthorized: false } : identityOptions(address, tls);
  const read = (signal: AbortSignal): Promise<string> =>
    new Promise((resolve, reject) => {
      request(`https://${address}/version`, { ...identity, agent: false, signal }, (response) => {
        text(response).then(resolve, reject);
      })
        .on("error", reject)
        .end();
    });
  return withDeadline(timeoutMs, read)
    .then((body) => ({ clusterMinor: minorOf(JSON.parse(body).etcdcluster) }))
    .catch(rethrowAssertion);
}
