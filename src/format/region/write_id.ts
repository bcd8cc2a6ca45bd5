/**
 * The id that Rutile's client gives to each attempt at a raw write. A client draws a series at random,
 * and numbers its attempts in it. See raftstore/shared/write_memory.ts.
 *
 *   ┌──────────────────┬──────────┐
 *   │ series, 8 bytes  │ number 1 │
 *   └──────────────────┴──────────┘
 */
import type { RegionEpoch } from "./region.js";

/** PERSISTED: ids stand in log entries. */
export const WRITE_ID_BYTES = 9;
export const WRITE_SERIES_BYTES = 8;
export const WRITE_SERIES_IDS = 256;

/** What a store knows of an attempt that it has closed. */
export interface WriteFate {
  readonly isApplied: boolean;
  /** Without `isApplied`: the attempt has had no effect if it was sent within so many ms. */
  readonly knownMs: number;
  /** Nor has it had any if it was sent with a later epoch than this. */
  readonly knownAfter: RegionEpoch | undefined;
}
