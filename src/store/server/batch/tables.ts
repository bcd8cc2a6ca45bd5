/** The tables of one turn in linear memory, and how the host reads them. Hot path. */
import { assert, EMPTY_BYTES } from "../../../base/index.js";
import {
  type Arena,
  BATCH_COMMAND_BODY_PTR,
  BATCH_COMMAND_BYTES,
  BATCH_COMMAND_CMD,
  BATCH_COMMAND_FIELDS,
  BATCH_COMMAND_ID_HIGH,
  BATCH_COMMAND_ID_LOW,
  BATCH_COMMAND_STREAM,
  BATCH_COMMAND_SUB_FIRST,
  BATCH_SUB_BYTES,
  type KeyPrefix,
} from "../../../base/kernel/index.js";
import type { TurnLayout, TurnPlan, TurnSizes } from "./layout.js";
import type { SlowRequest } from "./slow_path.js";
import type { BatchStream, Origin } from "./stream.js";

/** Valid until the turn leaves the arena. A command is the address of its row. */
export class TurnTables {
  readonly arena: Arena;
  readonly sizes: TurnSizes;
  readonly layout: TurnLayout;

  /** Rows refer to a stream by its index in `streams`. */
  constructor(
    plan: TurnPlan,
    readonly streams: readonly BatchStream[],
  ) {
    this.layout = plan.layout;
    this.arena = plan.arena;
    this.sizes = plan.sizes;
    plan.reserve();
  }

  /** Returns the u32 at an address. */
  word(at: number): number {
    return this.arena.u32[at >>> 2] as number;
  }

  get(param: number): number {
    return this.word(this.layout.params + param);
  }

  set(param: number, value: number): void {
    this.arena.u32[(this.layout.params + param) >>> 2] = value;
  }

  /** Returns command number `index` of the u32 list at `list`. */
  commandIn(list: number, index: number): number {
    return this.layout.commands + this.word(list + 4 * index) * BATCH_COMMAND_BYTES;
  }

  /** Returns the address of a command's field, by its number in the message. */
  field(command: number, number: number): number {
    return command + BATCH_COMMAND_FIELDS + 8 * number;
  }

  /** Returns the address of a command's first sub row. */
  firstSub(command: number): number {
    return this.layout.subs + this.word(command + BATCH_COMMAND_SUB_FIRST) * BATCH_SUB_BYTES;
  }

  originOf(command: number): Origin {
    const stream = this.streams[this.word(command + BATCH_COMMAND_STREAM)];
    assert(stream !== undefined, "a command belongs to a stream of its turn");
    return {
      stream,
      idLow: this.word(command + BATCH_COMMAND_ID_LOW),
      idHigh: this.word(command + BATCH_COMMAND_ID_HIGH),
      cmd: this.word(command + BATCH_COMMAND_CMD),
    };
  }

  /** Returns whether the budget lets a group read for a command now. If not, the command waits alone. */
  mayRead(command: number): boolean {
    const { account } = this.streams[this.word(command + BATCH_COMMAND_STREAM)] as BatchStream;
    return account.lane(this.word(command + BATCH_COMMAND_CMD)).isOpen;
  }

  /** Returns a command in the form that the slow path takes. */
  requestOf(command: number): SlowRequest {
    return { origin: this.originOf(command), body: this.copyOf(command + BATCH_COMMAND_BODY_PTR) };
  }

  /** Returns a copy of the bytes whose pointer and length lie at `slice`. */
  copyOf(slice: number): Uint8Array {
    const from = this.word(slice);
    const length = this.word(slice + 4);
    return length === 0 ? EMPTY_BYTES : this.arena.u8.slice(from, from + length);
  }

  /** Copies a key prefix into the arena. */
  place(prefix: Uint8Array): KeyPrefix {
    const ptr = this.arena.scratch.reserve(prefix.length);
    assert(ptr !== 0, "the tables leave room for key prefixes");
    this.arena.u8.set(prefix, ptr);
    return { ptr, length: prefix.length };
  }
}
