/**
 * Encodes keys of a turn where they lie, by one call of a key kernel for all of them. Lists share their
 * tables, so the results of a list are valid until the next one begins. Hot path.
 */
import { assert } from "../../../base/index.js";
import { type Kernels, type KeyPrefix, keyAppendTs, SLICE_BYTES, TS_BYTES } from "../../../base/kernel/index.js";
import type { TurnTables } from "./tables.js";

export class TurnKeys {
  private count = 0;

  constructor(
    private readonly kernels: Kernels,
    private readonly tables: TurnTables,
  ) {}

  /** Adds the user key whose pointer and length lie at `slice`, with the timestamp of its version. */
  add(slice: number, tsLow = 0, tsHigh = 0): void {
    const { arena, layout, sizes } = this.tables;
    const { u32 } = arena;
    assert(this.count < sizes.gets, "each key is a command or a sub row");
    const key = (layout.userKeys + this.count * SLICE_BYTES) >>> 2;
    const ts = (layout.timestamps + this.count * TS_BYTES) >>> 2;
    u32[key] = u32[slice >>> 2] as number;
    u32[key + 1] = u32[(slice >>> 2) + 1] as number;
    u32[ts] = tsLow;
    u32[ts + 1] = tsHigh;
    this.count++;
  }

  /** Builds prefix, encoded key and timestamp of each key; returns the table of their slices. */
  versioned(prefix: KeyPrefix): number {
    const { kernels, count } = this;
    const { userKeys, timestamps, encodedKeys, encoded, encodedEnd } = this.tables.layout;
    const done = keyAppendTs(kernels, userKeys, timestamps, count, prefix, encodedKeys, encoded, encodedEnd, true);
    assert(done === count, "there is room for all keys of a turn");
    return encodedKeys;
  }
}
