/** What the dashboard gets of a value: its first bytes, and its text if `values`, a queue or a lock has written it. */
import type { InspectOptions } from "node:util";
import { KIB, toHex, utf8Decode } from "../../base/index.js";
import { recordText, valueText } from "../../client/internal.js";
import { isMarked } from "../../format/codec/index.js";
import type { ShownValue } from "./web/types.js";

/** Bytes of each value in a list, and of one that is shown alone. */
const PREVIEW_BYTES = 200;
const VALUE_BYTES = 64 * KIB;
/** PD's event loop decodes, so one answer has at most twice this many items. Further values stay bytes. */
const ANSWER_ITEMS = 20_000;
/** Printing takes time for each element of an array, so only this many bytes are printed with all of them. */
const COMPLETE_BYTES = 128 * KIB;
const PREVIEW_LAYOUT = { depth: 2, maxArrayLength: 10 };
const WHOLE_LAYOUT = { depth: 16, maxArrayLength: 100 };
const COMPLETE_LAYOUT = { ...WHOLE_LAYOUT, depth: null, maxArrayLength: null };
/** A text has several characters for each byte of its value. */
const COMPLETE_LENGTH = 4 * COMPLETE_BYTES;

/** What Node prints in place of further elements, characters and levels. */
const OMISSION = /\.\.\. \d+ more (?:item|character)|\[(?:Object|Array|Map|Set)\]/;

/** More combining marks in a row than any language needs (Unicode's stream-safe text format). */
const RUN_OF_MARKS = /\p{M}{31}/u;

type Layout = InspectOptions & { readonly itemsMax: number };

function decodedText(key: Uint8Array | undefined, value: Uint8Array, layout: Layout): string | undefined {
  return valueText(value, layout) ?? (key && recordText(key, value, layout));
}

/**
 * Returns how to break a value into lines. To set the elements of an array in columns, Node normalizes each of them,
 * which takes quadratic time on a run of combining marks. A value with such a run gets a line for each element.
 */
function linesOf(value: Uint8Array): InspectOptions {
  return { compact: RUN_OF_MARKS.test(utf8Decode(value)) ? false : 3, breakLength: 80 };
}

/** Returns the text that the dashboard shows in place of the bytes of a value; undefined if it shows the bytes. */
export function searchedText(key: Uint8Array, value: Uint8Array): string | undefined {
  // A search finds long strings among the bytes.
  const layout = value.length > COMPLETE_BYTES && { ...WHOLE_LAYOUT, maxStringLength: PREVIEW_BYTES };
  return decodedText(key, value, { itemsMax: ANSWER_ITEMS, ...layout });
}

/**
 * The values of one answer. Each has an equal share of the items. Those that come first may also use a reserve, so
 * the newest version of a key is decoded however many versions there are.
 */
export class ValueTexts {
  private readonly share: number;
  private reserve = ANSWER_ITEMS;
  private completeBytes = COMPLETE_BYTES;

  /** `count`: the most values that the answer has. */
  constructor(count: number) {
    this.share = Math.ceil(ANSWER_ITEMS / count);
  }

  /** Returns a value for a list. */
  preview(value: Uint8Array, key?: Uint8Array): ShownValue {
    return this.shown(value, PREVIEW_BYTES, PREVIEW_LAYOUT, key);
  }

  /** Returns a value that is shown alone: all of it, as long as the bytes of this answer last. */
  whole(value: Uint8Array, key?: Uint8Array): ShownValue {
    const isComplete = value.length <= this.completeBytes;
    if (isComplete) this.completeBytes -= value.length;
    const [length, layout] = isComplete ? [COMPLETE_LENGTH, COMPLETE_LAYOUT] : [VALUE_BYTES, WHOLE_LAYOUT];
    const shown = this.shown(value, length, { ...layout, ...linesOf(value) }, key);
    const { decoded } = shown;
    const isShortened =
      decoded === undefined
        ? value.length > length
        : decoded.length > length || (!isComplete && OMISSION.test(decoded));
    const isUndecoded = decoded === undefined && isMarked(value);
    return { ...shown, ...(isShortened && { isShortened }), ...(isUndecoded && { isUndecoded }) };
  }

  private shown(value: Uint8Array, length: number, layout: InspectOptions, key?: Uint8Array): ShownValue {
    const textWithin = (itemsMax: number): string | undefined =>
      decodedText(key, value, { itemsMax, maxStringLength: length, ...layout });
    let text = textWithin(this.share);
    // An item has at least one byte.
    const extra = Math.min(value.length, this.reserve);
    if (text === undefined && extra > this.share) {
      this.reserve -= extra;
      text = textWithin(extra);
    }
    const bytes = { value: toHex(value.subarray(0, length)), valueBytes: value.length };
    if (text === undefined) return bytes;
    return { decoded: text.length > length ? `${text.slice(0, length)} …` : text, ...bytes };
  }
}
