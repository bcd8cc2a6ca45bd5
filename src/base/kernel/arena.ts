/**
 * The host's side of linear memory: three segments with bump allocation, one long-lived view of each
 * width, and the scope that owns them. Memory never grows after construction, so views and addresses
 * stay valid; their *content* is valid only until `leave`. Hot path.
 */
import { assert } from "../index.js";
import { ARENA_PTR, HEADER_ERR_ITEM, HEADER_NEEDED, HEADER_OUT_END, SLACK_BYTES } from "./abi.js";

const ALIGN_SEGMENT = 64;
const ALIGN_DEFAULT = 8;
const POISON = 0xcc;
export const PAGE_BYTES = 65536;
/** Smallest usable memory: static data and header take almost two pages. */
const MEMORY_BYTES_MIN = 4 * PAGE_BYTES;

/** Linear memory for twins and façades: three views of the same buffer. */
export interface LinearMemory {
  readonly u8: Uint8Array;
  readonly u32: Uint32Array;
  readonly view: DataView;
}

/** Returns the three views of a buffer whose length is a multiple of 4. */
export function linearMemory(buffer: ArrayBuffer): LinearMemory {
  return {
    u8: new Uint8Array(buffer),
    u32: new Uint32Array(buffer),
    view: new DataView(buffer),
  };
}

/** Returns `value` rounded up to a multiple of `align`, a power of two. */
export function alignUp(value: number, align: number): number {
  return (value + align - 1) & -align;
}

/** A part of linear memory with bump allocation. */
export class ArenaSegment {
  readonly start: number;
  readonly end: number;
  /** Invariant: start <= _next <= highWater <= end. */
  private _next: number;
  private highWater: number;

  constructor(start: number, end: number) {
    this.start = start;
    this.end = end;
    this._next = start;
    this.highWater = start;
  }

  /** First free address. */
  get next(): number {
    return this._next;
  }

  /** Bytes left, before alignment. */
  get free(): number {
    return this.end - this._next;
  }

  /**
   * Reserves `bytes` bytes and returns their address, or 0 if they do not fit (finish the scope
   * first). `align` is a power of two.
   */
  reserve(bytes: number, align: number = ALIGN_DEFAULT): number {
    const at = alignUp(this._next, align);
    if (bytes > this.end - at) return 0;
    this._next = at + bytes;
    if (this._next > this.highWater) this.highWater = this._next;
    return at;
  }

  /** Releases everything from `at` on; for output whose length is known only afterwards. */
  trim(at: number): void {
    assert(at >= this.start && at <= this._next, "trim stays inside what was reserved");
    this._next = at;
  }

  /** Releases everything. */
  reset(): void {
    this._next = this.start;
  }

  /** Overwrites everything reserved since the last call, so that stale reads are noticed. */
  poison(u8: Uint8Array): void {
    u8.fill(POISON, this.start, this.highWater);
    this.highWater = this._next;
  }
}

export interface ArenaOptions {
  /** Overwrite the segments after each scope; on in debug builds and tests. */
  readonly poison: boolean;
  /** Shares of the memory for IN and OUT; SCRATCH gets the rest. */
  readonly inputShare: number;
  readonly outputShare: number;
}

/** The segments of one memory and the scope that uses them; one per thread. */
export class Arena implements LinearMemory {
  readonly u8: Uint8Array;
  readonly u32: Uint32Array;
  readonly view: DataView;
  /** Incoming bytes: request frames. */
  readonly input: ArenaSegment;
  /** Outgoing bytes: response frames, write batches. */
  readonly output: ArenaSegment;
  /** Tables, encoded keys, values between two kernels. */
  readonly scratch: ArenaSegment;
  private readonly poison: boolean;
  private inScope = false;

  constructor(memory: LinearMemory, options: ArenaOptions) {
    const bytes = memory.u8.length;
    assert(bytes >= MEMORY_BYTES_MIN && bytes % PAGE_BYTES === 0, "memory is whole pages");
    assert(memory.u32.length * 4 === bytes, "the u32 view covers the memory");
    assert(memory.view.byteLength === bytes, "the DataView covers the memory");
    const { inputShare, outputShare } = options;
    assert(inputShare > 0 && outputShare > 0 && inputShare + outputShare < 1, "each segment of the arena gets a share");
    this.u8 = memory.u8;
    this.u32 = memory.u32;
    this.view = memory.view;
    this.poison = options.poison;
    const first = alignUp(ARENA_PTR, ALIGN_SEGMENT);
    const last = bytes - SLACK_BYTES;
    const cut = (share: number): number => alignUp(first + (last - first) * share, ALIGN_SEGMENT);
    this.input = new ArenaSegment(first, cut(inputShare));
    this.output = new ArenaSegment(this.input.end, cut(inputShare + outputShare));
    this.scratch = new ArenaSegment(this.output.end, last);
  }

  /** Starts a scope. Scopes must not nest: a second user would overwrite the bytes of the first. */
  enter(): void {
    assert(!this.inScope, "the arena has one user at a time");
    // Growing detaches the buffer, which leaves its views empty.
    assert(this.u8.length > 0, "linear memory never grows");
    this.inScope = true;
  }

  /** Whether a scope is under way. */
  get isBusy(): boolean {
    return this.inScope;
  }

  /** Ends the scope; all addresses and contents of the scope become invalid. */
  leave(): void {
    assert(this.inScope, "leave follows enter");
    this.inScope = false;
    this.input.reset();
    this.output.reset();
    this.scratch.reset();
    if (!this.poison) return;
    for (const segment of [this.input, this.output, this.scratch]) segment.poison(this.u8);
  }

  /** First byte after the output of the last kernel call. */
  get outEnd(): number {
    return this.u32[HEADER_OUT_END >> 2] as number;
  }

  /** Index of the item that stopped the last kernel call. */
  get errItem(): number {
    return this.u32[HEADER_ERR_ITEM >> 2] as number;
  }

  /**
   * Output bytes that the item at `errItem` needs; meaningful only after a call that ran out of
   * space.
   */
  get needed(): number {
    return this.u32[HEADER_NEEDED >> 2] as number;
  }
}
