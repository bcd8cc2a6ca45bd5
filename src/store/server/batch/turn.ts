/**
 * One turn of BatchCommands. The frames that all streams have received since the last turn are decoded
 * once, in linear memory. assembly/rpc/batch_commands_table.ts says which commands are then served in a
 * group; each of the others takes the slow path alone. Hot path.
 *
 * The requests of a turn are concurrent: none was answered before the last one arrived, so clients
 * must accept any order. Raw writes are submitted first, in order of arrival, and raw reads follow,
 * which may or may not see them. Everything else runs when the turn has left the arena, because it
 * may need the arena itself: the slow path, then commits and prewrites, then KvGets.
 *
 * A read that arrives after a write was answered sees that write: it belongs to a later turn, and a
 * write is applied before it is answered. The lease is checked after the requests arrived, and the
 * state that is read later is that of the check or newer.
 */
import { TWO_32 } from "../../../base/index.js";
import {
  BATCH_COMMAND_BYTES,
  BATCH_COMMAND_GROUP,
  BATCH_FRAME_BYTES,
  BATCH_FRAME_COUNT,
  BATCH_FRAME_LENGTH,
  BATCH_FRAME_PTR,
  BATCH_FRAME_STATUS,
  BATCH_FRAME_STREAM,
  BATCH_GROUP_RAW_READS,
  BATCH_GROUP_RAW_WRITES,
  BATCH_GROUP_TXN_READS,
  BATCH_GROUP_TXN_WRITES,
  BATCH_PARAM_COMMAND_COUNT,
  BATCH_PARAM_CONTEXT_COUNT,
  BATCH_PARAM_ENTRY_MAX,
  BATCH_PARAM_FRAME_COUNT,
  BATCH_PARAM_KEY_MAX,
  BATCH_PARAM_MODE,
  BATCH_PARAM_NOW_HIGH,
  BATCH_PARAM_NOW_LOW,
  BATCH_PARAM_PREFIX,
  BATCH_PARAM_PREFIX_LENGTH,
  BATCH_PARAM_REQUESTS_MAX,
  BATCH_PARAM_REST_COUNT,
  BATCH_STATUS_OK,
  batchCommandsDecode,
  batchCommandsPlan,
  CMD_KV_COMMIT,
  CMD_KV_PREWRITE,
  type KeyPrefix,
} from "../../../base/kernel/index.js";
import { API_VERSION } from "../../storage/index.js";
import { ContextDecoder } from "../txn/context.js";
import { addCompletions, sendResponses } from "./answers.js";
import { ContextChecker } from "./contexts.js";
import type { TurnDeps } from "./deps.js";
import { TurnPlan } from "./layout.js";
import { frameStatus, serveFrame, serveFrames } from "./oversize.js";
import { GroupedRawReads } from "./raw_reads.js";
import { GroupedRawWrites } from "./raw_writes.js";
import type { SlowRequest } from "./slow_path.js";
import type { BatchStream } from "./stream.js";
import { TurnTables } from "./tables.js";
import { TxnContexts } from "./txn_contexts.js";
import { GroupedTxnReads } from "./txn_reads.js";
import { GroupedTxnWrites } from "./txn_writes.js";

/** The transactional groups of a turn. */
interface TxnGroups {
  readonly reads: GroupedTxnReads;
  readonly writes: GroupedTxnWrites;
}

function hasRawCommands(tables: TurnTables): boolean {
  for (let i = tables.get(BATCH_PARAM_COMMAND_COUNT) - 1; i >= 0; i--) {
    const group = tables.word(tables.layout.commands + i * BATCH_COMMAND_BYTES + BATCH_COMMAND_GROUP);
    if (group === BATCH_GROUP_RAW_READS || group === BATCH_GROUP_RAW_WRITES) return true;
  }
  return false;
}

export class TurnRunner {
  private readonly plan: TurnPlan;
  private readonly decoder: ContextDecoder;
  private readonly checker: ContextChecker;
  private readonly rawReads: GroupedRawReads;
  private readonly rawWrites: GroupedRawWrites;
  /** Prewrites and commits of oversize frames. Their kernels need the arena, so they wait for the end of the turn. */
  private readonly oversizeWrites: SlowRequest[] = [];

  constructor(private readonly deps: TurnDeps) {
    this.plan = new TurnPlan(deps.kernels.arena);
    this.decoder = new ContextDecoder(deps.storage);
    this.checker = new ContextChecker(deps.kernels.arena, deps.storage, this.plan.sizes.contexts);
    this.rawReads = new GroupedRawReads(deps, this.checker);
    this.rawWrites = new GroupedRawWrites(deps, this.checker);
  }

  /**
   * Serves the frames and answers of `streams`, as many as fit into the arena. The rest stays in their
   * queues: the caller runs another turn.
   */
  run(streams: readonly BatchStream[]): void {
    const { deps } = this;
    const { arena } = deps.kernels;
    const alone: SlowRequest[] = [];
    let txn: TxnGroups | undefined;
    deps.counters.turns++;
    arena.enter();
    try {
      const tables = new TurnTables(this.plan, streams);
      let prefix: KeyPrefix | undefined;
      if (!deps.enableRequestBatch || deps.health.isLeftOut) serveFrames(deps, this.plan.sizes, streams);
      else if (this.decode(tables)) {
        if (hasRawCommands(tables)) prefix = this.prepareRaw(tables);
        batchCommandsPlan(deps.kernels, tables.layout.params);
        if (prefix !== undefined) this.rawWrites.submit(tables, prefix, alone);
        txn = this.gatherRest(tables, alone);
      }
      addCompletions(deps, tables);
      if (prefix !== undefined) this.rawReads.serve(tables, prefix, alone);
      sendResponses(deps, tables);
    } finally {
      arena.leave();
    }
    deps.counters.cold += alone.length;
    for (const request of alone) deps.slowPath.dispatch(request);
    for (const request of this.oversizeWrites.splice(0)) deps.slowPath.dispatch(request);
    txn?.writes.serve();
    txn?.reads.serve();
  }

