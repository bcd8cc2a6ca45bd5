/**
 * Recognizes requests that a browser sends on behalf of another web site: by their origin, or because a
 * name of that site leads here (DNS rebinding). PURE.
 */
import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";

/** Returns the name in a Host header or a URL, in lower case, without port and brackets. */
function hostNameOf(given: string): string {
  const host = given.replace(/^https?:\/\//, "");
  const name = /^\[([^\]]*)\](?::\d*)?$/.exec(host)?.[1] ?? host.replace(/:\d*$/, "");
  return name.toLowerCase().replace(/\.$/, "");
}

/**
 * Returns whether a Host header names this server and not some web site: an address, a name of the
 * local network (without a dot, or below "localhost"), or one of `names`.
 */
export function isOwnHost(host: string | undefined, names: ReadonlySet<string>): boolean {
  if (host === undefined) return false;
  const name = hostNameOf(host);
  if (names.has(name) || isIP(name) !== 0) return true;
  return /^[a-z0-9_-]+$/.test(name) || name.endsWith(".localhost");
}

/** Returns whether a page of another origin sent the request; programs name no origin. */
export function isFromOtherSite(headers: IncomingHttpHeaders): boolean {
  const { host, origin } = headers;
  if (origin !== undefined) return origin.replace(/^https?:\/\//, "") !== host;
  const site = headers["sec-fetch-site"];
  const isNavigation = headers["sec-fetch-mode"] === "navigate";
  return !isNavigation && (site === "cross-site" || site === "same-site");
}

/**
 * Returns whether the request is plainly not a browser's. A script may choose its User-Agent in some
 * browsers, but it can neither remove Accept-Language nor set a Sec-Fetch header.
 */
function isFromProgram(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || headers["sec-fetch-site"] !== undefined) return false;
  // Browsers send both of these or neither; Node's fetch sends this one.
  if (headers["sec-fetch-mode"] !== undefined) return true;
  const agent = headers["user-agent"];
  if (agent === undefined || agent.startsWith("Mozilla/")) return false;
  return headers["accept-language"] === undefined && headers.referer === undefined;
}

/** The names by which a server is reached, besides addresses and names without a dot. */
export interface OwnHosts {
  /** Names, host:port or URLs. */
  readonly names: readonly string[];
  /** The configuration key that takes further ones. */
  readonly key: string;
}

/** Returns why a request gets no answer; undefined if it gets one. */
export type WebGuard = (headers: IncomingHttpHeaders) => string | undefined;

/**
 * Returns the check of all HTTP requests. Programs may use any name, since only a browser can be made
 * to send a request for somebody else. Browsers always send a Host; health checks of proxies may not.
 */
export function webGuard(own?: OwnHosts): WebGuard {
  const names = new Set(own?.names.map(hostNameOf));
  return (headers) => {
    if (isFromOtherSite(headers)) return "requests from other web sites are refused";
    const { host } = headers;
    if (host === undefined || isOwnHost(host, names) || isFromProgram(headers)) return undefined;
    const advice = own === undefined ? "use the address" : `if it is yours, add it to ${own.key}`;
    return `unknown host ${JSON.stringify(host)}: ${advice}`;
  };
}
