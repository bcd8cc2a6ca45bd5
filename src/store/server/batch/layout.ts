/**
 * Where the tables of a turn lie in the arena, and how large they are. The sizes follow from the
 * arena alone, so every turn reserves the same and nothing has to grow. Hot path.
 *
 *   input     frames
 *   scratch   params · frame, context, command and sub tables · gets · writes · lists · responses · keys
 *   output    values | response messages, later the write batch
 */
import { assert, MIB } from "../../../base/index.js";
import {
  type Arena,
  BATCH_COMMAND_BYTES,
  BATCH_CONTEXT_BYTES,
  BATCH_FRAME_BYTES,
  BATCH_OUT_BYTES,
  BATCH_PARAM_BYTES,
  BATCH_PARAM_COMMAND_CAPACITY,
  BATCH_PARAM_COMMANDS,
  BATCH_PARAM_CONTEXT_CAPACITY,
  BATCH_PARAM_CONTEXTS,
  BATCH_PARAM_FRAMES,
  BATCH_PARAM_GET_CAPACITY,
  BATCH_PARAM_GET_COMMANDS,
  BATCH_PARAM_KEY_TABLE,
  BATCH_PARAM_KEYS,
  BATCH_PARAM_KEYS_END,
  BATCH_PARAM_ORDER,
  BATCH_PARAM_OUT,
  BATCH_PARAM_OUT_END,
  BATCH_PARAM_OUT_FRAME_CAPACITY,
  BATCH_PARAM_OUT_FRAMES,
  BATCH_PARAM_RESPONSE_CAPACITY,
  BATCH_PARAM_RESPONSES,
  BATCH_PARAM_REST_COMMANDS,
  BATCH_PARAM_SUB_CAPACITY,
  BATCH_PARAM_SUBS,
  BATCH_PARAM_VALUE_TABLE,
  BATCH_PARAM_WRITE_CAPACITY,
  BATCH_PARAM_WRITE_COMMANDS,
  BATCH_PARAM_WRITES,
  BATCH_RESPONSE_BYTES,
  BATCH_SUB_BYTES,
  SLICE_BYTES,
  TS_BYTES,
  WRITE_ROW_BYTES,
} from "../../../base/kernel/index.js";

/** Scratch bytes that a multi-get needs for each key (engine/types.ts). */
const ENGINE_SCRATCH_BYTES = 48;
/** Scratch bytes that all tables together need for each command of the capacity, rounded up. */
const SCRATCH_PER_COMMAND = 864;
/** Scratch bytes for params, the key prefix and alignment. */
const SCRATCH_FIXED_BYTES = 4096;
/** Most bytes that encoding adds to a key, besides an eighth of its length: prefix, group, timestamp. */
const ENCODED_KEY_OVERHEAD_BYTES = 19;
const COMMANDS_MAX = 16_384;
const FRAMES_MAX = 4096;
const CONTEXTS_MAX = 4096;
const TURN_BYTES_MAX = 4 * MIB;
/** Room for the region bounds that are copied next to the keys of a turn. */
const BOUNDS_BYTES = 64 * 1024;

/** Capacities of a turn. */
export interface TurnSizes {
  /** Bytes of all frames of a turn; a larger frame is split and served by the slow path. */
  readonly frameBytes: number;
  readonly frames: number;
  readonly contexts: number;
  readonly commands: number;
  readonly subs: number;
  readonly gets: number;
  readonly writes: number;
  readonly keyBytes: number;
  readonly encodedBytes: number;
  readonly valueBytes: number;
}

/** Addresses of a turn's tables; 0 is never valid. */
export interface TurnLayout {
  readonly params: number;
  readonly frames: number;
  readonly contexts: number;
  readonly commands: number;
  readonly subs: number;
  readonly keyTable: number;
  readonly valueTable: number;
  readonly getCommands: number;
  readonly keys: number;
  readonly keysEnd: number;
  /** Of keys.ts: the slices of user keys, their timestamps, the slices of the results, their bytes. */
  readonly userKeys: number;
  readonly timestamps: number;
  readonly encodedKeys: number;
  readonly encoded: number;
  readonly encodedEnd: number;
  readonly bounds: number;
  readonly boundsEnd: number;
  readonly writes: number;
  readonly writeCommands: number;
  readonly restCommands: number;
  readonly responses: number;
  readonly order: number;
  readonly outFrames: number;
  readonly engineScratch: number;
  readonly engineScratchEnd: number;
  readonly values: number;
  readonly valuesEnd: number;
}

/** Returns the capacities that fit into an arena. */
export function turnSizes(arena: Arena): TurnSizes {
  const { input, scratch, output } = arena;
  const scratchBytes = scratch.end - scratch.start;
  const frameBytes = Math.min(TURN_BYTES_MAX, (input.end - input.start) >> 1, (scratchBytes >> 2) - BOUNDS_BYTES);
  const encodedFrameBytes = frameBytes + (frameBytes >> 3);
  const fixedBytes = frameBytes + encodedFrameBytes + BOUNDS_BYTES + SCRATCH_FIXED_BYTES;
  const commands = Math.min(COMMANDS_MAX, Math.floor((scratchBytes - fixedBytes) / SCRATCH_PER_COMMAND));
  assert(commands >= 64, "the arena has room for a turn");
  const subs = commands * 2;
  return {
    frameBytes,
    frames: Math.min(FRAMES_MAX, commands),
    contexts: Math.min(CONTEXTS_MAX, commands),
    commands,
    subs,
    gets: commands + subs,
    writes: commands + subs,
    keyBytes: frameBytes + 4 * (commands + subs),
    encodedBytes: encodedFrameBytes + ENCODED_KEY_OVERHEAD_BYTES * (commands + subs),
    valueBytes: Math.floor((output.end - output.start) / 3),
  };
}

