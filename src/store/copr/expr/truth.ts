/** What counts as true in a condition. */
import type { Decimal } from "../datum/decimal.js";
import type { Time } from "../datum/time.js";
import type { Value } from "../datum/value.js";
import { floatsOf } from "../datum/vector.js";
import type { EvalKind } from "../field_type.js";
import { decodeJson } from "../json/binary.js";
import { JsonInt } from "../json/node.js";

/** Returns whether a value of a kind counts as true; NULL does not. A text needs a cast first. */
export function truthOf(kind: EvalKind): (value: Value) => boolean {
  switch (kind) {
    case "decimal":
      return (value) => value !== null && !(value as Decimal).isZero;
    case "time":
      return (value) => value !== null && !(value as Time).isZero;
    case "json":
      return (value) => value !== null && !isJsonZero(value as Uint8Array);
    case "vector":
      return (value) => value !== null && floatsOf(value as Uint8Array).length > 0;
    default:
      return (value) => value !== null && value !== 0;
  }
}

function isJsonZero(document: Uint8Array): boolean {
  const node = decodeJson(document);
  return (node instanceof JsonInt ? node.value : node) === 0;
}
