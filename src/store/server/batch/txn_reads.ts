/**
 * The KvGets of a turn. Those of one context share its check, a snapshot and a call of the mvccPoint
 * kernel. They also wait for the disk together, for a short time. A get that must wait longer or for
 * something else, or that meets a lock, goes on alone. Hot path.
 */

import { EMPTY_BYTES, MIB } from "../../../base/index.js";
import { BATCH_COMMAND_KEY, CMD_KV_GET, SLICE_BYTES } from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import { keyToRaw } from "../../../format/codec/index.js";
import { bytesSize, fromBigInt, kvrpcpb, WireWriter } from "../../../format/pb/index.js";
import { PointList, type ReadPair } from "../../mvcc/index.js";
import { type GroupSink, newExecDetails, type TxnContext } from "../../storage/index.js";
import type { ReadLane } from "../admission/lane.js";
import type { DecodedContext } from "../txn/context.js";
import { readDetailsToProto } from "../txn/exec_details.js";
import type { TurnDeps } from "./deps.js";
import { TurnKeys } from "./keys.js";
import type { Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";

/** Number of GetRequest.version. */
const FIELD_VERSION = 3;
/** The number under which the kernel keeps GetRequest.need_expiry. */
const FIELD_NEED_EXPIRY = 5;
/** Tags of GetResponse: value 3, not_found 4. */
const TAG_VALUE = 0x1a;
const TAG_NOT_FOUND = 0x20;
/** Stands for the length of a value that does not exist. */
const ABSENT = -1;
/** Bytes of answers after which a group stops reading. Its other gets go on alone, within the budget. */
const GROUP_BYTES_MAX = 4 * MIB;

const expiryFields = (expiresTs: bigint): Uint8Array =>
  kvrpcpb.GetResponse.encode({ keepsExpiry: true, expiresTs: fromBigInt(expiresTs) }).finish();
const NEVER_EXPIRES = expiryFields(0n);

export class GroupedTxnReads {
  private readonly taken: { readonly command: number; readonly context: DecodedContext }[] = [];
  private readonly groups = new Map<TxnContext, GetGroup>();

  constructor(private readonly deps: TurnDeps) {}

  take(command: number, context: DecodedContext): void {
    this.taken.push({ command, context });
  }

  /** Builds the keys to seek, and copies them out of the arena. */
  gather(tables: TurnTables): void {
    const { deps, groups, taken } = this;
    if (taken.length === 0) return;
    const keys = new TurnKeys(deps.kernels, tables);
    for (const { command } of taken) {
      const version = tables.field(command, FIELD_VERSION);
      keys.add(command + BATCH_COMMAND_KEY, tables.word(version), tables.word(version + 4));
    }
    let slice = keys.versioned(tables.place(PointList.PREFIX));
    for (const { command, context } of taken) {
      const group = groups.get(context.ctx) ?? new GetGroup(deps, context, taken.length);
      groups.set(context.ctx, group);
      group.list.addSeekKey(tables.arena, tables.word(slice), tables.word(slice + 4));
      group.origins.push(tables.originOf(command));
      group.needExpiry.push(tables.word(tables.field(command, FIELD_NEED_EXPIRY)) !== 0);
      slice += SLICE_BYTES;
    }
  }

  /** Reads and answers. The turn must have left the arena. */
  serve(): void {
    for (const group of this.groups.values()) group.serve();
  }
}

/** Gets of one context. Their responses are written while the values lie in the arena. */
class GetGroup implements GroupSink {
  readonly list: PointList;
  readonly origins: Origin[] = [];
  readonly needExpiry: boolean[] = [];
  private readonly bodies: (Uint8Array | undefined)[] = [];
  private readonly details = newExecDetails();
  /** The encoded field exec_details_v2, by bytes of key and value. */
  private readonly detailsBySize = new Map<number, Uint8Array>();
  private startMs = 0;
  private totalMs = 0;
  private bytes = 0;
  /** The reservations of the first items, while the group waits for the disk. */
  private readonly lanes: ReadLane[] = [];

  constructor(
    private readonly deps: TurnDeps,
    private readonly context: DecodedContext,
    gets: number,
  ) {
    // A turn may have as many groups as gets, so a list starts small.
    this.list = new PointList(Math.min(gets, 32));
  }

  serve(): void {
    const isRead = this.read();
    if (isRead instanceof Promise)
      void isRead
        .catch((error: unknown) => {
          raiseAssertion(error);
          return false;
        })
        .then((later) => this.answer(later));
    else this.answer(isRead);
  }

  onMiss(): boolean {
    const { lanes, origins } = this;
    this.bodies.length = 0;
    this.bytes = 0;
    for (const { cmd, stream } of origins.slice(lanes.length)) {
      const lane = stream.account.lane(cmd);
      if (!lane.tryBegin()) return false;
      lanes.push(lane);
    }
    return true;
  }

  private answer(isRead: boolean): void {
    const { counters, slowPath } = this.deps;
    const { list, origins } = this;
    const bodies = isRead ? this.bodies : [];
    for (const [item, lane] of this.lanes.entries()) lane.end(bodies[item]?.length);
    let answered = 0;
    for (const [item, origin] of origins.entries()) {
      const body = bodies[item];
      if (body !== undefined) {
        origin.stream.complete({ origin, body });
        answered++;
        continue;
      }
      counters.cold++;
      const [key, version] = [keyToRaw(list.key(item)), fromBigInt(list.ts(item))];
      const needExpiry = this.needExpiry[item] === true;
      slowPath.resume(origin, new kvrpcpb.GetRequest({ context: this.context.message, key, version, needExpiry }));
    }
    if (answered > 0) slowPath.observe(CMD_KV_GET, this.totalMs, answered);
  }

  isFull(): boolean {
    return this.bytes >= GROUP_BYTES_MAX;
  }

  onResults(): void {
    this.totalMs = this.deps.slowPath.context.clock.monotonicMs() - this.startMs;
    this.detailsBySize.clear();
  }

  value(item: number, { u8 }: { readonly u8: Uint8Array }, at: number, length: number): void {
    this.respond(item, u8, at, length, NEVER_EXPIRES);
  }

  none(item: number): void {
    this.value(item, { u8: EMPTY_BYTES }, 0, ABSENT);
  }

  /** An error is left out here: the get then goes on alone, which reports the error. */
  pair(item: number, pair: ReadPair): void {
    if ("error" in pair) return;
    const { expiresTs, value } = pair;
    const isAsked = expiresTs !== undefined && this.needExpiry[item] === true;
    this.respond(item, value, 0, value.length, isAsked ? expiryFields(expiresTs) : NEVER_EXPIRES);
  }

  private respond(item: number, u8: Uint8Array, at: number, length: number, expiry: Uint8Array): void {
    const expiryBytes = this.needExpiry[item] === true ? expiry.length : 0;
    const details = this.detailsOf(length === ABSENT ? ABSENT : this.list.keyLength(item) + length);
    const size = (length === ABSENT ? 2 : bytesSize(length)) + details.length + expiryBytes;
    // From Node's pool: the next turn sends it.
    const writer = new WireWriter(Buffer.allocUnsafe(size));
    if (length === ABSENT) writer.field(TAG_NOT_FOUND, 1);
    else if (length > 0) {
      writer.open(TAG_VALUE, length);
      writer.copy(u8, at, length);
    }
    writer.copy(details, 0, details.length);
    writer.copy(expiry, 0, expiryBytes);
    this.bodies[item] = writer.finish();
    this.bytes += size;
  }

  /** Returns false if each get must go on alone. */
  private read(): boolean | Promise<boolean> {
    const { clock, storage } = this.deps.slowPath.context;
    // An earlier group of the turn may have used up a share.
    if (!this.origins.every(({ stream }) => stream.account.takesAnswers)) return false;
    this.startMs = clock.monotonicMs();
    try {
      return storage.txn.getMany(this.context.ctx, this.list, this.details, this);
    } catch (error) {
      raiseAssertion(error);
      // Damaged data: the get that met it meets it again alone, and reports it to client and log.
      return false;
    }
  }

  /** Returns the encoded details of one get with `size` bytes of key and value. */
  private detailsOf(size: number): Uint8Array {
    const known = this.detailsBySize.get(size);
    if (known !== undefined) return known;
    const details = newExecDetails();
    const { statistics } = details;
    statistics.write.seek = 1;
    if (size !== ABSENT) {
      statistics.write.processedKeys = 1;
      statistics.processedSize = size;
    }
    details.waitMs = this.details.waitMs;
    details.processMs = Math.max(0, this.totalMs - details.waitMs);
    const execDetailsV2 = readDetailsToProto(details, this.totalMs);
    const encoded = kvrpcpb.GetResponse.encode({ execDetailsV2 }).finish();
    this.detailsBySize.set(size, encoded);
    return encoded;
  }
}
