/**
 * Reads what people give to connect(): "rutile://h1:2379,h2:2379/keyspace?timeoutMs=500", or plain
 * addresses, with spaces, upper case and slashes as they are typed. Pure.
 */
import { describeGiven, PD_PORT, PORT_MAX } from "../../base/index.js";
import { invalidArgument } from "../errors.js";

/** Schemes of one address; `rutile://` begins a whole target. */
const HTTP = /^http(s?):\/\//i;
const HOST = /^(\[[0-9a-f:.%]+\]|[^\s:/?#@[\]]+)(?::(\d{1,5}))?\/*$/i;

export interface Target {
  readonly pdEndpoints: readonly string[];
  /** From the path; undefined: not given. */
  readonly keyspace?: string;
  /** From the query, as texts. */
  readonly options: Readonly<Record<string, string>>;
}

/** Returns what a target names. Throws InvalidArgument, which never shows a password. */
export function parseTarget(given: string): Target {
  const [, isUrl, rest = ""] = /^(rutile:\/\/)?(.*)$/is.exec(given.trim()) ?? [];
  if (isUrl === undefined) return { pdEndpoints: endpointsOf(rest), options: {} };
  const [, hosts = "", path = "", query = ""] = /^([^/?]*)([^?]*)\??(.*)$/s.exec(rest) ?? [];
  const keyspace = decoded(path.replaceAll(/^\/+|\/+$/g, ""));
  if (keyspace.includes("/")) {
    throw invalidArgument(`the target has the path ${JSON.stringify(path)}, expected /KEYSPACE`);
  }
  return {
    pdEndpoints: endpointsOf(hosts),
    ...(keyspace === "" ? {} : { keyspace }),
    options: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Returns the "host:port" of each address in a list; empty entries are left out. */
export function endpointsOf(list: string): string[] {
  const entries = list.split(",").map((entry) => entry.trim());
  const endpoints = entries.filter((entry) => entry !== "").map(endpointOf);
  if (endpoints.length > 0) return endpoints;
  throw invalidArgument('the target names no address, expected "rutile://host:2379"');
}

function endpointOf(given: string): string {
  const address = given.replace(HTTP, "");
  const secure = HTTP.exec(given)?.[1] ? "https://" : "";
  if (address.includes("@")) {
    throw invalidArgument(
      "the target has a user or password, which PD does not take: leave it out",
    );
  }
  const scheme = /^[a-z][a-z0-9+.-]*:\/\//i.exec(address)?.[0];
  if (scheme !== undefined) {
    throw invalidArgument(`the target begins with ${scheme}, expected rutile://host:2379`);
  }
  const [, host, port = String(PD_PORT)] = HOST.exec(address) ?? [];
  if (host !== undefined && Number(port) > 0 && Number(port) <= PORT_MAX) {
    return `${secure}${host.toLowerCase()}:${Number(port)}`;
  }
  throw invalidArgument(`${describeGiven(given)} is no address, expected "host:${PD_PORT}"`);
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalidArgument(`the target's path ${JSON.stringify(text)} has a wrong % sequence`);
  }
}
