/** Functions on JSON documents. */
import type { Value } from "../../datum/value.js";
import { EvaluationError } from "../../errors.js";
import { decodeJson, encodeJson } from "../../json/binary.js";
import { compareJson } from "../../json/compare.js";
import { type Descent, descend } from "../../json/descend.js";
import {
  isArray,
  isContainer,
  isObject,
  type JsonNode,
  type JsonObject,
  membersOf,
  typeNameOf,
} from "../../json/node.js";
import { changeAt, extract, type JsonPath, parseExactPath, parsePath } from "../../json/path.js";
import { parseJson, quoteJson } from "../../json/text.js";
import { define, defineMany } from "../signature.js";
import { parsedDocument } from "./cast_json.js";
import { bytesOf, bytewise, charsOf } from "./strings.js";

const nodeOf = (value: Value): JsonNode => decodeJson(value as Uint8Array);
const exactPath = (value: Value): JsonPath => parseExactPath(charsOf(value as Uint8Array));
const ERROR = { nullKey: 3158, rootPath: 3153, malformed: 1582 } as const;

/** Returns the items of a list two by two. */
function pairsOf(values: readonly Value[]): [first: Value, second: Value][] {
  if (values.length % 2 !== 0) {
    throw new EvaluationError(ERROR.malformed, "Incorrect parameter count in the call to native function");
  }
  const pairs: [Value, Value][] = [];
  for (let i = 0; i < values.length; i += 2) pairs.push([values[i] as Value, values[i + 1] as Value]);
  return pairs;
}

defineMany("JsonExtractSig", { args: ["json", "string"] }, "json", () => ([document, ...texts]) => {
  const paths = texts.map((text) => parsePath(charsOf(text as Uint8Array)));
  const node = nodeOf(document as Value);
  const found = paths.flatMap((path) => extract(node, path));
  if (found.length === 0) return null;
  const isPlain = paths.length === 1 && paths[0]?.isWild === false;
  return encodeJson(isPlain ? (found[0] as JsonNode) : found);
});

define("JsonUnquoteSig", ["string"], "string", () => (text) => {
  const given = charsOf(text);
  if (given.length < 2 || !given.startsWith('"') || !given.endsWith('"')) return text;
  return bytesOf(parsedDocument(text) as string);
});
define("JsonQuoteSig", ["string"], "string", () => (text) => bytewise(text, quoteJson));
define("JsonTypeSig", ["json"], "string", () => (document) => bytesOf(typeNameOf(decodeJson(document))));

/** Whether a document contains another: each item of an array somewhere, each member of an object. */
function* contains(whole: JsonNode, part: JsonNode): Descent<boolean> {
  if (isArray(whole) && isArray(part)) {
    for (const item of part) if (!(yield contains(whole, item))) return false;
    return true;
  }
  if (isArray(whole)) {
    for (const item of whole) if (yield contains(item, part)) return true;
    return false;
  }
  if (!isObject(whole) || !isObject(part)) return compareJson(whole, part) === 0;
  for (const [key, value] of part) {
    const own = whole.get(key);
    if (own === undefined || !(yield contains(own, value))) return false;
  }
  return true;
}

defineMany(
  "JsonContainsSig",
  { args: ["json", "json", "string"], optional: 1, repeated: 0 },
  "int",
  () =>
    ([document, part, path]) => {
      const place = placeOf(document as Value, path);
      if (place === undefined) return null;
      return descend(contains(place, nodeOf(part as Value))) ? 1 : 0;
    },
);
define("JsonMemberOfSig", ["json", "json"], "int", () => (value, list) => {
  const [item, whole] = [decodeJson(value), decodeJson(list)];
  const items = isArray(whole) ? whole : [whole];
  return items.some((other) => compareJson(item, other) === 0) ? 1 : 0;
});

const NEW_VALUES = {
  JsonSetSig: (_old: JsonNode | undefined, value: JsonNode) => value,
  JsonInsertSig: (old: JsonNode | undefined, value: JsonNode) => (old === undefined ? value : old),
  JsonReplaceSig: (old: JsonNode | undefined, value: JsonNode) => (old === undefined ? undefined : value),
  // An array is appended item by item, as TiDB and TiKV do; MySQL appends it as one item.
  JsonArrayAppendSig: (old: JsonNode | undefined, value: JsonNode) =>
    old === undefined ? undefined : [old, value].flat(1),
} as const;

const CHANGES = { args: ["json", "string", "json"], repeated: 2, takesNull: true } as const;
for (const name of Object.keys(NEW_VALUES) as (keyof typeof NEW_VALUES)[]) {
  const newValue = NEW_VALUES[name];
  defineMany(name, CHANGES, "json", () => ([document, ...changes]) => {
    const pairs = pairsOf(changes);
    if (document === null || pairs.some(([path]) => path === null)) return null;
    let node = nodeOf(document as Value);
    for (const [path, value] of pairs) {
      // SQL's NULL is JSON's null here.
      const given = value === null ? null : nodeOf(value);
      node = changeAt(node, exactPath(path), (old) => newValue(old, given));
    }
    return encodeJson(node);
  });
}

