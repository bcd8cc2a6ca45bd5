/**
 * Persists the Readies of one poll round in a single synced engine write: they are laid out as
 * tables in linear memory, from which the `readyBatch` kernel builds one write batch. Hot path. Not
 * here: which parts of a Ready must be written (raftstore/log/ready.ts).
 * Source: tikv raftstore/store/async_io/write.rs.
 *
 * A round that does not fit into linear memory is built in parts, which are then joined: the
 * bytes are the same, and they are still one write.
 */
import { assert, type Clock, EMPTY_BYTES, type Histogram } from "../../../base/index.js";
import {
  type Arena,
  ENTRY_BYTES,
  type Kernels,
  READY_APPLY_STATE,
  READY_BYTES,
  READY_COMMIT,
  READY_CUT_DELETES_MAX,
  READY_CUT_FROM,
  READY_CUT_TO,
  READY_ENTRY_COUNT,
  READY_ENTRY_FIRST,
  READY_FLAGS,
  READY_LAST_INDEX,
  READY_RAFT_STATE,
  READY_REGION_ID,
  READY_REGION_STATE,
  READY_SNAPSHOT,
  READY_SNAPSHOT_RAFT_STATE,
  READY_TERM,
  READY_VOTE,
  readyBatch,
  WRITE_BATCH_HEADER,
} from "../../../base/kernel/index.js";
import { mergeRepresentations, WriteBatchBuilder } from "../../../engine/index.js";
import { raftLogKey } from "../../../format/codec/index.js";
import { WireWriter } from "../../../format/pb/index.js";
import type { Entry } from "../../raft/index.js";
import type { RaftLocalState } from "../types/local_state.js";
import type { Notify } from "../types/messages.js";
import { entrySize, placeEntry, writeEntry } from "../wire/entries.js";
import type { RoundBatch } from "./round_batch.js";

/** The encoded states that a received snapshot requires. */
export interface SnapshotStates {
  readonly regionState: Uint8Array;
  readonly applyState: Uint8Array;
  readonly snapshotRaftState: Uint8Array;
}

/** What one Ready writes; the rows of one region keep their order. */
export interface WriteRow {
  readonly regionId: number;
  /** Log entries `[cutFrom, cutTo)` are deleted first; none if the two are equal. */
  readonly cutFrom: number;
  readonly cutTo: number;
  readonly entries: readonly Entry[];
  readonly raftState: RaftLocalState | undefined;
  readonly snapshot: SnapshotStates | undefined;
}

/** Most rounds whose write is under way; beyond it, peers keep their Readies. A guess. */
const ROUNDS_IN_FLIGHT_MAX = 16;
/** Most bytes of such writes. A guess: what a slow disk writes in a second. */
const BYTES_IN_FLIGHT_MAX = 64 << 20;

/** Upper bound of the bytes that an entry needs in a batch besides its data and context. */
const ENTRY_RECORD_BYTES = 96;
/**
 * Upper bound of a row's other records, without deletes and without the values of snapshot states.
 */
const ROW_RECORDS_BYTES = 256;
const CUT_RECORD_BYTES = 24;
/** Most bytes lost to the alignment of a reserved area. */
const ALIGN_BYTES = 64;

interface Sizes {
  readonly input: number;
  readonly tables: number;
  readonly output: number;
  readonly entries: number;
}

function sizesOf(rows: readonly WriteRow[]): Sizes {
  let input = ALIGN_BYTES;
  let output = WRITE_BATCH_HEADER;
  let entries = 0;
  for (const row of rows) {
    let bytes = 0;
    for (const entry of row.entries) bytes += entry.data.length + entry.context.length;
    const { snapshot } = row;
    if (snapshot !== undefined) {
      bytes += snapshot.regionState.length + snapshot.applyState.length;
      bytes += snapshot.snapshotRaftState.length;
    }
    const deletes = Math.min(row.cutTo - row.cutFrom, READY_CUT_DELETES_MAX);
    input += bytes;
    output += bytes + row.entries.length * ENTRY_RECORD_BYTES + ROW_RECORDS_BYTES;
    output += deletes * CUT_RECORD_BYTES;
    entries += row.entries.length;
  }
  const tables = rows.length * READY_BYTES + entries * ENTRY_BYTES + 2 * ALIGN_BYTES;
  return { input, tables, output, entries };
}

function fits({ arena }: Kernels, { input, tables, output }: Sizes): boolean {
  return input <= arena.input.free && tables <= arena.scratch.free && output <= arena.output.free;
}

class TableWriter {
  private readonly arena: Arena;
  private bytesAt: number;

  constructor(arena: Arena, bytesAt: number) {
    this.arena = arena;
    this.bytesAt = bytesAt;
  }

