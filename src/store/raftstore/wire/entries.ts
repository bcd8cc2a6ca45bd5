/**
 * Encodes and decodes log entries (eraftpb.Entry) in batches, by the raft_entry kernels: those that
 * a leader sends, those that a follower receives, and those that are read from the stored log.
 * Hot path. Not here: entries on their way into the log, which the ready kernel encodes from the
 * same rows (log/write_task.ts).
 *
 * A kernel needs its input in linear memory. For a long entry that copy costs more than the kernel
 * saves, and the entry may not fit at all, so JavaScript handles it where it is. JavaScript also
 * takes over if the arena is full or has another user. Both ways give the same result.
 */
import { assert, EMPTY_BYTES, HIGH_UNSAFE, KIB, TWO_32 } from "../../../base/index.js";
import {
  type Arena,
  ENTRY_BYTES,
  ENTRY_CONTEXT_PTR,
  ENTRY_DATA_PTR,
  ENTRY_INDEX,
  ENTRY_SYNC_LOG,
  ENTRY_TERM,
  ENTRY_TYPE,
  type Kernels,
  raftEntryDecode,
  raftEntryEncode,
  SLICE_BYTES,
} from "../../../base/kernel/index.js";
import { bytesSize, fieldSize, MalformedWire, WireReader, type WireWriter } from "../../../format/pb/index.js";
import { type Entry, EntryType } from "../../raft/index.js";

/** Longest entry that is copied to a kernel; bench/raft/message_codec.ts measures both sides of it. */
const KERNEL_ENTRY_BYTES_MAX = 2 * KIB;
/** Most input bytes of one call, so that they stay in the processor's cache. */
const CALL_BYTES_MAX = 256 * KIB;
/** Upper bound of an encoded entry besides its data and context, its own tag and length included. */
const ENTRY_FIELDS_BYTES = 48;
/** Bytes that an entry takes in the two tables of a call. */
const TABLE_BYTES = ENTRY_BYTES + SLICE_BYTES;

/**
 * "malformed": not valid protobuf. "refused": valid, but with values that cannot be represented, or
 * a message without content.
 */
export type DecodeProblem = "malformed" | "refused";

/** An encoded entry at `source[from .. to)`, and the list that it is decoded into. */
export interface EncodedEntry {
  readonly source: Uint8Array;
  readonly from: number;
  readonly to: number;
  readonly list: Entry[];
}

/** An entry that could not be decoded, and is therefore missing from `list`. */
export interface BadEntry {
  readonly list: readonly Entry[];
  readonly problem: DecodeProblem;
}

/** Returns the size of an encoded entry. */
export function entrySize({ type, term, index, data, context }: Entry): number {
  return fieldSize(type) + fieldSize(term) + fieldSize(index) + bytesSize(data.length) + bytesSize(context.length);
}

/** Encodes one entry in JavaScript; it takes `entrySize` bytes. */
export function writeEntry(out: WireWriter, entry: Entry): void {
  out.field(0x08, entry.type);
  out.field(0x10, entry.term);
  out.field(0x18, entry.index);
  out.bytesField(0x22, entry.data);
  out.bytesField(0x32, entry.context);
}

/**
 * Fills the ENTRY row at `row`, and copies the entry's data and context to `bytesAt`. Returns the
 * address after them.
 */
export function placeEntry({ u8, u32 }: Arena, row: number, entry: Entry, bytesAt: number): number {
  const { context, data } = entry;
  const contextAt = bytesAt + data.length;
  u32[(row + ENTRY_TYPE) >>> 2] = entry.type;
  u32[(row + ENTRY_SYNC_LOG) >>> 2] = 0;
  putPair(u32, row + ENTRY_TERM, entry.term, Math.floor(entry.term / TWO_32));
  putPair(u32, row + ENTRY_INDEX, entry.index, Math.floor(entry.index / TWO_32));
  putPair(u32, row + ENTRY_DATA_PTR, bytesAt, data.length);
  putPair(u32, row + ENTRY_CONTEXT_PTR, contextAt, context.length);
  u8.set(data, bytesAt);
  if (context.length > 0) u8.set(context, contextAt);
  return contextAt + context.length;
}

function putPair(u32: Uint32Array, at: number, first: number, second: number): void {
  u32[at >>> 2] = first;
  u32[(at >>> 2) + 1] = second;
}

