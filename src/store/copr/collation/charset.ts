/**
 * GBK and GB18030, which Node decodes but does not encode: tables are made by decoding all codes, the
 * first time that somebody needs them.
 */
import { rethrowAssertion, utf8Decode } from "../../../base/index.js";

export type Charset = "gbk" | "gb18030";

const QUESTION_MARK = 0x3f;
/** Code points from here on follow the four-byte codes in order. */
const SUPPLEMENTARY = 0x1_0000;
/** Number of the four-byte code of the first of them, counted from 81308130. */
const SUPPLEMENTARY_CODE = 189_000;
/** Four-byte codes of the characters below. */
const FOUR_BYTE_CODES = 39_420;

function fourBytes(code: number): number {
  const bytes = [
    0x81 + Math.floor(code / 12_600),
    0x30 + (Math.floor(code / 1260) % 10),
    0x81 + (Math.floor(code / 10) % 126),
    0x30 + (code % 10),
  ];
  return bytes.reduce((value, byte) => value * 256 + byte, 0);
}

const [EURO, GBK_EURO] = [0x20ac, 0x80];

/** TiDB's GBK has the codes of two bytes that GB18030 had in 2000, without those for private use. */
function isOutsideGbk(point: number): boolean {
  const isPrivate = point >= 0xe000 && point <= 0xf8ff;
  const isLater = (point >= 0x9fb4 && point <= 0x9fbb) || (point >= 0xfe10 && point <= 0xfe19);
  return isPrivate || isLater || point === 0x1e3f || point >= SUPPLEMENTARY;
}

let gb18030: InstanceType<typeof TextDecoder> | undefined;

/** Node's decoder for "gbk" is that of Windows, which lacks some codes. */
function decoder(): InstanceType<typeof TextDecoder> {
  gb18030 ??= new TextDecoder("gb18030", { fatal: true, ignoreBOM: true });
  return gb18030;
}

const tables = new Map<Charset, Map<number, number>>();

function tableOf(charset: Charset): Map<number, number> {
  const known = tables.get(charset);
  if (known !== undefined) return known;
  const table = new Map<number, number>();
  const add = (code: number, bytes: readonly number[]): void => {
    try {
      const text = decoder().decode(Uint8Array.from(bytes));
      const point = text.codePointAt(0) as number;
      if (charset === "gbk" && isOutsideGbk(point)) return;
      if ([...text].length === 1 && !table.has(point)) table.set(point, code);
    } catch (error) {
      rethrowAssertion(error);
      // No character has this code.
    }
  };
  for (let high = 0x81; high <= 0xfe; high++) {
    for (let low = 0x40; low <= 0xfe; low++) add(high * 256 + low, [high, low]);
  }
  if (charset === "gbk") table.set(EURO, GBK_EURO);
  else {
    for (let i = 0; i < FOUR_BYTE_CODES; i++) {
      const code = fourBytes(i);
      add(code, [code >>> 24, (code >>> 16) & 255, (code >>> 8) & 255, code & 255]);
    }
  }
  tables.set(charset, table);
  return table;
}

/** Returns the code of a character, big endian; undefined: the charset does not have it. */
export function codeOf(charset: Charset, point: number): number | undefined {
  if (point < 0x80) return point;
  if (charset === "gb18030" && point >= SUPPLEMENTARY) {
    return fourBytes(SUPPLEMENTARY_CODE + point - SUPPLEMENTARY);
  }
  return tableOf(charset).get(point);
}

/** Returns a text in a charset; undefined: it has a character that the charset lacks. */
export function encodeText(charset: Charset, text: Uint8Array): Uint8Array | undefined {
  const bytes: number[] = [];
  for (const char of utf8Decode(text)) {
    const code = codeOf(charset, char.codePointAt(0) as number);
    if (code === undefined) return undefined;
    pushCode(bytes, code);
  }
  return Uint8Array.from(bytes);
}

/** Appends the bytes of a code; undefined becomes a question mark. */
export function pushCode(bytes: number[], code: number | undefined): void {
  if (code === undefined) bytes.push(QUESTION_MARK);
  else if (code < 0x100) bytes.push(code);
  else if (code < 0x1_0000) bytes.push(code >> 8, code & 255);
  else bytes.push(code >>> 24, (code >>> 16) & 255, (code >>> 8) & 255, code & 255);
}

/** Returns the UTF-8 text of bytes in either charset; undefined: they are none. */
export function decodeText(bytes: Uint8Array): Uint8Array | undefined {
  try {
    return new TextEncoder().encode(decoder().decode(bytes));
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