defineMany("JsonRemoveSig", { args: ["json", "string"] }, "json", () => ([document, ...paths]) => {
  let node = nodeOf(document as Value);
  for (const path of paths.map(exactPath)) {
    if (path.legs.length === 0) {
      throw new EvaluationError(ERROR.rootPath, "The path expression '$' is not allowed in this context.");
    }
    node = changeAt(node, path, () => undefined);
  }
  return encodeJson(node);
});

const ANY_JSON = { args: ["json"], optional: 1, takesNull: true } as const;
defineMany(
  "JsonArraySig",
  ANY_JSON,
  "json",
  () => (values) => encodeJson(values.map((value) => (value === null ? null : nodeOf(value)))),
);
defineMany(
  "JsonObjectSig",
  { args: ["string", "json"], optional: 2, repeated: 2, takesNull: true },
  "json",
  () => (values) => {
    const members = new Map<string, JsonNode>();
    for (const [key, value] of pairsOf(values)) {
      if (key === null) throw new EvaluationError(ERROR.nullKey, "JSON documents may not contain NULL member names.");
      members.set(charsOf(key as Uint8Array), value === null ? null : nodeOf(value));
    }
    return encodeJson(members);
  },
);

/** Merges members with one name; the others stay. */
function* mergedObjects(objects: readonly JsonObject[]): Descent<JsonNode> {
  const members = new Map<string, JsonNode>();
  for (const [key, value] of objects.flatMap((object) => [...object])) {
    const own = members.get(key);
    members.set(key, own === undefined ? value : yield merged([own, value]));
  }
  return members;
}

/** JSON_MERGE_PRESERVE: objects that stand side by side become one, then arrays follow each other. */
function* merged(nodes: readonly JsonNode[]): Descent<JsonNode> {
  const units: JsonNode[] = [];
  let objects: JsonObject[] = [];
  for (const node of [...nodes, undefined]) {
    if (node !== undefined && isObject(node)) objects.push(node);
    else {
      if (objects.length > 0) units.push(yield mergedObjects(objects));
      objects = [];
      if (node !== undefined) units.push(node);
    }
  }
  return units.length === 1 ? (units[0] as JsonNode) : units.flat(1);
}

/** JSON_MERGE_PATCH, RFC 7396: null removes a member. */
function* patched(a: JsonNode, b: JsonNode): Descent<JsonNode> {
  if (!isObject(b)) return b;
  const members = new Map(isObject(a) ? a : []);
  for (const [key, value] of b) {
    if (value === null) members.delete(key);
    else members.set(key, yield patched(members.get(key) ?? null, value));
  }
  return members;
}

defineMany(
  "JsonMergeSig",
  { args: ["json", "json"] },
  "json",
  () => (values) => encodeJson(descend(merged(values.map(nodeOf)))),
);
defineMany("JsonMergePatchSig", { args: ["json", "json"], takesNull: true }, "json", () => (values) => {
  // Only what follows the last value that is no object decides, NULL included.
  let result: JsonNode | undefined;
  values.forEach((value, i) => {
    const node = value === null ? undefined : nodeOf(value);
    if (node === undefined) result = undefined;
    else if (i === 0 || !isObject(node)) result = node;
    else if (result !== undefined) result = descend(patched(result, node));
  });
  return result === undefined ? null : encodeJson(result);
});

/** The place of a document that an optional path names. */
function placeOf(document: Value, path: Value | undefined): JsonNode | undefined {
  const node = nodeOf(document);
  return path === undefined ? node : extract(node, exactPath(path))[0];
}

const WITH_PATH = { args: ["json", "string"], optional: 1, repeated: 0 } as const;
defineMany("JsonLengthSig", WITH_PATH, "int", () => ([document, path]) => {
  const node = placeOf(document as Value, path);
  if (node === undefined) return null;
  return isArray(node) ? node.length : isObject(node) ? node.size : 1;
});
defineMany(["JsonKeysSig", "JsonKeys2ArgsSig"], WITH_PATH, "json", () => ([document, path]) => {
  const node = placeOf(document as Value, path);
  return node !== undefined && isObject(node) ? encodeJson(membersOf(node).map(({ key }) => key)) : null;
});

function depthOf(node: JsonNode): number {
  let depth = 0;
  for (let level = [node]; level.length > 0; depth++) {
    level = level.flatMap((each) => (isContainer(each) ? [...each.values()] : []));
  }
  return depth;
}
define("JsonDepthSig", ["json"], "int", () => (document) => depthOf(decodeJson(document)));

define("JsonValidJsonSig", ["json"], "int", () => () => 1);
define("JsonValidStringSig", ["string"], "int", () => (text) => (parseJson(charsOf(text)) === undefined ? 0 : 1));
defineMany(
  "JsonValidOthersSig",
  { args: ["any"], repeated: 0, takesNull: true },
  "int",
  () =>
    ([value]) =>
      value === null ? null : 0,
);
