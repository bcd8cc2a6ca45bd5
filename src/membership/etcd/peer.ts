/** Asks another host's member of etcd at the port of its peers, the way that this host's member takes. */
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { type ClientTls, identityOptions } from "../../tls/index.js";
import { PROBE_TIMEOUT_MS } from "../ports.js";
import { minorOf } from "./program.js";

export interface PeerAnswer {
  readonly clusterMinor: number | undefined;
}

/** Resolves with undefined if no etcd answers in time. */
export function askPeer(
  address: string,
  tls: ClientTls | undefined,
): Promise<PeerAnswer | undefined> {
  // Without certificates each member signs its own, and none is checked.
  const identity =
    tls === undefined ? { rejectUnauthorized: false } : identityOptions(address, tls);
  const options = { ...identity, agent: false, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
  return new Promise<string>((resolve, reject) => {
    request(`https://${address}/version`, options, (response) => {
      text(response).then(resolve, reject);
    })
      .on("error", reject)
      .end();
  })
    .then((body) => ({ clusterMinor: minorOf(JSON.parse(body).etcdcluster) }))
    .catch(() => undefined);
}
