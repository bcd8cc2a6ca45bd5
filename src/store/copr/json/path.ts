/**
 * Paths into documents: $.a, $."a b", $[0], $[last - 1], $[1 to 3], and with wildcards $.*, $[*], $**.
 * Source: tikv tidb_query_datatype/src/codec/mysql/json/path_expr.rs, tidb pkg/types/json_path_expr.go.
 */
import { EvaluationError } from "../errors.js";
import { type Descent, descend } from "./descend.js";
import { isArray, isObject, type JsonNode, membersOf } from "./node.js";
import { quotedAt } from "./text.js";

const INVALID_PATH = 3143;
const WILDCARD_PATH = 3149;

/** A place in an array, from its start on, or from its end. */
interface Place {
  readonly fromEnd: boolean;
  readonly offset: number;
}

type Leg =
  | { readonly type: "key"; readonly key: string }
  | { readonly type: "range"; readonly from: Place; readonly to: Place; readonly single: boolean }
  | { readonly type: "anyKey" | "anyIndex" | "anywhere" };

export interface JsonPath {
  readonly legs: readonly Leg[];
  /** Whether it may name several places. */
  readonly isWild: boolean;
}

const PLACE = String.raw`last(?:\s*-\s*\d+)?|\d+`;
const LEG = new RegExp(
  [
    String.raw`\s*(?:(\*\*)`,
    String.raw`\.\s*(?:(\*)|(?=("))|([\p{L}_$][\p{L}\p{N}_$]*))`,
    String.raw`\[\s*(?:(\*)|(${PLACE})(?:\s+to\s+(${PLACE}))?)\s*\])`,
  ].join("|"),
  "uy",
);

/** The group of LEG that sees the quote before a key. */
const QUOTE_GROUP = 3;

function placeOf(text: string): Place {
  if (!text.startsWith("last")) return { fromEnd: false, offset: Number(text) };
  return { fromEnd: true, offset: Number(/\d+$/.exec(text)?.[0] ?? 0) };
}

/** Returns a leg that is no key in quotes. */
function legOf(match: RegExpExecArray): Leg {
  const [, anywhere, anyKey, , key, anyIndex, from, to] = match;
  if (anywhere !== undefined) return { type: "anywhere" };
  if (anyKey !== undefined) return { type: "anyKey" };
  if (key !== undefined) return { type: "key", key };
  if (anyIndex !== undefined) return { type: "anyIndex" };
  const first = placeOf(from as string);
  return {
    type: "range",
    from: first,
    to: to === undefined ? first : placeOf(to),
    single: to === undefined,
  };
}

/** Reads a path. Throws EvaluationError for what is none. */
export function parsePath(text: string): JsonPath {
  const legs: Leg[] = [];
  const start = /^\s*\$/.exec(text)?.[0].length;
  const fail = (at: number): EvaluationError =>
    new EvaluationError(INVALID_PATH, `Invalid JSON path expression. The error is around character position ${at}.`);
  if (start === undefined) throw fail(0);
  const end = text.trimEnd().length;
  for (let at = start; at < end; at = LEG.lastIndex) {
    LEG.lastIndex = at;
    const match = LEG.exec(text);
    if (match === null) throw fail(at + 1);
    if (match[QUOTE_GROUP] === undefined) {
      legs.push(legOf(match));
      continue;
    }
    const quoted = quotedAt(text, LEG.lastIndex);
    if (quoted === undefined) throw fail(at + 1);
    legs.push({ type: "key", key: quoted.value });
    LEG.lastIndex = quoted.end;
  }
  if (legs.at(-1)?.type === "anywhere") throw fail(text.length);
  return {
    legs,
    isWild: legs.some((leg) => !(leg.type === "key" || (leg.type === "range" && leg.single))),
  };
}

/** Returns a path that names one place. Throws EvaluationError for one with wildcards. */
export function parseExactPath(text: string): JsonPath {
  const path = parsePath(text);
  if (!path.isWild) return path;
  throw new EvaluationError(
    WILDCARD_PATH,
    "In this situation, path expressions may not contain the * and ** tokens or an array range.",
  );
}

const indexOf = ({ fromEnd, offset }: Place, length: number): number => (fromEnd ? length - 1 - offset : offset);

