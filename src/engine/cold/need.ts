/**
 * What a read needs from the disk, what is found there, and the frames in which both cross between
 * threads. Keys carry the CF prefix byte. Hot path.
 */
import {
  compareBytes,
  EMPTY_BYTES,
  ERROR_CODES,
  type ErrorCode,
  type KeyRange,
  nextKey,
  TikvError,
  TWO_32,
  utf8,
  utf8Decode,
} from "../../base/index.js";
import { FrameReader, FrameWriter } from "../frame.js";
import { afterVersions, hidesOlder, timestampAt } from "../versions.js";

const KINDS = ["point", "forward", "reverse"] as const;

/** The value of `key`, the entries from `key` on, or those below `key`. */
export interface Need {
  readonly kind: (typeof KINDS)[number];
  readonly key: Uint8Array;
  /** Where the entries end: exclusive forward, inclusive in reverse. */
  bound: Uint8Array;
  /** The limits of Iter.take; both are above zero for entries. */
  items: number;
  bytes: number;
  /** As in IterOptions; 0 = no limit. */
  readonly skipMax: number;
  /** Forward: if there are any, the answer may leave out the entries of all other keys. They ascend. */
  readonly only: readonly Uint8Array[];
  /** With it, the answer may be thin (visible.ts). */
  readonly visibleAt?: bigint | undefined;
  /** If the first entry is a version of `key` with a long value, that is wanted too. */
  readonly withValue?: boolean | undefined;
}

export const ALL_KEYS: Need["only"] = [];

/** A need in the thread that reads, with the binding's number for the snapshot. */
export interface NeedAt extends Need {
  readonly snapshot: number;
}

/** Numbers in `Found.places` for each entry. */
export const PLACES = 4;

/** Entries in the order in which they were read. A point has at most one, without a key. */
export interface Found {
  readonly bytes: Uint8Array;
  /** For each entry: where its key begins and ends, and where its value does, which follows the key directly. */
  readonly places: readonly number[];
  /** Whether no further entry lies within the bound. If one does, there is at least one here. */
  readonly isWhole: boolean;
  /** Whether it has only what a reader at the need's `visibleAt` uses. */
  isThin?: boolean;
  /** For `withValue`. */
  value?: { readonly key: Uint8Array; readonly found: Found | Error } | undefined;
}

/** Lists of answers, each followed by its values that cross apart. Each has a buffer that can be transferred. */
export type Frames = Uint8Array[];

/** The answers to a list of needs, in its order. */
export interface JobAnswers {
  readonly found: (Found | Error)[];
  /** The time in the thread that has read; 0 if it knows that it has not waited for the disk. */
  readonly tookMs: number;
}

const PART = 0;
const WHOLE = 1;
const FAILED = 2;
/** A value that crosses in a buffer of its own. */
const APART = 3;
const ANSWER_HEAD_BYTES = 12;

/** What a job does after it has read a range. */
const FOLLOW_UP = { none: 0, value: 1, visible: 2 } as const;

export function pointNeed(key: Uint8Array): Need {
  return { kind: "point", key, bound: EMPTY_BYTES, items: 0, bytes: 0, skipMax: 0, only: ALL_KEYS };
}

/** Returns the range of which `found` has all entries, apart from those that a thin answer leaves out. */
export function rangeOf(
  { bound, key, kind, visibleAt = 0n }: Need,
  { bytes, isThin, isWhole, places }: Found,
): KeyRange {
  if (kind === "point") return { start: key, end: nextKey(key) };
  const last = isWhole ? undefined : bytes.subarray(places.at(-4), places.at(-3));
  if (kind === "reverse") return { start: last ?? bound, end: key };
  if (last === undefined) return { start: key, end: bound };
  const isDecided =
    isThin &&
    timestampAt(last, last.length) <= visibleAt &&
    hidesOlder(last[0] as number, bytes, places.at(-2) as number, places.at(-1) as number);
  if (!isDecided) return { start: key, end: nextKey(last) };
  const end = afterVersions(last);
  return { start: key, end: compareBytes(end, bound) < 0 ? end : bound };
}

export function sizeOf({ places, value }: Found): number {
  const valueBytes = value === undefined || value.found instanceof Error ? 0 : sizeOf(value.found);
  return (places.at(-1) ?? 0) - (places[0] ?? 0) + valueBytes;
}

/** Frames are written in one go and copied out, so a thread needs one writer. */
const frame = new FrameWriter();

export function encodeNeeds<A extends { readonly need: Need }>(
  job: readonly A[],
  snapshotOf: (asked: A) => number,
): Uint8Array<ArrayBuffer> {
  frame.start().u32(job.length);
  for (const asked of job) {
    const { need } = asked;
    const snapshot = snapshotOf(asked);
    frame.u32(snapshot % TWO_32).u32(Math.floor(snapshot / TWO_32));
    frame.u32(KINDS.indexOf(need.kind)).sized(need.key);
    if (need.kind === "point") continue;
    frame.sized(need.bound).u32(need.items).u32(need.bytes).u32(need.skipMax).u32(need.only.length);
    for (const key of need.only) frame.sized(key);
    if (need.visibleAt !== undefined) frame.u32(FOLLOW_UP.visible).u64(need.visibleAt);
    else frame.u32(need.withValue ? FOLLOW_UP.value : FOLLOW_UP.none);
  }
  return frame.frame().slice();
}

