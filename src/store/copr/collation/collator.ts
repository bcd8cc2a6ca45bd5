/** Collations by bytes and by weights. */
import { compareBytes, equalBytes } from "../../../base/index.js";
import { type Charset, codeOf, pushCode } from "./charset.js";
import { type TableName, tableOf, type WeightTable } from "./tables.js";

export interface Collator {
  /** Returns a negative number, 0, or a positive one. */
  compare(a: Uint8Array, b: Uint8Array): number;
  /** Returns bytes that are equal, and sort, as the texts do. */
  key(text: Uint8Array): Uint8Array;
  /** Returns what a code point is compared by in LIKE. Absent: it matches only itself. */
  weightOf?(point: number): string | number;
}

const SPACE = 0x20;

/** Returns a text without the spaces at its end. */
function withoutSpaces(text: Uint8Array): Uint8Array {
  let end = text.length;
  while (end > 0 && text[end - 1] === SPACE) end--;
  return end === text.length ? text : text.subarray(0, end);
}

export const BINARY: Collator = {
  compare: compareBytes,
  key: (text) => text,
};

/** Plain bytes, but spaces at the end do not count. */
export const PADDED_BINARY: Collator = {
  ...BINARY,
  compare: (a, b) => compareBytes(withoutSpaces(a), withoutSpaces(b)),
  key: withoutSpaces,
};

/** How a collation by weights treats what its table does not say. */
export interface WeightRules {
  readonly table: TableName;
  /** Whether spaces at the end do not count. */
  readonly pads: boolean;
  /** Returns the weights of a code point above the table. */
  readonly above: (point: number) => readonly number[];
  /** Whether LIKE tells apart the code points above the table, and those with more than four weights. */
  readonly likeIsStricter?: boolean;
}

/** Texts without characters above this have one byte a character. */
const ASCII_MAX = 0x7f;

const FOUR_WEIGHTS_BYTES = 8;
/** Bytes of weights that a comparison looks at first. */
const FIRST_WEIGHT_BYTES = 64;

/** The weights of a text, up to its first byte that is no UTF-8 if it is cut. */
interface Weighed {
  readonly bytes: readonly number[];
  readonly isCut: boolean;
}

class WeightCollator implements Collator {
  private table: WeightTable | undefined;

  constructor(private readonly rules: WeightRules) {}

  /** As in TiDB, a byte that is no UTF-8 ends the comparison: it equals whatever the other text has there. */
  compare(a: Uint8Array, b: Uint8Array): number {
    if (equalBytes(a, b)) return 0;
    // Most texts differ early, so only as much of a long one is weighed as the comparison needs.
    for (let enough = FIRST_WEIGHT_BYTES; ; enough *= 8) {
      const [left, right] = [this.weigh(a, enough), this.weigh(b, enough)];
      const common = Math.min(left.bytes.length, right.bytes.length);
      for (let at = 0; at < common; at++) {
        const order = (left.bytes[at] as number) - (right.bytes[at] as number);
        if (order !== 0) return order;
      }
      const goesOn = ({ bytes, isCut }: Weighed): number => Number(isCut || bytes.length > common);
      if (common < enough) return goesOn(left) - goesOn(right);
    }
  }

  key(text: Uint8Array): Uint8Array {
    return new Uint8Array(this.weigh(text).bytes);
  }

  /** Stops once it has `enough` bytes of weights. */
  private weigh(given: Uint8Array, enough = Infinity): Weighed {
    const text = this.rules.pads ? withoutSpaces(given) : given;
    this.table ??= tableOf(this.rules.table);
    const bytes: number[] = [];
    for (let at = 0; at < text.length && bytes.length < enough;) {
      const first = text[at] as number;
      const { point, size } = first <= ASCII_MAX ? { point: first, size: 1 } : decodeAt(text, at);
      if (size === 0) return { bytes, isCut: true };
      at += size;
      this.push(bytes, point, this.table);
    }
    return { bytes, isCut: false };
  }

  weightOf(point: number): string | number {
    this.table ??= tableOf(this.rules.table);
    const bytes: number[] = [];
    this.push(bytes, point, this.table);
    const isRare = point >= this.table.size || bytes.length > FOUR_WEIGHTS_BYTES;
    return isRare && this.rules.likeIsStricter === true ? point : String.fromCharCode(...bytes);
  }

  private push(bytes: number[], point: number, { size, starts, weights }: WeightTable): void {
    if (point >= size) {
      bytes.push(...this.rules.above(point));
      return;
    }
    const end = starts[point + 1] as number;
    for (let at = starts[point] as number; at < end; at++) bytes.push(weights[at] as number);
  }
}

export function weightCollator(rules: WeightRules): Collator {
  return new WeightCollator(rules);
}

/** Compares the codes of characters in a charset; one that the charset lacks is a question mark. */
export function charsetCollator(charset: Charset): Collator {
  const key = (given: Uint8Array): Uint8Array => {
    const text = withoutSpaces(given);
    const bytes: number[] = [];
    for (let at = 0; at < text.length;) {
      const { point, size } = decodeAt(text, at);
      at += Math.max(1, size);
      pushCode(bytes, size === 0 ? undefined : codeOf(charset, point));
    }
    return Uint8Array.from(bytes);
  };
  return {
    compare: (a, b) => compareBytes(key(a), key(b)),
    key,
  };
}

/** Lowest code points of two, three and four bytes: less is an overlong form. */
const LOWEST = [0, 0, 0x80, 0x800, 0x1_0000] as const;

/** Reads a character of UTF-8; size 0 = the bytes are none. */
export function decodeAt(text: Uint8Array, at: number): { readonly point: number; readonly size: number } {
  const invalid = { point: 0, size: 0 };
  const first = text[at] ?? 0;
  if (first < 0x80) return { point: first, size: 1 };
  const size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || at + size > text.length) return invalid;
  let point = first & (0x7f >> size);
  for (let i = 1; i < size; i++) {
    const next = text[at + i] as number;
    if ((next & 0xc0) !== 0x80) return invalid;
    point = point * 64 + (next & 0x3f);
  }
  const isValid = point >= (LOWEST[size] as number) && point <= 0x10_ffff && !(point >= 0xd800 && point < 0xe000);
  return isValid ? { point, size } : invalid;
}
