/** Parses the target of connect(): "rutile://SECRET@h1,h2/keyspace?timeoutMs=500", or plain addresses. Pure. */
import { parseClusterUrl } from "../../base/index.js";
import { invalidArgument } from "../errors.js";

export interface Target {
  readonly pdEndpoints: readonly string[];
  readonly secret?: string;
  /** From the path; undefined: not given. */
  readonly keyspace?: string;
  /** From the query, as strings. */
  readonly options: Readonly<Record<string, string>>;
}

/** Returns what a target names. Throws InvalidArgument, which never shows a password; `advice` ends it. */
export function parseTarget(given: string, advice = ""): Target {
  const url = parseClusterUrl(given);
  if (!url.ok) {
    const expected = '"host:2379" or "rutile://host:2379,host2:2379/keyspace"';
    throw invalidArgument(`the target: ${url.error}; expected ${expected}${advice}`);
  }
  const { addresses, path, query, secret } = url.value;
  const keyspace = decoded(path);
  if (keyspace.includes("/")) {
    throw invalidArgument(`the target has the path ${JSON.stringify(`/${path}`)}, expected /KEYSPACE`);
  }
  return {
    pdEndpoints: addresses.map((address) => address.toLowerCase()),
    ...(keyspace === "" ? {} : { keyspace }),
    ...(secret === undefined ? {} : { secret }),
    options: Object.fromEntries(new URLSearchParams(query)),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalidArgument(`the target's path ${JSON.stringify(text)} has an invalid percent-encoding`);
  }
}
