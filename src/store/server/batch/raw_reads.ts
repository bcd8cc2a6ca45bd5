/**
 * The raw reads of a turn: one call of the engine for all their keys, whose values the kernels turn
 * into responses where they lie. Hot path.
 */

import { U32_MAX } from "../../../base/index.js";
import {
  BATCH_COMMAND_CONTEXT,
  BATCH_COMMAND_SUB_COUNT,
  BATCH_PARAM_GET_COUNT,
  BATCH_PARAM_GET_DONE,
  BATCH_PARAM_GET_FROM,
  BATCH_PARAM_RESPONSE_COUNT,
  BATCH_PARAM_REST_COUNT,
  batchCommandsCollect,
  type KeyPrefix,
  SLICE_ABSENT,
  SLICE_BYTES,
} from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import { API_VERSION, type GroupedGetsResult, type ReadLater } from "../../storage/index.js";
import { sendResponses } from "./answers.js";
import { ColdGets } from "./cold_gets.js";
import type { ContextChecker } from "./contexts.js";
import type { TurnDeps } from "./deps.js";
import { TurnKeys } from "./keys.js";
import type { SlowRequest } from "./slow_path.js";
import type { TurnTables } from "./tables.js";

/** The gets `[from, end)`, of which memory lacks some. */
interface MissedRead {
  readonly keyTable: number;
  readonly from: number;
  readonly end: number;
  readonly readLater: ReadLater;
}

export class GroupedRawReads {
  constructor(
    private readonly deps: TurnDeps,
    private readonly checker: ContextChecker,
  ) {}

  /**
   * Reads and answers the planned keys, as many at a time as the value area holds. Commands whose
   * values are too large or damaged go to `alone`, and so do those of a client that has used up its share.
   */
  serve(tables: TurnTables, prefix: KeyPrefix, alone: SlowRequest[]): void {
    const { counters, logger } = this.deps;
    const { restCommands } = tables.layout;
    const count = tables.get(BATCH_PARAM_GET_COUNT);
    if (count === 0) return;
    counters.gets += count;
    const keyTable = this.engineKeys(tables, prefix, count);
    tables.set(BATCH_PARAM_REST_COUNT, 0);
    for (let from = 0; from < count;) {
      const end = admittedEnd(tables, from, count);
      if (end === from) {
        from = leaveAlone(tables, from, alone);
        continue;
      }
      let rows: GroupedGetsResult;
      try {
        rows = this.read(tables, keyTable, from, end - from);
      } catch (error) {
        raiseAssertion(error);
        // The slow path finds the damaged key and reports it; the others are still answered.
        logger.error("read of a batch failed", { gets: count - from }, error);
        while (from < count) from = leaveAlone(tables, from, alone);
        break;
      }
      const before = tables.get(BATCH_PARAM_RESPONSE_COUNT);
      const { done, readLater } = rows;
      const next =
        readLater === undefined
          ? this.collect(tables, from, from + done)
          : this.collectKnown(tables, { keyTable, from, end: from + done, readLater }, alone);
      const isTooLarge = next === from && before === 0;
      from = isTooLarge ? leaveAlone(tables, from, alone) : next;
      sendResponses(this.deps, tables);
    }
    const damaged = tables.get(BATCH_PARAM_REST_COUNT);
    for (let i = 0; i < damaged; i++) alone.push(tables.requestOf(tables.commandIn(restCommands, i)));
  }

  /** Turns the values of the gets `[from, end)` into responses, as many as fit. Returns the first get left. */
  private collect(tables: TurnTables, from: number, end: number): number {
    tables.set(BATCH_PARAM_GET_FROM, from);
    tables.set(BATCH_PARAM_GET_DONE, end);
    return batchCommandsCollect(this.deps.kernels, tables.layout.params);
  }