  row(at: number, row: WriteRow, firstEntry: number): void {
    this.arena.u32.fill(0, at >>> 2, (at + READY_BYTES) >>> 2);
    this.u64(at + READY_REGION_ID, row.regionId);
    this.word(at + READY_ENTRY_FIRST, firstEntry);
    this.word(at + READY_ENTRY_COUNT, row.entries.length);
    this.u64(at + READY_CUT_FROM, row.cutFrom);
    this.u64(at + READY_CUT_TO, row.cutTo);
    const { raftState, snapshot } = row;
    if (raftState !== undefined) {
      this.u64(at + READY_TERM, raftState.term);
      this.u64(at + READY_VOTE, raftState.vote);
      this.u64(at + READY_COMMIT, raftState.commit);
      this.u64(at + READY_LAST_INDEX, raftState.lastIndex);
    }
    if (snapshot !== undefined) {
      this.slice(at + READY_REGION_STATE, snapshot.regionState);
      this.slice(at + READY_APPLY_STATE, snapshot.applyState);
      this.slice(at + READY_SNAPSHOT_RAFT_STATE, snapshot.snapshotRaftState);
    }
    const raftFlag = raftState === undefined ? 0 : READY_RAFT_STATE;
    this.word(at + READY_FLAGS, raftFlag | (snapshot === undefined ? 0 : READY_SNAPSHOT));
  }

  entry(at: number, entry: Entry): void {
    this.bytesAt = placeEntry(this.arena, at, entry, this.bytesAt);
  }

  private word(at: number, value: number): void {
    this.arena.u32[at >>> 2] = value;
  }

  private u64(at: number, value: number): void {
    this.arena.u32[at >>> 2] = value;
    this.arena.u32[(at >>> 2) + 1] = Math.floor(value / 0x1_0000_0000);
  }

  /** Copies bytes into linear memory; pointer and length go to `at`. */
  private slice(at: number, bytes: Uint8Array = EMPTY_BYTES): void {
    this.word(at, this.bytesAt);
    this.word(at + 4, bytes.length);
    this.arena.u8.set(bytes, this.bytesAt);
    this.bytesAt += bytes.length;
  }
}

function encodeWith(
  kernels: Kernels,
  rows: readonly WriteRow[],
  sizes: Sizes,
  use: (representation: Uint8Array) => void,
): void {
  const { arena } = kernels;
  arena.enter();
  const readies = arena.scratch.reserve(rows.length * READY_BYTES);
  const entries = arena.scratch.reserve(sizes.entries * ENTRY_BYTES);
  const bytes = arena.input.reserve(sizes.input);
  const out = arena.output.reserve(sizes.output);
  assert(readies > 0 && entries > 0 && bytes > 0 && out > 0, "the sizes of a round were checked");
  const tables = new TableWriter(arena, bytes);
  let next = 0;
  rows.forEach((row, i) => {
    tables.row(readies + i * READY_BYTES, row, next);
    for (const entry of row.entries) tables.entry(entries + next++ * ENTRY_BYTES, entry);
  });
  const done = readyBatch(kernels, readies, rows.length, entries, out, out + sizes.output);
  assert(done === rows.length, "a round is one write batch");
  use(arena.u8.subarray(out, arena.outEnd));
  arena.leave();
}

/**
 * Calls `use` with the write batch representation of the rows, in order. It is a view, valid until
 * `use` returns. Asserts that `cutFrom` never exceeds `cutTo`.
 */
export function encodeRound(
  kernels: Kernels,
  rows: readonly WriteRow[],
  use: (representation: Uint8Array) => void,
): void {
  const sizes = sizesOf(rows);
  if (fits(kernels, sizes)) encodeWith(kernels, rows, sizes, use);
  else use(mergeRepresentations(partsOf(kernels, rows.flatMap(piecesOf))));
}

/** Splits a row into rows of one job each, in the order in which the kernel writes their records. */
function piecesOf(row: WriteRow): WriteRow[] {
  const empty = {
    ...row,
    cutTo: row.cutFrom,
    entries: [],
    raftState: undefined,
    snapshot: undefined,
  };
  return [
    { ...empty, cutTo: row.cutTo },
    ...row.entries.map((entry) => ({ ...empty, entries: [entry] })),
    { ...empty, raftState: row.raftState, snapshot: row.snapshot },
  ];
}

/** Returns write batches of the pieces, in order; it halves their list until a part fits. */
function partsOf(kernels: Kernels, pieces: readonly WriteRow[]): Uint8Array[] {
  const sizes = sizesOf(pieces);
  if (fits(kernels, sizes)) {
    const parts: Uint8Array[] = [];
    encodeWith(kernels, pieces, sizes, (view) => parts.push(view.slice()));
    return parts;
  }
  if (pieces.length === 1) return [batchOfLargeEntry(pieces[0] as WriteRow)];
  const half = pieces.length >>> 1;
  return [...partsOf(kernels, pieces.slice(0, half)), ...partsOf(kernels, pieces.slice(half))];
}

