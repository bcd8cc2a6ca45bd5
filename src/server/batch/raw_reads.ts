/**
 * The raw reads of a turn: one call of the engine for all their keys, whose values the kernels turn
 * into responses where they lie. Hot path.
 */
import { U32_MAX } from "../../base/index.js";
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
} from "../../kernel/index.js";
import { API_VERSION } from "../../storage/index.js";
import { sendResponses } from "./answers.js";
import type { ContextChecker } from "./contexts.js";
import type { TurnDeps } from "./deps.js";
import { TurnKeys } from "./keys.js";
import type { SlowRequest } from "./slow_path.js";
import type { TurnTables } from "./tables.js";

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
    const { kernels, counters, logger } = this.deps;
    const { params, restCommands } = tables.layout;
    const count = tables.get(BATCH_PARAM_GET_COUNT);
    if (count === 0) return;
    counters.gets += count;
    const keyTable = this.engineKeys(tables, prefix, count);
    tables.set(BATCH_PARAM_REST_COUNT, 0);
    for (let from = 0; from < count; ) {
      const end = admittedEnd(tables, from, count);
      if (end === from) {
        from = leaveAlone(tables, from, alone);
        continue;
      }
      let done: number;
      try {
        done = this.read(tables, keyTable, from, end - from);
      } catch (error) {
        // The slow path finds the damaged key and reports it; the others are still answered.
        logger.error("read of a batch failed", { gets: count - from }, error);
        while (from < count) from = leaveAlone(tables, from, alone);
        break;
      }
      const before = tables.get(BATCH_PARAM_RESPONSE_COUNT);
      tables.set(BATCH_PARAM_GET_FROM, from);
      tables.set(BATCH_PARAM_GET_DONE, from + done);
      const next = batchCommandsCollect(kernels, params);
      const isTooLarge = next === from && before === 0;
      from = isTooLarge ? leaveAlone(tables, from, alone) : next;
      sendResponses(this.deps, tables);
    }
    const damaged = tables.get(BATCH_PARAM_REST_COUNT);
    for (let i = 0; i < damaged; i++)
      alone.push(tables.requestOf(tables.commandIn(restCommands, i)));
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

  /** Reads `count` keys from get `from` on; returns how many values fit. */
  private read(tables: TurnTables, keyTable: number, from: number, count: number): number {
    const { arena, layout } = tables;
    const { done, outUsedEnd } = this.deps.storage.batch.multiGetArena({
      memory: arena.u8,
      count,
      keyTable: keyTable + from * SLICE_BYTES,
      valueTable: layout.valueTable + from * SLICE_BYTES,
      out: layout.values,
      outEnd: layout.valuesEnd,
      scratch: layout.engineScratch,
      scratchEnd: layout.engineScratchEnd,
    });
    const { regions, slots } = this.checker;
    if (regions.length === 1) {
      regions[0]?.peer.onRead(done, outUsedEnd - layout.values);
      return done;
    }
    for (let i = from; i < from + done; i++) {
      const context = tables.word(tables.commandIn(layout.getCommands, i) + BATCH_COMMAND_CONTEXT);
      const length = tables.word(layout.valueTable + i * SLICE_BYTES + 4);
      regions[slots[context] as number]?.peer.onRead(1, length === SLICE_ABSENT ? 0 : length);
    }
    return done;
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