export function decodeNeeds(bytes: Uint8Array): NeedAt[] {
  const reader = new FrameReader(bytes);
  const needs: NeedAt[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const snapshot = reader.u32() + reader.u32() * TWO_32;
    const kind = KINDS[reader.u32()] as Need["kind"];
    const key = reader.viewOf(reader.u32());
    const need = {
      snapshot,
      kind,
      key,
      bound: EMPTY_BYTES,
      items: 0,
      bytes: 0,
      skipMax: 0,
      only: ALL_KEYS,
      visibleAt: undefined as bigint | undefined,
      withValue: false,
    };
    needs.push(need);
    if (kind === "point") continue;
    need.bound = reader.viewOf(reader.u32());
    need.items = reader.u32();
    need.bytes = reader.u32();
    need.skipMax = reader.u32();
    const only: Uint8Array[] = [];
    for (let keys = reader.u32(); keys > 0; keys--) only.push(reader.viewOf(reader.u32()));
    need.only = only;
    const followUp = reader.u32();
    need.withValue = followUp === FOLLOW_UP.value;
    if (followUp === FOLLOW_UP.visible) need.visibleAt = reader.u64();
  }
  return needs;
}

/**
 * Writes the answers to a list of needs. Use it without a pause, from its creation to `finish`. Each answer is:
 *
 *     u32 status, count of parts, bytes of parts │ key value key value … │ u32 length of each part
 */
export class AnswerWriter {
  /** Where the answer that is being written begins, and the lengths of its keys and values so far. */
  private at = 0;
  private readonly lengths: number[] = [];

  constructor() {
    frame.start().u32(0);
    this.begin();
  }

  /** The buffer for the offsets of `room`. Each write may replace it. */
  get memory(): Uint8Array {
    return frame.memory;
  }

  /** Adds an entry whose bytes the caller writes, and returns its offset. */
  room(keyLength: number, valueLength: number): number {
    this.lengths.push(keyLength, valueLength);
    return frame.room(keyLength + valueLength);
  }

  entry(key: Uint8Array | string, value: Uint8Array | string): void {
    frame.raw(key).raw(value);
    this.lengths.push(key.length, value.length);
  }

  /** Adds entries whose keys and values, of these lengths, follow each other in `pieces`. */
  entries(pieces: readonly (Uint8Array | string)[], lengths: readonly number[]): void {
    for (const piece of pieces) frame.raw(piece);
    for (const length of lengths) this.lengths.push(length);
  }

  /** Ends an answer of entries. */
  end(isWhole: boolean): void {
    this.close(isWhole ? WHOLE : PART);
  }

  /** Answers a point. */
  value(value: Uint8Array | string | undefined): void {
    if (value !== undefined) this.entry(EMPTY_BYTES, value);
    this.end(true);
  }

  /** Answers a point whose value is the next of the frames. */
  valueApart(): void {
    this.close(APART);
  }

  /** Ends an answer with an error. After entries it is left out: the reader may not come that far. */
  fail({ code, message }: { readonly code: string; readonly message: string }): void {
    if (this.lengths.length > 0) {
      this.end(false);
      return;
    }
    this.entry(utf8(code), utf8(message));
    this.close(FAILED);
  }

  finish(tookMs: number): Uint8Array<ArrayBuffer> {
    frame.patch(0, Math.round(tookMs * 1000));
    // Unlike `slice`, this does not write zeros first.
    const bytes = new Uint8Array(Buffer.allocUnsafeSlow(this.at).buffer, 0, this.at);
    bytes.set(frame.frame().subarray(0, this.at));
    frame.trim();
    return bytes;
  }

  private close(status: number): void {
    const { at, lengths } = this;
    frame.patch(at, status).patch(at + 4, lengths.length);
    frame.patch(at + 8, frame.length - at - ANSWER_HEAD_BYTES);
    for (const length of lengths.splice(0)) frame.u32(length);
    this.begin();
  }

  private begin(): void {
    this.at = frame.length;
    frame.room(ANSWER_HEAD_BYTES);
  }
}

/** Takes the first list of answers out of `frames`. */
export function decodeAnswers(frames: Frames): JobAnswers {
  const bytes = frames.shift() as Uint8Array;
  const reader = new FrameReader(bytes);
  const tookMs = reader.u32() / 1000;
  const found: (Found | Error)[] = [];
  while (reader.skip(0) < bytes.length) {
    const status = reader.u32();
    const places: number[] = [];
    for (let parts = reader.u32(), at = reader.skip(reader.u32()); parts > 0; parts--) {
      const end = at + reader.u32();
      places.push(at, end);
      at = end;
    }
    if (status === FAILED) {
      const text = (at: number): string => utf8Decode(bytes.subarray(places[at], places[at + 1]));
      found.push(new TikvError(knownCode(text(0)), text(2)));
    } else if (status === APART) {
      const value = frames.shift() as Uint8Array;
      found.push({ bytes: value, places: [0, 0, 0, value.length], isWhole: true });
    } else found.push({ bytes, places, isWhole: status === WHOLE });
  }
  return { found, tookMs };
}

/** Returns the code of an error that has come from another thread. */
export function knownCode(code: string): ErrorCode {
  return code in ERROR_CODES ? (code as ErrorCode) : "KV:Engine:Engine";
}