type Range = Extract<Leg, { type: "range" }>;

/** Whether a range finds a value that is no array, as if it were the only item of one. */
const findsItself = ({ from, to }: Range): boolean =>
  !from.fromEnd && from.offset === 0 && (!to.fromEnd || to.offset === 0);

/** A place of a document. Each has one Spot, so a set of them holds no place twice. */
class Spot {
  private inner: Map<string | number, Spot> | undefined;

  constructor(readonly node: JsonNode) {}

  /** Returns the place of a key or an index, which holds `node`. */
  at(name: string | number, node: JsonNode): Spot {
    this.inner ??= new Map();
    const spot = this.inner.get(name) ?? new Spot(node);
    this.inner.set(name, spot);
    return spot;
  }

  get children(): Spot[] {
    const { node } = this;
    if (isArray(node)) return node.map((item, i) => this.at(i, item));
    return isObject(node) ? membersOf(node).map(({ key, value }) => this.at(key, value)) : [];
  }
}

/** Adds a place and all inside it, each before those that it holds. */
function addAll(spot: Spot, found: Set<Spot>): void {
  const left = [spot];
  for (let next = left.pop(); next !== undefined; next = left.pop()) {
    if (found.has(next)) continue;
    found.add(next);
    for (const child of next.children.reverse()) left.push(child);
  }
}

/** Adds the places that a leg leads to. */
function follow(spot: Spot, leg: Leg, found: Set<Spot>): void {
  const { node } = spot;
  if (leg.type === "anywhere") addAll(spot, found);
  else if (leg.type === "key") {
    const child = isObject(node) ? node.get(leg.key) : undefined;
    if (child !== undefined) found.add(spot.at(leg.key, child));
  } else if (leg.type !== "range") {
    const fits = leg.type === "anyKey" ? isObject(node) : isArray(node);
    if (fits) for (const child of spot.children) found.add(child);
  } else if (isArray(node)) {
    const from = indexOf(leg.from, node.length);
    const to = from < 0 ? from - 1 : Math.min(node.length - 1, indexOf(leg.to, node.length));
    for (let i = from; i <= to; i++) found.add(spot.at(i, node[i] as JsonNode));
  } else if (findsItself(leg)) found.add(spot);
}

/** Returns what a path finds, in the order of the document. */
export function extract(node: JsonNode, { legs }: JsonPath): JsonNode[] {
  let spots = new Set([new Spot(node)]);
  for (const leg of legs) {
    const found = new Set<Spot>();
    for (const spot of spots) follow(spot, leg, found);
    spots = found;
  }
  return Array.from(spots, (spot) => spot.node);
}

/** Returns the new value of a place; `undefined` as an argument: there is none yet; as a result: none. */
export type Change = (old: JsonNode | undefined) => JsonNode | undefined;

/** Returns a document in which the place of a path without wildcards is changed; what does not exist stays away. */
export function changeAt(node: JsonNode, { legs }: JsonPath, change: Change): JsonNode {
  function* walk(at: JsonNode, next: number): Descent<JsonNode | undefined> {
    const leg = legs[next];
    if (leg === undefined) return change(at);
    const isLast = next === legs.length - 1;
    if (leg.type === "key") {
      if (!isObject(at)) return at;
      const old = at.get(leg.key);
      if (old === undefined && !isLast) return at;
      const changed = old === undefined ? change(undefined) : yield walk(old, next + 1);
      const members = new Map(at);
      if (changed === undefined) members.delete(leg.key);
      else members.set(leg.key, changed);
      return members;
    }
    if (leg.type !== "range") return at;
    const items = isArray(at) ? at : [at];
    const index = indexOf(leg.from, items.length);
    const old = isArray(at) || findsItself(leg) ? items[index] : undefined;
    if (old === undefined) {
      const added = isLast ? change(undefined) : undefined;
      return added === undefined ? at : [...items, added];
    }
    const changed = yield walk(old, next + 1);
    if (!isArray(at)) return changed === undefined ? at : changed;
    return changed === undefined ? items.toSpliced(index, 1) : items.with(index, changed);
  }
  return descend(walk(node, 0)) ?? null;
}
