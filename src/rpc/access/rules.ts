/**
 * Who may read, write or administer which keys. Pure: the caller passes the client and what its
 * request needs (needs.ts). Rules grant rights; none takes them away.
 */

import { ACCESS_RIGHTS, type AccessRight, type AccessRule } from "../../base/config/index.js";
import { compareBytes, EMPTY_BYTES, type KeyRange } from "../../base/index.js";
import { rangesOf } from "./ranges.js";

export interface KeyNeed {
  readonly right: AccessRight;
  readonly keys: readonly KeyRange[];
}

/**
 * What a request needs. "nothing": open to every client. "membership": open to every client with a
 * rule; for routes and timestamps.
 */
export type Need = "nothing" | "membership" | KeyNeed;

/** The client that sent a request. */
export interface Subject {
  /** Common name of a certificate that was verified. */
  readonly name: string | undefined;
  /** SHA-256 of a token, in hex. */
  readonly tokenHash: string | undefined;
}

interface Grant {
  readonly range: KeyRange;
  readonly right: AccessRight;
}

const EVERYTHING: KeyRange = { start: EMPTY_BYTES, end: EMPTY_BYTES };

/** Returns what a request needs that concerns the whole cluster. */
export function onEverything(right: AccessRight): KeyNeed {
  return { right, keys: [EVERYTHING] };
}

/** Returns the range that holds only `key`. */
export function single(key: Uint8Array = EMPTY_BYTES): KeyRange {
  const end = new Uint8Array(key.length + 1);
  end.set(key);
  return { start: key, end };
}

function holds({ start, end }: KeyRange, { start: from, end: to }: KeyRange): boolean {
  if (compareBytes(from, start) < 0) return false;
  return end.length === 0 || (to.length > 0 && compareBytes(to, end) <= 0);
}

/** Each right includes those before it. */
function includes(given: AccessRight, needed: AccessRight): boolean {
  return ACCESS_RIGHTS.indexOf(given) >= ACCESS_RIGHTS.indexOf(needed);
}

function allows(grants: readonly Grant[], { keys, right }: KeyNeed): boolean {
  const able = grants.filter((grant) => includes(grant.right, right));
  return keys.every((range) => able.some((grant) => holds(grant.range, range)));
}

export class AccessRules {
  private readonly names = new Map<string, Grant[]>();
  private readonly tokens = new Map<string, Grant[]>();

  /**
   * `members`: common names of the cluster's own members, which may do everything. `isV2`: whether keys
   * lie in keyspaces.
   */
  constructor(rules: readonly AccessRule[], members: readonly string[], isV2 = false) {
    for (const rule of rules) {
      const { allow, name, tokenHash } = rule;
      const grants = rangesOf(rule, isV2).map((range) => ({ range, right: allow }));
      const [table, subject] = name === "" ? [this.tokens, tokenHash] : [this.names, name];
      table.set(subject, [...(table.get(subject) ?? []), ...grants]);
    }
    for (const name of members) this.names.set(name, [{ range: EVERYTHING, right: "admin" }]);
  }

  /** Returns whether `subject` may do everything, so that its requests need no check. */
  mayAll(subject: Subject): boolean {
    return allows(this.grantsOf(subject), onEverything("admin"));
  }

  /** Returns whether there is any key that `subject` may write. */
  mayWriteSome(subject: Subject): boolean {
    return this.grantsOf(subject).some(({ right }) => includes(right, "write"));
  }

  /**
   * Returns a name, without parentheses, that no client with other rules has. A token is named by its
   * place among the tokens of the rules, because its hash would let others guess it.
   */
  nameOf({ name = "", tokenHash = "" }: Subject): string {
    const place = [...this.tokens.keys()].indexOf(tokenHash);
    if (place >= 0) return `token ${place + 1}`;
    return name.replace(/[%() ]/g, (character) => `%${character.charCodeAt(0).toString(16)}`);
  }

  /**
   * Returns why `subject` may not do what needs `need`; undefined if it may. The text is the same
   * whether or not keys exist.
   */
  refusal(subject: Subject, need: Need): string | undefined {
    if (need === "nothing") return undefined;
    const grants = this.grantsOf(subject);
    const client = describe(subject);
    if (grants.length === 0) return `permission denied: no access rule names ${client}`;
    if (need === "membership" || allows(grants, need)) return undefined;
    const isAll = need.keys.some(({ start, end }) => start.length === 0 && end.length === 0);
    const keys = isAll ? 'all keys (prefix "")' : "the keys of the request";
    return `permission denied: ${client} lacks the right "${need.right}" for ${keys}`;
  }

  private grantsOf({ name, tokenHash }: Subject): readonly Grant[] {
    const byName = name === undefined ? undefined : this.names.get(name);
    const byToken = tokenHash === undefined ? undefined : this.tokens.get(tokenHash);
    return [...(byName ?? []), ...(byToken ?? [])];
  }
}

function describe({ name, tokenHash }: Subject): string {
  const certificate = name === undefined ? undefined : `the certificate ${JSON.stringify(name)}`;
  if (tokenHash === undefined) return certificate ?? "a client without a certificate";
  return certificate === undefined ? "the token" : `${certificate} or the token`;
}
