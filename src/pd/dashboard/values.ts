/** What the dashboard gets of a value: its first bytes, and its text if `values`, a queue or a lock has written it. */
import type { InspectOptions } from "node:util";
import { KIB, toHex } from "../../base/index.js";
import { recordText, valueText } from "../../client/internal.js";
import type { ShownValue } from "./web/types.js";

/** Bytes of each value in a list, and of one that is shown alone. */
const PREVIEW_BYTES = 200;
const VALUE_BYTES = 64 * KIB;
/** PD's event loop decodes, so the values of one answer share this many items. Larger ones stay bytes. */
const ANSWER_ITEMS = 20_000;

function shown(value: Uint8Array, count: number, length: number, layout: InspectOptions, key?: Uint8Array): ShownValue {
  const bytes = { value: toHex(value.subarray(0, length)), valueBytes: value.length };
  const itemsMax = Math.ceil(ANSWER_ITEMS / count);
  const options = { itemsMax, maxStringLength: length, ...layout };
  const text = valueText(value, options) ?? (key && recordText(key, value, options));
  if (text === undefined) return bytes;
  return { decoded: text.length > length ? `${text.slice(0, length)} …` : text, ...bytes };
}

/** Returns a value for a list of at most `count` pairs. */
export function previewOf(value: Uint8Array, count: number, key?: Uint8Array): ShownValue {
  return shown(value, count, PREVIEW_BYTES, { depth: 2, maxArrayLength: 10 }, key);
}

/** Returns one of the `count` versions of a key. */
export function shownAlone(value: Uint8Array, count: number, key?: Uint8Array): ShownValue {
  return shown(
    value,
    count,
    VALUE_BYTES,
    {
      depth: 16,
      maxArrayLength: 100,
      compact: 3,
      breakLength: 80,
    },
    key,
  );
}
