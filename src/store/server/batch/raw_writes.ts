/**
 * The raw writes of a turn: one write batch for each region, in order of arrival. Its commands are
 * answered when it is applied. Hot path.
 */
import { assert, EMPTY_BYTES, err, u64High, u64Low } from "../../../base/index.js";
import {
  BATCH_COMMAND_CONTEXT,
  BATCH_COMMAND_SUB_COUNT,
  BATCH_COMMAND_WRITE_ID,
  BATCH_PARAM_WRITE_COMMAND_COUNT,
  type KeyPrefix,
  SLICE_BYTES,
  WRITE_ROW_BYTES,
  WRITE_ROW_KEY_LENGTH,
  WRITE_ROW_KEY_PTR,
  WRITE_ROW_VALUE_LENGTH,
  writeBatchBuild,
} from "../../../base/kernel/index.js";
import { mergeRepresentations } from "../../../engine/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { WRITE_ID_BYTES } from "../../../format/region/index.js";
import { API_VERSION, type BatchPath, type RegionView, type Reply } from "../../storage/index.js";
import { failureToProto } from "../error_map.js";
import type { ContextChecker } from "./contexts.js";
import type { TurnDeps } from "./deps.js";
import { TurnKeys } from "./keys.js";
import type { SlowRequest } from "./slow_path.js";
import type { Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";

/** Most bytes that a record needs besides key and value: tag, lengths, prefix, expiry time. */
const RECORD_OVERHEAD_BYTES = 32;
/** Most bytes that API V2 adds to that, besides an eighth of the key: padding, timestamp, flags. */
const VERSION_OVERHEAD_BYTES = 18;
const NO_PREFIX: KeyPrefix = { ptr: 0, length: 0 };

/** A command, and where its rows lie in the table of writes. */
interface Write {
  readonly command: number;
  readonly from: number;
  readonly end: number;
}

/** Writes of one region that become one raft entry. */
interface Group {
  readonly region: RegionView;
  readonly writes: Write[];
  bytes: number;
}

export class GroupedRawWrites {
  constructor(
    private readonly deps: TurnDeps,
    private readonly checker: ContextChecker,
  ) {}

  /** Submits the planned writes. Those that must wait for a swap, or for timestamps in API V2, go to `alone`. */
  submit(tables: TurnTables, prefix: KeyPrefix, alone: SlowRequest[]): void {
    const { counters, storage } = this.deps;
    const { batch } = storage;
    let mustWait = false;
    for (const group of this.groups(tables, alone)) {
      const { writes } = group;
      const region = withWriteIds(tables, group);
      let written: Promise<Reply<void>> | undefined;
      if (batch.apiVersion !== API_VERSION.V2) {
        written = batch.writeBytes(region, this.build(tables, prefix, writes, undefined));
      } else if (!mustWait) {
        written = batch.writeVersions(region, writes.length, (firstTs) => this.build(tables, prefix, writes, firstTs));
      }
      if (written === undefined) {
        // Later groups wait too, so that they overtake none of these writes.
        mustWait = true;
        for (const { command } of writes) alone.push(tables.requestOf(command));
        continue;
      }
      counters.writes += writes.length;
      void this.answer(
        written,
        writes.map(({ command }) => tables.originOf(command)),
      );
    }
  }

  /** Assigns each command to a group of its region; each group fits into a raft entry. */
  private groups(tables: TurnTables, alone: SlowRequest[]): Group[] {
    const { regions, slots } = this.checker;
    const { apiVersion, entrySizeMaxBytes: bytesMax, swaps } = this.deps.storage.batch;
    const count = tables.get(BATCH_PARAM_WRITE_COMMAND_COUNT);
    const groups: Group[] = [];
    const open: Group[] = [];
    for (let i = 0, from = tables.layout.writes; i < count; i++) {
      const command = tables.commandIn(tables.layout.writeCommands, i);
      const slot = slots[tables.word(command + BATCH_COMMAND_CONTEXT)] as number;
      const rows = Math.max(1, tables.word(command + BATCH_COMMAND_SUB_COUNT));
      const write = { command, from, end: from + rows * WRITE_ROW_BYTES };
      from = write.end;
      if (swaps.hasSwaps && meetsSwap(tables, write, swaps)) {
        alone.push(tables.requestOf(command));
        continue;
      }
      const bytes = bytesOf(tables, write, apiVersion === API_VERSION.V2);
      let group = open[slot];
      if (group === undefined || group.bytes + bytes > bytesMax) {
        group = { region: regions[slot] as RegionView, writes: [], bytes: 0 };
        open[slot] = group;
        groups.push(group);
      }
      group.writes.push(write);
      group.bytes += bytes;
    }
    return groups;
  }

  /**
   * Builds the write batch of a group. In API V2 its commands get the timestamps from `firstTs` on.
   * Returns a view of the output, or a merged copy if the output is too small.
   */
  private build(
    tables: TurnTables,
    prefix: KeyPrefix,
    writes: readonly Write[],
    firstTs: bigint | undefined,
  ): Uint8Array {
    const { kernels } = this.deps;
    const { arena } = kernels;
    if (firstTs !== undefined) this.makeVersions(tables, writes, firstTs);
    // The rows are gathered in the engine's scratch, which is unused until the multi-get.
    const rows = tables.layout.engineScratch;
    let count = 0;
    for (const { from, end } of writes) {
      arena.u8.copyWithin(rows + count * WRITE_ROW_BYTES, from, end);
      count += (end - from) / WRITE_ROW_BYTES;
    }
    const out = arena.output.next;
    const parts: Uint8Array[] = [];
    for (let from = 0; from < count;) {
      const at = rows + from * WRITE_ROW_BYTES;
      const done = writeBatchBuild(kernels, at, count - from, prefix, out, arena.output.end);
      assert(done > 0, "the output is larger than any entry");
      const part = arena.u8.subarray(out, arena.outEnd);
      if (done === count) return part;
      parts.push(part.slice());
      from += done;
    }
    return mergeRepresentations(parts);
  }

  /** Replaces the user keys in the rows of `writes` with versioned keys. */
  private makeVersions(tables: TurnTables, writes: readonly Write[], firstTs: bigint): void {
    const keys = new TurnKeys(this.deps.kernels, tables);
    let ts = firstTs;
    for (const { from, end } of writes) {
      for (let row = from; row < end; row += WRITE_ROW_BYTES) {
        keys.add(row + WRITE_ROW_KEY_PTR, u64Low(ts), u64High(ts));
      }
      ts++;
    }
    let slice = keys.versioned(NO_PREFIX);
    for (const { from, end } of writes) {
      for (let row = from; row < end; row += WRITE_ROW_BYTES, slice += SLICE_BYTES) {
        tables.arena.u8.copyWithin(row + WRITE_ROW_KEY_PTR, slice, slice + SLICE_BYTES);
      }
    }
  }

  /** A write that rejects is a bug: it is answered with an error, never acknowledged. */
  private async answer(written: Promise<Reply<void>>, origins: readonly Origin[]): Promise<void> {
    const reply = await written.catch((error): Reply<void> => {
      // Assertions: an error in the log, and the caller learns of a fault of the store.
      this.deps.logger.error("write of a batch failed", { requests: origins.length }, error);
      return err({ type: "key", message: "the storage engine failed" });
    });
    // The responses of all raw writes have the same fields: region_error is 1, error is 2.
    const body = reply.ok ? EMPTY_BYTES : kvrpcpb.RawPutResponse.encode(failureToProto(reply.error)).finish();
    for (const origin of origins) origin.stream.complete({ origin, body });
  }
}

/** Returns the region of a group, with the ids of its writes in the header. */
function withWriteIds(tables: TurnTables, { region, writes }: Group): RegionView {
  const { u8 } = tables.arena;
  let ids = EMPTY_BYTES;
  let length = 0;
  for (const { command } of writes) {
    if (tables.word(command + BATCH_COMMAND_WRITE_ID + 4) !== WRITE_ID_BYTES) continue;
    if (length === 0) ids = Buffer.allocUnsafe(writes.length * WRITE_ID_BYTES);
    const from = tables.word(command + BATCH_COMMAND_WRITE_ID);
    for (let i = 0; i < WRITE_ID_BYTES; i++) ids[length++] = u8[from + i] as number;
  }
  if (length === 0) return region;
  const writeIds = length === ids.length ? ids : ids.subarray(0, length);
  const { peer, term } = region;
  return { term, region: region.region, peer, header: { writeIds, ...region.header } };
}

function meetsSwap(tables: TurnTables, { from, end }: Write, swaps: BatchPath["swaps"]): boolean {
  for (let row = from; row < end; row += WRITE_ROW_BYTES) {
    const at = tables.word(row + WRITE_ROW_KEY_PTR);
    if (swaps.isSwapping(tables.arena.u8.subarray(at, at + tables.word(row + WRITE_ROW_KEY_LENGTH)))) return true;
  }
  return false;
}

/** Returns an upper bound of the bytes that a write needs in a batch. */
function bytesOf(tables: TurnTables, { from, end }: Write, isVersioned: boolean): number {
  let bytes = 0;
  for (let row = from; row < end; row += WRITE_ROW_BYTES) {
    const keyLength = tables.word(row + WRITE_ROW_KEY_LENGTH);
    const valueLength = tables.word(row + WRITE_ROW_VALUE_LENGTH);
    bytes += RECORD_OVERHEAD_BYTES + keyLength + valueLength;
    if (isVersioned) bytes += VERSION_OVERHEAD_BYTES + (keyLength >>> 3);
  }
  return bytes;
}
