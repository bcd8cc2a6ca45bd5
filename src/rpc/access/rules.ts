/**
 * Who may read, write or administer which keys. Pure: the caller passes the client and what its
 * request needs (needs.ts). Rules grant rights; none takes them away.
 */

import { ACCESS_RIGHTS, type AccessRight, type AccessRule } from "../../base/config/index.js";
import { EMPTY_BYTES, type KeyRange } from "../../base/index.js";
import { NO_RULE_TEXT } from "../tls/index.js";
import { adviceText, keysText } from "./advice.js";
import { EVERYTHING, holds, rangesOf } from "./ranges.js";

export interface KeyNeed {
  readonly right: AccessRight;
  readonly keys: readonly KeyRange[];
  /** Set if the keys come from another transaction's lock. They may be another user's, so no refusal names them. */
  readonly isOfLock?: true;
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

const OF_LOCK =
  "for the keys of an unfinished transaction that it has met; retry when another client has ended that transaction";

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
  constructor(
    rules: readonly AccessRule[],
    members: readonly string[],
    private readonly isV2 = false,
  ) {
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
    return this.may(subject, onEverything("admin"));
  }

  /** As refusal(), without the cost of a text. */
  may(subject: Subject, need: KeyNeed): boolean {
    return allows(this.grantsOf(subject), need);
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
   * Returns why `subject` may not do what needs `need`, and which rules would allow it; undefined if it may. The text
   * is the same whether or not keys exist. It quotes keys of the request, so it must not be logged.
   */
  refusal(subject: Subject, need: Need): string | undefined {
    if (need === "nothing") return undefined;
    const grants = this.grantsOf(subject);
    if (grants.length > 0 && (need === "membership" || allows(grants, need))) return undefined;
    const [client, own] = [describe(subject), ruleSubjectOf(subject)];
    const unknown = `${NO_RULE_TEXT} ${client}`;
    if (own === undefined) return unknown;
    if (need !== "membership" && need.isOfLock)
      return `permission denied: ${client} lacks the right "${need.right}" ${OF_LOCK}`;
    const { keys, right } = need === "membership" ? { keys: [], right: "read" as const } : need;
    const lacking = keys.filter((range) => !allows(grants, { right, keys: [range] }));
    const [first] = lacking;
    if (first === undefined)
      return `${unknown}; add one to security.access-rules, such as { ${own}, prefix = '["user"]', allow = "read" }`;
    const fault =
      grants.length === 0
        ? unknown
        : `permission denied: ${client} lacks the right "${right}" for ${keysText(first, this.isV2)}`;
    // Calls such as increment() and deleteRange() begin with a read.
    const hint = right === "read" ? ' (with "write" if the client also changes these keys)' : "";
    return `${fault}; ${adviceText(own, right, lacking, this.isV2)}${hint}`;
  }

  private grantsOf({ name, tokenHash }: Subject): readonly Grant[] {
    const byName = name === undefined ? undefined : this.names.get(name);
    const byToken = tokenHash === undefined ? undefined : this.tokens.get(tokenHash);
    return [...(byName ?? []), ...(byToken ?? [])];
  }
}

/** Returns how a rule names the client. It omits a token's hash, by which readers could guess the token. */
function ruleSubjectOf({ name, tokenHash }: Subject): string | undefined {
  if (tokenHash !== undefined) return 'token-sha256 = "HASH OF THE TOKEN"';
  return name === undefined ? undefined : `name = ${JSON.stringify(name)}`;
}

function describe({ name, tokenHash }: Subject): string {
  const certificate = name === undefined ? undefined : `the certificate ${JSON.stringify(name)}`;
  if (tokenHash === undefined) return certificate ?? "a client without a certificate";
  return certificate === undefined ? "the token" : `${certificate} or the token`;
}