/** Reserves the tables of a turn. The arena must have been entered and must be empty. */
export function layOut(arena: Arena, sizes: TurnSizes): TurnLayout {
  const { scratch, output } = arena;
  const table = (rows: number, bytes: number): number => {
    const at = scratch.reserve(rows * bytes);
    assert(at !== 0, "the capacities follow from the arena");
    return at;
  };
  const params = table(1, BATCH_PARAM_BYTES);
  const frames = table(sizes.frames, BATCH_FRAME_BYTES);
  const contexts = table(sizes.contexts, BATCH_CONTEXT_BYTES);
  const commands = table(sizes.commands, BATCH_COMMAND_BYTES);
  const subs = table(sizes.subs, BATCH_SUB_BYTES);
  const keyTable = table(sizes.gets, SLICE_BYTES);
  const valueTable = table(sizes.gets, SLICE_BYTES);
  const getCommands = table(sizes.gets, 4);
  const writes = table(sizes.writes, WRITE_ROW_BYTES);
  const writeCommands = table(sizes.commands, 4);
  const restCommands = table(sizes.commands, 4);
  const responses = table(sizes.commands, BATCH_RESPONSE_BYTES);
  const order = table(sizes.commands + sizes.frames + 1, 4);
  const outFrames = table(sizes.frames, BATCH_OUT_BYTES);
  const engineScratch = table(sizes.gets, ENGINE_SCRATCH_BYTES);
  const bounds = table(1, BOUNDS_BYTES);
  const keys = table(1, sizes.keyBytes);
  const encoded = table(1, sizes.encodedBytes);
  const values = output.reserve(sizes.valueBytes);
  assert(values !== 0, "the values take a third of the output");
  return {
    params,
    frames,
    contexts,
    commands,
    subs,
    keyTable,
    valueTable,
    getCommands,
    keys,
    keysEnd: keys + sizes.keyBytes,
    userKeys: table(sizes.gets, SLICE_BYTES),
    timestamps: table(sizes.gets, TS_BYTES),
    encodedKeys: table(sizes.gets, SLICE_BYTES),
    encoded,
    encodedEnd: encoded + sizes.encodedBytes,
    bounds,
    boundsEnd: bounds + BOUNDS_BYTES,
    writes,
    writeCommands,
    restCommands,
    responses,
    order,
    outFrames,
    engineScratch,
    engineScratchEnd: engineScratch + sizes.gets * ENGINE_SCRATCH_BYTES,
    values,
    valuesEnd: values + sizes.valueBytes,
  };
}

/** Tells the kernels where the tables lie and how large they are; all other params become 0. */
export function fillParams({ output, u32 }: Arena, layout: TurnLayout, sizes: TurnSizes): void {
  const at = layout.params >>> 2;
  const set = (param: number, value: number): void => {
    u32[at + (param >>> 2)] = value;
  };
  u32.fill(0, at, at + (BATCH_PARAM_BYTES >>> 2));
  set(BATCH_PARAM_FRAMES, layout.frames);
  set(BATCH_PARAM_CONTEXTS, layout.contexts);
  set(BATCH_PARAM_CONTEXT_CAPACITY, sizes.contexts);
  set(BATCH_PARAM_COMMANDS, layout.commands);
  set(BATCH_PARAM_COMMAND_CAPACITY, sizes.commands);
  set(BATCH_PARAM_SUBS, layout.subs);
  set(BATCH_PARAM_SUB_CAPACITY, sizes.subs);
  set(BATCH_PARAM_KEY_TABLE, layout.keyTable);
  set(BATCH_PARAM_GET_COMMANDS, layout.getCommands);
  set(BATCH_PARAM_GET_CAPACITY, sizes.gets);
  set(BATCH_PARAM_KEYS, layout.keys);
  set(BATCH_PARAM_KEYS_END, layout.keysEnd);
  set(BATCH_PARAM_WRITES, layout.writes);
  set(BATCH_PARAM_WRITE_CAPACITY, sizes.writes);
  set(BATCH_PARAM_WRITE_COMMANDS, layout.writeCommands);
  set(BATCH_PARAM_REST_COMMANDS, layout.restCommands);
  set(BATCH_PARAM_VALUE_TABLE, layout.valueTable);
  set(BATCH_PARAM_RESPONSES, layout.responses);
  set(BATCH_PARAM_RESPONSE_CAPACITY, sizes.commands);
  set(BATCH_PARAM_ORDER, layout.order);
  set(BATCH_PARAM_OUT_FRAMES, layout.outFrames);
  set(BATCH_PARAM_OUT_FRAME_CAPACITY, sizes.frames);
  set(BATCH_PARAM_OUT, output.next);
  set(BATCH_PARAM_OUT_END, output.end);
}

/** Every turn has the same tables, so their places are computed once. */
export class TurnPlan {
  readonly sizes: TurnSizes;
  readonly layout: TurnLayout;
  private readonly params: Uint8Array;
  private readonly scratchBytes: number;

  constructor(readonly arena: Arena) {
    this.sizes = turnSizes(arena);
    arena.enter();
    this.layout = layOut(arena, this.sizes);
    fillParams(arena, this.layout, this.sizes);
    const { params } = this.layout;
    this.params = arena.u8.slice(params, params + BATCH_PARAM_BYTES);
    this.scratchBytes = arena.scratch.next - params;
    arena.leave();
  }

  /** Reserves the tables in the arena, which must just have been entered. */
  reserve(): void {
    const { arena, layout } = this;
    const params = arena.scratch.reserve(this.scratchBytes);
    const values = arena.output.reserve(this.sizes.valueBytes);
    assert(params === layout.params && values === layout.values, "a turn begins with an empty arena");
    arena.u8.set(this.params, params);
  }
}