  /** Tells the kernels which contexts are valid, and the store's limits and time. Returns the prefix of raw keys. */
  private prepareRaw(tables: TurnTables): KeyPrefix {
    const { batch } = this.deps.storage;
    const prefix = tables.place(batch.rawKeyPrefix);
    const now = batch.nowSeconds();
    this.checker.check(tables.layout, tables.get(BATCH_PARAM_CONTEXT_COUNT));
    tables.set(BATCH_PARAM_PREFIX, prefix.ptr);
    // In API V2 a key gets its prefix when it is encoded.
    tables.set(BATCH_PARAM_PREFIX_LENGTH, batch.apiVersion === API_VERSION.V2 ? 0 : prefix.length);
    tables.set(BATCH_PARAM_NOW_LOW, now % TWO_32);
    tables.set(BATCH_PARAM_NOW_HIGH, Math.floor(now / TWO_32));
    tables.set(BATCH_PARAM_KEY_MAX, batch.keySizeMaxBytes);
    // A full disk refuses puts and takes deletes, so they must not share a batch then.
    tables.set(BATCH_PARAM_ENTRY_MAX, batch.isAnyDiskFull ? 0 : batch.entrySizeMaxBytes);
    return prefix;
  }

  /** Takes the commands that the plan has left out of the arena: into groups, or into `alone`. */
  private gatherRest(tables: TurnTables, alone: SlowRequest[]): TxnGroups | undefined {
    const count = tables.get(BATCH_PARAM_REST_COUNT);
    if (count === 0) return undefined;
    const contexts = new TxnContexts(tables, this.decoder);
    const reads = new GroupedTxnReads(this.deps);
    const writes = new GroupedTxnWrites(this.deps);
    for (let i = 0; i < count; i++) {
      const command = tables.commandIn(tables.layout.restCommands, i);
      const group = tables.word(command + BATCH_COMMAND_GROUP);
      const isRead = group === BATCH_GROUP_TXN_READS && tables.mayRead(command);
      const context = isRead || group === BATCH_GROUP_TXN_WRITES ? contexts.of(command) : undefined;
      if (context === undefined) alone.push(tables.requestOf(command));
      else (isRead ? reads : writes).take(command, context);
    }
    reads.gather(tables);
    writes.gather(tables, alone);
    return { reads, writes };
  }

  /** Copies frames in and decodes them; returns whether they hold a command. */
  private decode(tables: TurnTables): boolean {
    const { kernels, counters } = this.deps;
    const placed = this.placeFrames(tables);
    if (placed.length === 0) return false;
    tables.set(BATCH_PARAM_REQUESTS_MAX, this.deps.requestsMax);
    tables.set(BATCH_PARAM_MODE, this.deps.storage.batch.apiVersion);
    tables.set(BATCH_PARAM_FRAME_COUNT, placed.length);
    const done = batchCommandsDecode(kernels, tables.layout.params);
    for (let i = 0; i < done; i++) this.onDecoded(tables, i, placed[i] as BatchStream);
    counters.frames += done;
    if (done === 0) this.serveOversize(placed[0] as BatchStream);
    return tables.get(BATCH_PARAM_COMMAND_COUNT) > 0;
  }

  /** Copies waiting frames into the arena; returns the stream of each. */
  private placeFrames({ arena, layout, streams }: TurnTables): BatchStream[] {
    const { u8, u32, input } = arena;
    const { frames: framesMax, frameBytes } = this.plan.sizes;
    const placed: BatchStream[] = [];
    let bytes = 0;
    for (const [index, stream] of streams.entries()) {
      for (let offset = 0; placed.length < framesMax; offset++) {
        const frame = stream.peek(offset);
        if (frame === undefined) break;
        if (frame.length > frameBytes && offset === 0) {
          this.serveOversize(stream);
          offset--;
          continue;
        }
        if (bytes + frame.length > frameBytes) return placed;
        const ptr = input.reserve(frame.length);
        if (ptr === 0) return placed;
        u8.set(frame, ptr);
        bytes += frame.length;
        const row = layout.frames + placed.length * BATCH_FRAME_BYTES;
        u32[(row + BATCH_FRAME_PTR) >>> 2] = ptr;
        u32[(row + BATCH_FRAME_LENGTH) >>> 2] = frame.length;
        u32[(row + BATCH_FRAME_STREAM) >>> 2] = index;
        placed.push(stream);
      }
    }
    return placed;
  }

  private onDecoded(tables: TurnTables, index: number, stream: BatchStream): void {
    const { counters, requestsMax } = this.deps;
    const row = tables.layout.frames + index * BATCH_FRAME_BYTES;
    const status = tables.word(row + BATCH_FRAME_STATUS);
    const requests = tables.word(row + BATCH_FRAME_COUNT);
    counters.requests += requests;
    counters.inflight += requests;
    stream.take(requests);
    if (status === BATCH_STATUS_OK) return;
    counters.refusedFrames++;
    stream.fail(frameStatus(status, requestsMax));
  }

  /** Serves the oldest frame of a stream, which is too large for any turn. */
  private serveOversize(stream: BatchStream): void {
    this.deps.counters.oversizeFrames++;
    serveFrame(this.deps, stream, (request) => {
      const { cmd } = request.origin;
      if (cmd === CMD_KV_PREWRITE || cmd === CMD_KV_COMMIT) this.oversizeWrites.push(request);
      else this.deps.slowPath.dispatch(request);
    });
  }
}
