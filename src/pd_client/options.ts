/** Options of a PdClient, with defaults. Source of the defaults: pd client/opt/option.go. */
import { type Logger, NULL_LOGGER } from "../base/index.js";
import type { Link } from "../rpc/link/index.js";
import type { ClientTls } from "../rpc/tls/index.js";

export interface PdClientOptions {
  /** "host:port", or a URL of it; at least one. `tls` decides whether there is TLS. */
  readonly endpoints: readonly string[];
  /** Longest time for one call, leader discovery included, ms. */
  readonly requestTimeoutMs: number;
  /** Longest time for one GetMembers call, ms. */
  readonly memberTimeoutMs: number;
  /** How often the list of members is read again, ms; failures trigger it too. */
  readonly memberRefreshMs: number;
  /** Callers that may wait for a timestamp at once; more are refused. */
  readonly tsoWaitersMax: number;
  /** Region heartbeats that may wait because PD does not read; more are refused. */
  readonly regionHeartbeatsMax: number;
  readonly log: Logger;
  /** For connections to PD; undefined = without TLS. */
  readonly tls: ClientTls | undefined;
  /** Called when one of several PDs begins to look silent. Its host may have had other servers. */
  readonly onQuiet?: () => void;
  /** Whether timestamps come over rutilepb.Link where PD serves it. Finding that out costs a trip. */
  readonly triesLink?: boolean;
  /** Names the caller in the header of each unary request. */
  readonly callerComponent?: string | undefined;
  /** Leads to PD in place of every address. The client closes it. */
  readonly link?: Link | undefined;
}

export const PD_CLIENT_DEFAULTS: Omit<PdClientOptions, "endpoints"> = {
  requestTimeoutMs: 3000,
  memberTimeoutMs: 1000,
  memberRefreshMs: 60_000,
  tsoWaitersMax: 65_536,
  regionHeartbeatsMax: 4096,
  log: NULL_LOGGER,
  tls: undefined,
};

/** Returns `url` as host:port; undefined if it is neither that nor the URL of a server. */
export function addressOf(url: string): string | undefined {
  const match = /^(?:https?:\/\/)?([^\s/]+:\d+)\/?$/.exec(url.trim());
  return match?.[1];
}
