/** Text files as people save them, as UTF-8: with a byte-order mark, in UTF-16, with any line end. */
import { KIB } from "../../../base/index.js";

export const LF = 0x0a;
export const CR = 0x0d;
/** So much of a file's start decides what it is, how its lines end, and where its header is. */
export const HEAD_BYTES = 256 * KIB;

/** A file whose start can be looked at before it is read. */
export interface Peeked {
  /** At least HEAD_BYTES, unless the file is shorter. */
  readonly head: Buffer;
  /** The whole file, from its first byte. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Closes the source, also if `chunks` was never read. */
  close(): Promise<unknown>;
}

export async function peek(source: AsyncIterable<Uint8Array>): Promise<Peeked> {
  const rest = source[Symbol.asyncIterator]();
  const parts: Uint8Array[] = [];
  for (let length = 0; length < HEAD_BYTES; ) {
    const next = await rest.next();
    if (next.done === true) break;
    parts.push(next.value);
    length += next.value.length;
  }
  const head = Buffer.concat(parts);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { head, chunks: chunks(), close: async () => rest.return?.() };
}

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** Returns the encoding that the first bytes show, and how long the mark is. */
function encodingOf(head: Uint8Array): { readonly encoding: Encoding; readonly mark: number } {
  const [a = 1, b = 1, c = 1] = head;
  if (a === 0xef && b === 0xbb && c === 0xbf) return { encoding: "utf-8", mark: 3 };
  if (a === 0xff && b === 0xfe) return { encoding: "utf-16le", mark: 2 };
  if (a === 0xfe && b === 0xff) return { encoding: "utf-16be", mark: 2 };
  // The first character is "{" or a letter: a zero beside it shows UTF-16.
  if (a === 0) return { encoding: "utf-16be", mark: 0 };
  return { encoding: b === 0 ? "utf-16le" : "utf-8", mark: 0 };
}

/** Stands for what is not valid UTF-16. It is no UTF-8 either, so its line is refused. */
const INVALID = Uint8Array.of(0xff);
const LONE_SURROGATE = /\p{Cs}/u;

/** Returns a function that converts chunk after chunk; without a chunk it returns what is left. */
function utf16Converter(isBigEndian: boolean): (chunk?: Uint8Array) => Uint8Array {
  let left = Buffer.alloc(0);
  return (chunk) => {
    if (chunk === undefined) return INVALID.subarray(0, Math.min(1, left.length));
    const bytes = Buffer.concat([left, chunk]);
    let end = bytes.length - (bytes.length % 2);
    const isHalfPair = ((bytes[end - (isBigEndian ? 2 : 1)] ?? 0) & 0xfc) === 0xd8;
    if (isHalfPair) end -= 2;
    left = bytes.subarray(end);
    const units = bytes.subarray(0, end);
    const text = (isBigEndian ? units.swap16() : units).toString("utf16le");
    const parts = text.split(LONE_SURROGATE).flatMap((part) => [INVALID, Buffer.from(part)]);
    return Buffer.concat(parts.slice(1));
  };
}

/** Returns the start of a file as text, for a look at what it is. */
export function headText(head: Buffer): string {
  const { encoding, mark } = encodingOf(head);
  const bytes = head.subarray(mark, 4 * KIB);
  if (encoding === "utf-8") return bytes.toString();
  return Buffer.from(utf16Converter(encoding === "utf-16be")(bytes)).toString();
}

/** Yields chunks as UTF-8, without a byte-order mark. */
async function* utf8Chunks(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const { chunks, close, head } = await peek(source);
  const { encoding, mark } = encodingOf(head);
  const convert = encoding === "utf-8" ? undefined : utf16Converter(encoding === "utf-16be");
  let skipped = mark;
  try {
    for await (const chunk of chunks) {
      const bytes = chunk.subarray(skipped);
      skipped = 0;
      yield convert?.(bytes) ?? bytes;
    }
    if (convert !== undefined) yield convert();
  } finally {
    await close();
  }
}

export interface TextFile extends Peeked {
  /** The byte that ends a line: CR only in a file without any LF. */
  readonly lineEnd: number;
}

/** Opens a text file as UTF-8. Whoever reads a record checks that it is valid. */
export async function openText(source: AsyncIterable<Uint8Array>): Promise<TextFile> {
  const file = await peek(utf8Chunks(source));
  return { ...file, lineEnd: !file.head.includes(LF) && file.head.includes(CR) ? CR : LF };
}
