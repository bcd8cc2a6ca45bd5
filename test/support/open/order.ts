/** The order that array keys promise, written without their encoding. */
import type { KeyPart } from "../../../src/format/codec/index.js";

const TYPES = ["object", "string", "bigint", "number", "boolean"];

function compareParts(a: KeyPart, b: KeyPart): number {
  const byType = TYPES.indexOf(typeof a) - TYPES.indexOf(typeof b);
  if (byType !== 0) return Math.sign(byType);
  if (typeof a === "object" || typeof a === "string") {
    return Buffer.compare(Buffer.from(a), Buffer.from(b as typeof a));
  }
  return a === b ? 0 : a < (b as typeof a) ? -1 : 1;
}

/** Returns -1, 0 or 1. An array sorts before those that begin with it. */
export function compareArrays(a: readonly KeyPart[], b: readonly KeyPart[]): number {
  for (const [i, part] of a.entries()) {
    const other = b[i];
    const order = other === undefined ? 1 : compareParts(part, other);
    if (order !== 0) return order;
  }
  return a.length < b.length ? -1 : 0;
}
