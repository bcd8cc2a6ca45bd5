/** Text files as people save them, as lines of UTF-8: with a byte-order mark, in UTF-16, with any line end. */
import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import { concatBytes, EMPTY_BYTES } from "../../../base/index.js";
import { DataError, RECORD_BYTES_MAX } from "./pair.js";

const LF = 0x0a;
const CR = 0x0d;

export interface Line {
  /** From 1 on. */
  readonly number: number;
  /** Without the line end. */
  readonly text: string;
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

/** Yields the same chunks, the first of which has at least `least` bytes unless the file is shorter. */
async function* withHead(
  chunks: AsyncIterable<Uint8Array>,
  least: number,
): AsyncGenerator<Uint8Array> {
  let head: Uint8Array | undefined = EMPTY_BYTES;
  for await (const chunk of chunks) {
    if (head === undefined) {
      yield chunk;
      continue;
    }
    head = concatBytes(head, chunk);
    if (head.length < least) continue;
    yield head;
    head = undefined;
  }
  if (head !== undefined && head.length > 0) yield head;
}

/** Yields chunks as UTF-8, without a byte-order mark. */
async function* utf8Chunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let decoder: TextDecoder | undefined;
  let isFirst = true;
  const decode = (bytes?: Uint8Array): Uint8Array => {
    try {
      return Buffer.from(decoder?.decode(bytes, { stream: bytes !== undefined }) ?? "");
    } catch {
      throw new DataError("the file is not valid UTF-16; save it as UTF-8");
    }
  };
  for await (const chunk of withHead(chunks, 4)) {
    let bytes = chunk;
    if (isFirst) {
      const { encoding, mark } = encodingOf(chunk);
      if (encoding !== "utf-8")
        decoder = new TextDecoder(encoding, { ignoreBOM: true, fatal: true });
      bytes = chunk.subarray(mark);
    }
    isFirst = false;
    yield decoder === undefined ? bytes : decode(bytes);
  }
  if (decoder !== undefined) yield decode();
}

/** Only files without any LF end their lines with CR alone; this many bytes decide it. */
const LINE_ENDS_SHOWN_BYTES = 65_536;

function textOf(parts: readonly Uint8Array[], number: number): string {
  const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(...parts);
  if (!isUtf8(bytes)) {
    const fix = "save the file as UTF-8, or give these bytes as base64 in key64 or value64";
    throw new DataError(`line ${number}: the text is not UTF-8; ${fix}`);
  }
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}

/** Yields the lines of a file, those of a chunk together. A CR before the LF stays in the text. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Line[]> {
  let end: number | undefined;
  let rest: Uint8Array[] = [];
  let restBytes = 0;
  let number = 1;
  for await (const chunk of withHead(utf8Chunks(chunks), LINE_ENDS_SHOWN_BYTES)) {
    end ??= !chunk.includes(LF) && chunk.includes(CR) ? CR : LF;
    const lines: Line[] = [];
    let from = 0;
    for (let at = chunk.indexOf(end); at >= 0; at = chunk.indexOf(end, from)) {
      lines.push({ number, text: textOf([...rest, chunk.subarray(from, at)], number) });
      number++;
      from = at + 1;
      rest = [];
      restBytes = 0;
    }
    if (from < chunk.length) rest.push(Uint8Array.from(chunk.subarray(from)));
    restBytes += chunk.length - from;
    if (restBytes > RECORD_BYTES_MAX) {
      throw new DataError(`line ${number}: it is longer than ${RECORD_BYTES_MAX} bytes`);
    }
    if (lines.length > 0) yield lines;
  }
  if (rest.length > 0) yield [{ number, text: textOf(rest, number) }];
}