/** Returns the bytes of data and context in `entries`; Infinity if an entry is too long for a kernel. */
function payloadOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) {
    const { context, data } = entries[i] as Entry;
    if (data.length + context.length > KERNEL_ENTRY_BYTES_MAX) return Number.POSITIVE_INFINITY;
    bytes += data.length + context.length;
  }
  return bytes;
}

function isSameList(a: readonly Entry[], b: readonly Entry[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/**
 * Encodes each list as the field `entries` of an eraftpb.Message, all with one call of the kernel.
 * The caller has entered the arena, and the results are views that are valid until it leaves. A list
 * that is empty, has a long entry or does not fit gets undefined; the caller encodes it in JavaScript.
 */
export function encodeEntryLists(kernels: Kernels, lists: readonly (readonly Entry[])[]): (Uint8Array | undefined)[] {
  const { arena } = kernels;
  const { input, output, scratch, u8, u32 } = arena;
  const rowsMax = Math.floor(scratch.free / TABLE_BYTES) - 1;
  const rows = scratch.reserve(0);
  /** The first row of each list, or -1. */
  const firstRows: number[] = [];
  let count = 0;
  let bytesAt = input.next;
  for (let i = 0; i < lists.length; i++) {
    const entries = lists[i] as readonly Entry[];
    // A leader sends the same entries to one follower after the other; they are encoded once.
    if (i > 0 && isSameList(entries, lists[i - 1] as readonly Entry[])) {
      firstRows.push(firstRows[i - 1] as number);
      continue;
    }
    const countAfter = count + entries.length;
    const bytesAfter = bytesAt - input.next + payloadOf(entries);
    const fits =
      countAfter <= rowsMax && bytesAfter <= input.free && bytesAfter + countAfter * ENTRY_FIELDS_BYTES <= output.free;
    firstRows.push(fits && entries.length > 0 ? count : -1);
    for (let k = 0; fits && k < entries.length; k++) {
      bytesAt = placeEntry(arena, rows + count++ * ENTRY_BYTES, entries[k] as Entry, bytesAt);
    }
  }
  if (count === 0) return [];
  // The sizes are known only here. Reserving them lets the debug build poison what was used.
  input.reserve(bytesAt - input.next, 1);
  scratch.reserve(count * TABLE_BYTES);
  const slices = rows + count * ENTRY_BYTES;
  const done = raftEntryEncode(kernels, rows, count, slices, output.next, output.end);
  assert(done === count, "the entries were measured to fit");
  output.reserve(arena.outEnd - output.next, 1);
  return firstRows.map((firstRow, i) => {
    if (firstRow < 0) return undefined;
    const first = (slices + firstRow * SLICE_BYTES) >>> 2;
    const last = first + 2 * ((lists[i] as readonly Entry[]).length - 1);
    return u8.subarray(u32[first], (u32[last] as number) + (u32[last + 1] as number));
  });
}

/**
 * Decodes the entries and appends each to its list, in order. Their byte fields are views into their
 * sources. The input is untrusted: returns the entries that could not be decoded. Entries of one
 * source must ascend. Without `kernels`, JavaScript decodes all.
 */
export function decodeEntries(kernels: Kernels | undefined, encoded: readonly EncodedEntry[]): BadEntry[] {
  const bad: BadEntry[] = [];
  const hasArena = kernels !== undefined && !kernels.arena.isBusy;
  for (let next = 0; next < encoded.length;) {
    const item = encoded[next] as EncodedEntry;
    const done = hasArena && isShort(item) ? decodeByKernel(kernels, encoded, next, bad) : 0;
    if (done === 0) deliver(item, readEntry(item), bad);
    next += Math.max(done, 1);
  }
  return bad;
}

function isShort({ from, to }: EncodedEntry): boolean {
  return to - from <= KERNEL_ENTRY_BYTES_MAX;
}

function deliver({ list }: EncodedEntry, entry: Entry | DecodeProblem, bad: BadEntry[]): void {
  if (typeof entry === "string") bad.push({ list, problem: entry });
  else list.push(entry);
}

/**
 * Decodes entries from `first` on with one call of the kernel, and returns how many. It stops before
 * an entry that is long, does not fit or is malformed.
 */
function decodeByKernel(kernels: Kernels, encoded: readonly EncodedEntry[], first: number, bad: BadEntry[]): number {
  const { arena } = kernels;
  const { scratch, u32 } = arena;
  arena.enter();
  try {
    const countMax = Math.min(encoded.length - first, Math.floor(scratch.free / TABLE_BYTES));
    const slices = scratch.reserve(countMax * SLICE_BYTES);
    const count = placeEncoded(arena, encoded, first, countMax, slices);
    const rows = scratch.reserve(count * ENTRY_BYTES);
    assert(slices !== 0 && rows !== 0, "the tables were measured to fit");
    const done = raftEntryDecode(kernels, slices, count, rows) === count ? count : arena.errItem;
    for (let i = 0; i < done; i++) {
      const item = encoded[first + i] as EncodedEntry;
      const shift = item.from - (u32[(slices + i * SLICE_BYTES) >>> 2] as number);
      deliver(item, entryOfRow(u32, rows + i * ENTRY_BYTES, item.source, shift), bad);
    }
    return done;
  } finally {
    arena.leave();
  }
}

/**
 * Copies up to `countMax` short entries from `first` on into linear memory, and lists them in
 * `slices`. Neighbours in one source take one copy, with whatever lies between them. Returns how
 * many it has placed.
 */
function placeEncoded(
  { input, u8, u32 }: Arena,
  encoded: readonly EncodedEntry[],
  first: number,
  countMax: number,
  slices: number,
): number {
  const limit = Math.min(input.end, input.next + CALL_BYTES_MAX);
  let count = 0;
  while (count < countMax) {
    const { source, from } = encoded[first + count] as EncodedEntry;
    // A short source is copied whole, which saves making a view of it.
    const isWhole = source.length <= 2 * KERNEL_ENTRY_BYTES_MAX;
    const start = isWhole ? 0 : from;
    const base = input.next - start;
    if (isWhole && base + source.length > limit) break;
    const countBefore = count;
    let end = from;
    for (; count < countMax; count++) {
      const item = encoded[first + count] as EncodedEntry;
      if (item.source !== source || !isShort(item) || base + item.to > limit) break;
      assert(item.from >= end, "the entries of one source ascend");
      putPair(u32, slices + count * SLICE_BYTES, base + item.from, item.to - item.from);
      end = item.to;
    }
    if (count === countBefore) break;
    const bytes = isWhole ? source : source.subarray(start, end);
    u8.set(bytes, input.reserve(bytes.length, 1));
  }
  return count;
}

/** Returns the entry of a decoded row. `shift` turns its addresses into positions in `source`. */
function entryOfRow(u32: Uint32Array, row: number, source: Uint8Array, shift: number): Entry | "refused" {
  return checked(
    u32[(row + ENTRY_TYPE) >>> 2] as number,
    numberAt(u32, row + ENTRY_TERM),
    numberAt(u32, row + ENTRY_INDEX),
    viewAt(u32, row + ENTRY_DATA_PTR, source, shift),
    viewAt(u32, row + ENTRY_CONTEXT_PTR, source, shift),
  );
}

/** Returns a u64 as a Number; -1 if it is above 2^53 - 1. */
function numberAt(u32: Uint32Array, at: number): number {
  const high = u32[(at >>> 2) + 1] as number;
  return high >= HIGH_UNSAFE ? -1 : high * TWO_32 + (u32[at >>> 2] as number);
}

function viewAt(u32: Uint32Array, at: number, source: Uint8Array, shift: number): Uint8Array {
  const length = u32[(at >>> 2) + 1] as number;
  if (length === 0) return EMPTY_BYTES;
  const from = (u32[at >>> 2] as number) + shift;
  return source.subarray(from, from + length);
}

function checked(type: number, term: number, index: number, data: Uint8Array, context: Uint8Array): Entry | "refused" {
  if (type > EntryType.ConfChangeV2 || term < 0 || index < 0) return "refused";
  return { type: type as EntryType, term, index, data, context };
}

/** Decodes one entry in JavaScript. */
function readEntry({ source, from, to }: EncodedEntry): Entry | DecodeProblem {
  const reader = new WireReader(source, from, to);
  let type = 0;
  let term = 0;
  let index = 0;
  let data = EMPTY_BYTES;
  let context = EMPTY_BYTES;
  try {
    while (reader.more) {
      const tag = reader.tag();
      if (tag === 0x08) {
        // Only the low 32 bits of an enum count, as always in protobuf.
        reader.varint();
        type = reader.low;
      } else if (tag === 0x10) term = reader.number();
      else if (tag === 0x18) index = reader.number();
      else if (tag === 0x22) data = reader.bytesField();
      else if (tag === 0x32) context = reader.bytesField();
      else reader.skip(tag);
    }
  } catch (error) {
    if (error instanceof MalformedWire) return "malformed";
    throw error;
  }
  return checked(type, term, index, data, context);
}
