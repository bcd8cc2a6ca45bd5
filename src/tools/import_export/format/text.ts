/** Text files as people save them: in UTF-8, or in the encoding that a byte-order mark names, with any line ends. */
import { TextDecoder } from "node:util";
import { KIB } from "../../../base/index.js";
import { DataError } from "./pair.js";

/** So much of a file's start decides what it is, and where its header is. */
export const HEAD_BYTES = 256 * KIB;
/** The longest comes first. Python's csv module writes CR CR LF on Windows, unless it gets newline="". */
export const LINE_ENDS = ["\r\r\n", "\r\n", "\n", "\r"];
export const LINE_END = new RegExp(LINE_ENDS.join("|"), "g");

export function countLineEnds(text: string): number {
  let count = 0;
  for (LINE_END.lastIndex = 0; LINE_END.test(text);) count++;
  return count;
}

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
  for (let length = 0; length < HEAD_BYTES;) {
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

const MARKS: Readonly<Record<string, string>> = { fffe: "UTF-16LE", feff: "UTF-16BE" };
const encodingOf = (head: Buffer): string => MARKS[head.toString("hex", 0, 2)] ?? "UTF-8";

/** Returns the start of a file as text, for a look at what it is. Invalid bytes are replaced. */
export function headText(head: Buffer): string {
  return new TextDecoder(encodingOf(head)).decode(head.subarray(0, HEAD_BYTES), { stream: true });
}

/** Returns what `decoder` reads of `chunk` before the first invalid byte. */
function validStart(decoder: TextDecoder, chunk: Uint8Array): string {
  let text = "";
  for (let at = 0; at < chunk.length; at++) {
    const next = decoded(decoder, chunk.subarray(at, at + 1));
    if (next === undefined) break;
    text += next;
  }
  return text;
}

/** Returns undefined for invalid bytes. Without a chunk, the file has ended. */
function decoded(decoder: TextDecoder, chunk?: Uint8Array): string | undefined {
  try {
    return decoder.decode(chunk, { stream: chunk !== undefined });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_ENCODING_INVALID_ENCODED_DATA") throw error;
    return undefined;
  }
}

async function* textChunks(chunks: AsyncIterable<Uint8Array>, encoding: string): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  // A decoder does not say where it failed, so a second one follows a chunk behind to find the place.
  const follower = new TextDecoder(encoding, { fatal: true });
  let line = 1;
  let held = "";
  const invalid = (before: string): DataError => {
    const save = 'save the file as UTF-8 ("CSV UTF-8" in Excel, or iconv -f cp1252 -t utf-8)';
    const message = `the text is not ${encoding}; ${save}, or provide these bytes as base64 in key64 or value64`;
    return new DataError(message, { line: line + countLineEnds(held + before) });
  };
  for await (const chunk of chunks) {
    const next = decoded(decoder, chunk);
    if (next === undefined) throw invalid(validStart(follower, chunk));
    decoded(follower, chunk);
    const all = held + next;
    held = /\r*$/.exec(all.slice(-2))?.[0] ?? "";
    const text = all.slice(0, all.length - held.length);
    line += countLineEnds(text);
    yield text;
  }
  if (decoded(decoder) === undefined) throw invalid("");
  yield held;
}

export interface TextFile extends Pick<Peeked, "close"> {
  /** The text of the first HEAD_BYTES. */
  readonly head: string;
  /** Whether `head` is the whole file. */
  readonly isShort: boolean;
  /** The whole text without its mark; no line end is split. Throws DataError with the line of invalid bytes. */
  readonly chunks: AsyncIterable<string>;
}

/**
 * Archives, workbooks, databases and UTF-16 without a mark have a zero in their first line, or near invalid bytes.
 * A zero alone may be part of a value.
 */
function isText(head: string): boolean {
  const start = head.slice(0, KIB);
  return !/^[^\r\n]*\0/.test(start) && !(start.includes("\0") && start.includes("\ufffd"));
}

const NOT_TEXT =
  "this is neither a text file nor a binary export; unpack an archive, save a workbook or a table as CSV, " +
  "and save text as UTF-8, or as UTF-16 with a byte-order mark";

/** Throws DataError if the file is not text. */
export async function openText(source: AsyncIterable<Uint8Array>): Promise<TextFile> {
  const { chunks, close, head } = await peek(source);
  const text = headText(head);
  if (!isText(text)) {
    await close();
    throw new DataError(NOT_TEXT);
  }
  return { head: text, isShort: head.length < HEAD_BYTES, chunks: textChunks(chunks, encodingOf(head)), close };
}