  /** Like `collect`, after a read that has missed. Commands with a row that is no answer are set aside. */
  private collectKnown(
    tables: TurnTables,
    { end, from, keyTable, readLater }: MissedRead,
    alone: SlowRequest[],
  ): number {
    const cold = new ColdGets(this.deps);
    const aloneBefore = alone.length;
    let get = from;
    while (get < end) {
      const command = tables.commandIn(tables.layout.getCommands, get);
      const next = get + Math.max(1, tables.word(command + BATCH_COMMAND_SUB_COUNT));
      if (next > end) break;
      if (haveBytes(tables, get, next)) {
        if (this.collect(tables, get, next) < next) break;
      } else if (!cold.take(tables, command, keyTable + get * SLICE_BYTES, this.peerOf(tables, get))) {
        leaveAlone(tables, get, alone);
      }
      get = next;
    }
    void cold.serve(readLater, get === end && alone.length === aloneBefore);
    return get;
  }

  private peerOf(tables: TurnTables, get: number): ReadDelegate | undefined {
    const { regions, slots } = this.checker;
    const context = tables.word(tables.commandIn(tables.layout.getCommands, get) + BATCH_COMMAND_CONTEXT);
    return regions[slots[context] as number]?.peer;
  }

  /** Returns the table of keys for the engine. In API V2 each sorts before all versions of its key. */
  private engineKeys(tables: TurnTables, prefix: KeyPrefix, count: number): number {
    const { kernels, storage } = this.deps;
    const { keyTable } = tables.layout;
    if (storage.batch.apiVersion !== API_VERSION.V2) return keyTable;
    const keys = new TurnKeys(kernels, tables);
    for (let i = 0; i < count; i++) keys.add(keyTable + i * SLICE_BYTES, U32_MAX, U32_MAX);
    return keys.versioned(prefix);
  }

  /** Reads `count` keys from get `from` on, or as many as fit. */
  private read(tables: TurnTables, keyTable: number, from: number, count: number): GroupedGetsResult {
    const { arena, layout } = tables;
    const rows = this.deps.storage.batch.multiGetArena({
      memory: arena.u8,
      count,
      keyTable: keyTable + from * SLICE_BYTES,
      valueTable: layout.valueTable + from * SLICE_BYTES,
      out: layout.values,
      outEnd: layout.valuesEnd,
      scratch: layout.engineScratch,
      scratchEnd: layout.engineScratchEnd,
    });
    const { done, outUsedEnd } = rows;
    const { regions } = this.checker;
    if (regions.length === 1) {
      regions[0]?.peer.onRead(done, outUsedEnd - layout.values);
      return rows;
    }
    for (let i = from; i < from + done; i++) {
      const length = tables.word(layout.valueTable + i * SLICE_BYTES + 4);
      this.peerOf(tables, i)?.onRead(1, length === SLICE_ABSENT ? 0 : length);
    }
    return rows;
  }
}

/** Returns the first get from `from` on that the budget holds back, or `count`. */
function admittedEnd(tables: TurnTables, from: number, count: number): number {
  if (tables.streams.every(({ account }) => account.isClear)) return count;
  let end = from;
  while (end < count && tables.mayRead(tables.commandIn(tables.layout.getCommands, end))) end++;
  return end;
}

/** Leaves the command of get `from` to the slow path; returns the first get of the next command. */
function leaveAlone(tables: TurnTables, from: number, alone: SlowRequest[]): number {
  const command = tables.commandIn(tables.layout.getCommands, from);
  alone.push(tables.requestOf(command));
  return from + Math.max(1, tables.word(command + BATCH_COMMAND_SUB_COUNT));
}

/** Returns whether each of the gets `[from, end)` has a value that is not empty. */
function haveBytes(tables: TurnTables, from: number, end: number): boolean {
  for (let get = from; get < end; get++) {
    const length = tables.word(tables.layout.valueTable + get * SLICE_BYTES + 4);
    if (length === 0 || length === SLICE_ABSENT) return false;
  }
  return true;
}