/** Returns the write batch of an entry that is larger than linear memory. */
function batchOfLargeEntry({ entries: [entry], regionId }: WriteRow): Uint8Array {
  assert(entry !== undefined, "the states of one region fit into linear memory");
  const value = new WireWriter(new Uint8Array(entrySize(entry)));
  writeEntry(value, entry);
  const batch = new WriteBatchBuilder();
  batch.put("raft", raftLogKey(regionId, BigInt(entry.index)), value.finish());
  return batch.bytes();
}

/** Counters of the rounds' writes. */
export class WriteCounters {
  writes = 0;
  bytes = 0;
  readies = 0;
  /** Time from the submission of a write until it is durable. Replaced by RaftMetrics.bind. */
  seconds: Histogram = { observe: () => {} };
}

interface Notice {
  readonly regionId: number;
  readonly incarnation: number;
  readonly ready: number;
}

type Truncated = ReadonlyMap<number, number>;

const NONE_TRUNCATED: Truncated = new Map();

function withoutTruncated(row: WriteRow, truncated: Truncated): WriteRow {
  const truncatedIndex = truncated.get(row.regionId) ?? 0;
  const first = row.entries[0];
  if (first === undefined || first.index > truncatedIndex) return row;
  const { regionId, cutFrom, cutTo, raftState, snapshot } = row;
  const entries = row.entries.slice(truncatedIndex + 1 - first.index);
  return { regionId, cutFrom, cutTo, entries, raftState, snapshot };
}

export interface RoundWriterDeps {
  readonly round: RoundBatch;
  readonly kernels: Kernels;
  readonly clock: Pick<Clock, "turnMs">;
  readonly notify: Notify;
  /** Wakes a peer that left the batch to wait for room. */
  readonly resume: (regionId: number) => void;
}

/** Collects the rows of a round and submits them as one write. */
export class RoundWriter {
  readonly counters = new WriteCounters();
  private readonly deps: RoundWriterDeps;
  private rows: WriteRow[] = [];
  private readies: Notice[] = [];
  private roundsInFlight = 0;
  private bytesInFlight = 0;
  private waiting = new Set<number>();

  constructor(deps: RoundWriterDeps) {
    this.deps = deps;
  }

  /** Whether peers must keep their Readies until writes are done. */
  get isFull(): boolean {
    return this.roundsInFlight >= ROUNDS_IN_FLIGHT_MAX || this.bytesInFlight >= BYTES_IN_FLIGHT_MAX;
  }

  /** Resumes the region's peer once there is room again. */
  waitForRoom(regionId: number): void {
    this.waiting.add(regionId);
  }

  /**
   * Adds the row of Ready `ready`. The peer gets "persisted" with its incarnation when the row is
   * durable.
   */
  addReady(row: WriteRow, incarnation: number, ready: number): void {
    this.rows.push(row);
    this.readies.push({ regionId: row.regionId, incarnation, ready });
    this.counters.readies++;
  }

  /** Whether this round has nothing to write. */
  get isEmpty(): boolean {
    return this.rows.length === 0;
  }

  /** Whether a row of this round has the states of a snapshot. */
  get hasSnapshot(): boolean {
    return this.rows.some(({ snapshot }) => snapshot !== undefined);
  }

  /**
   * Submits the rows added in this round, if any. `truncated` has the indexes, by region, up to which
   * the same atomic write compacts logs: those entries get no record.
   */
  submit(truncated = NONE_TRUNCATED): void {
    if (this.rows.length === 0) return;
    const rows = this.rows.map((row) => withoutTruncated(row, truncated));
    const readies = this.readies;
    this.rows = [];
    this.readies = [];
    encodeRound(this.deps.kernels, rows, (bytes) => this.write(bytes, readies, truncated));
  }

  private write(bytes: Uint8Array, readies: readonly Notice[], truncated: Truncated): void {
    const { length } = bytes;
    const { clock, notify, round } = this.deps;
    const startMs = clock.turnMs();
    this.roundsInFlight++;
    this.bytesInFlight += length;
    this.counters.writes++;
    this.counters.bytes += length;
    assert(round.partBytes === WRITE_BATCH_HEADER, "what a failed round has left is never written");
    round.records.addAll(bytes);
    round.endPart("log", true, () => {
      this.counters.seconds.observe((clock.turnMs() - startMs) / 1000);
      this.roundsInFlight--;
      this.bytesInFlight -= length;
      for (const { regionId, incarnation, ready } of readies) {
        const omittedTo = truncated.get(regionId) ?? 0;
        notify(regionId, { kind: "persisted", incarnation, ready, omittedTo });
      }
      this.wake();
    });
  }

  private wake(): void {
    if (this.isFull || this.waiting.size === 0) return;
    const waiting = this.waiting;
    this.waiting = new Set();
    for (const regionId of waiting) this.deps.resume(regionId);
  }
}
