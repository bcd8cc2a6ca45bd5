/**
 * Reads the chunks of one outgoing snapshot from an engine snapshot, one per call. Holds the engine
 * snapshot and a few hundred KiB of entries, but no file.
 */

import type { KeyRange } from "../../../base/index.js";
import type { Snapshot as EngineSnapshot, Entries } from "../../../engine/index.js";
import { dataRange } from "../../../format/codec/index.js";
import { type Page, type Portion, readPage } from "../../jobs/index.js";
import { DATA_CFS } from "../types/snapshot.js";
import { CHUNK_TARGET_BYTES, isLongEntry, type StreamHead, StreamWriter } from "./format.js";

/** What `next` reads by itself if no entries are at hand. */
const WHOLE_CHUNK: Portion = { items: 2048, bytes: CHUNK_TARGET_BYTES };
const NOTHING: Entries = { keys: [], values: [] };

/** Entries of DATA_CFS[cf]; none after the last CF. */
interface CfPage extends Page {
  readonly cf: number;
}

/** Produces the chunks of one region. Not here: limits and expiry (send.ts). */
export class RegionReader {
  private readonly writer = new StreamWriter();
  private cf = -1;
  /** What has not been read of that CF. */
  private rest: KeyRange | undefined;
  /** Entries read but not yet written to a chunk; keys without the data prefix. */
  private entries = NOTHING;
  private at = 0;
  private state: "head" | "data" | "ended" | "closed" = "head";

  constructor(
    private readonly head: StreamHead,
    readonly snapshot: EngineSnapshot,
  ) {}

  /** Returns the next chunk, which the caller may keep; undefined after the last. */
  next(): Uint8Array | undefined {
    if (this.state === "head") {
      this.state = "data";
      return this.writer.head(this.head);
    }
    if (this.state !== "data") return undefined;
    if (this.writer.insideLong) return this.writer.part();
    this.fill(this.read(WHOLE_CHUNK));
    if (this.at >= this.entries.keys.length) {
      this.state = "ended";
      return this.writer.end();
    }
    const { keys, values } = this.entries;
    const [key, value] = [keys[this.at] as Uint8Array, values[this.at] as Uint8Array];
    if (isLongEntry(key, value)) {
      this.at++;
      return this.writer.long(this.cf, key, value);
    }
    const { chunk, to } = this.writer.entries(this.cf, keys, values, this.at);
    this.at = to;
    return chunk;
  }

  /** Closes the engine snapshot. Idempotent. */
  close(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.entries = NOTHING;
    this.snapshot.close();
  }

  /** Returns further entries, if the next chunk needs them. It changes nothing. */
  read({ bytes, items }: Portion): CfPage | undefined {
    if (this.state !== "data" || this.writer.insideLong || this.at < this.entries.keys.length) return undefined;
    const { endKey, startKey } = this.head.region;
    const portion = { items, bytes: Math.min(bytes, CHUNK_TARGET_BYTES) };
    for (const [cf, name] of DATA_CFS.entries()) {
      const range = cf === this.cf ? this.rest : dataRange(startKey, endKey);
      if (cf < this.cf || range === undefined) continue;
      const page = readPage(this.snapshot, name, range, portion);
      if (page.keys.length > 0) return { cf, ...page };
    }
    return { cf: DATA_CFS.length, rest: undefined, ...NOTHING };
  }

  /** Takes what `read` has returned. */
  fill(page: CfPage | undefined): void {
    if (page === undefined) return;
    this.cf = page.cf;
    this.rest = page.rest;
    this.entries = { keys: page.keys.map((key) => key.subarray(1)), values: page.values };
    this.at = 0;
  }
}
