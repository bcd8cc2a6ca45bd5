/** What the page gets of a value: its first bytes, and its text if the view `values` has written it. */
import type { InspectOptions } from "node:util";
import { KIB, toHex } from "../base/index.js";
import { valueText } from "../client/internal.js";
import type { PairJson } from "./web/types.js";

/** Bytes of each value in a list, and of one that is shown alone. */
const PREVIEW_BYTES = 200;
const VALUE_BYTES = 64 * KIB;
/** PD's event loop decodes, so the values of one answer share this many items. Larger ones stay bytes. */
const ANSWER_ITEMS = 20_000;

type Shown = Pick<PairJson, "decoded" | "value" | "valueBytes">;

function shown(value: Uint8Array, count: number, length: number, layout: InspectOptions): Shown {
  const bytes = { value: toHex(value.subarray(0, length)), valueBytes: value.length };
  const itemsMax = Math.ceil(ANSWER_ITEMS / count);
  const text = valueText(value, { itemsMax, maxStringLength: length, ...layout });
  if (text === undefined) return bytes;
  return { decoded: text.length > length ? `${text.slice(0, length)} …` : text, ...bytes };
}

/** Returns a value for a list of at most `count` pairs. */
export function previewOf(value: Uint8Array, count: number): Shown {
  return shown(value, count, PREVIEW_BYTES, { depth: 2, maxArrayLength: 10 });
}

/** Returns one of the `count` versions of a key. */
export function shownAlone(value: Uint8Array, count: number): Shown {
  return shown(value, count, VALUE_BYTES, {
    depth: 16,
    maxArrayLength: 100,
    compact: 3,
    breakLength: 80,
  });
}
