/** The raw gets of a turn that memory cannot answer. They wait for the disk together, and the others do not. */

import { varintSize } from "../../../base/index.js";
import { BATCH_COMMAND_BODY_PTR, CMD_RAW_GET } from "../../../base/kernel/index.js";
import { kvrpcpb, WireWriter } from "../../../format/pb/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { ReadLater } from "../../storage/index.js";
import type { TurnDeps } from "./deps.js";
import type { SlowRequest } from "./slow_path.js";
import { bytesOf, type Completion, type Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";

/** The tag of RawGetResponse.value. */
const TAG_VALUE = 0x1a;
/** From this size on, a message of its own costs less than a copy. */
const LARGE_BYTES = 64 * 1024;

function completionOf(origin: Origin, value: Uint8Array | undefined): Completion {
  if (value !== undefined && value.length >= LARGE_BYTES) {
    const head = new WireWriter(new Uint8Array(1 + varintSize(value.length)));
    head.varint(TAG_VALUE);
    head.varint(value.length);
    return { origin, body: head.finish(), value };
  }
  const response = value === undefined ? { notFound: true } : value.length > 0 ? { value } : {};
  return { origin, body: kvrpcpb.RawGetResponse.encode(response).finish() };
}

export class ColdGets {
  private readonly gets: (SlowRequest & { readonly peer: ReadDelegate | undefined })[] = [];
  private readonly keys: Uint8Array[] = [];

  constructor(private readonly deps: TurnDeps) {}

  /**
   * Takes a command, whose engine key is the slice at `keySlice`. Returns false if it must go on alone:
   * it is a batch get, or its client has no room for another answer.
   */
  take(tables: TurnTables, command: number, keySlice: number, peer: ReadDelegate | undefined): boolean {
    const origin = tables.originOf(command);
    if (origin.cmd !== CMD_RAW_GET || !origin.stream.account.lane(origin.cmd).tryBegin()) return false;
    this.gets.push({ origin, body: tables.copyOf(command + BATCH_COMMAND_BODY_PTR), peer });
    this.keys.push(tables.copyOf(keySlice));
    return true;
  }

  /** `isAll`: every command that missed was taken. */
  async serve(readLater: ReadLater, isAll: boolean): Promise<void> {
    const { counters, slowPath } = this.deps;
    const values = await readLater(this.keys, isAll);
    this.gets.forEach((get, i) => {
      const { origin, peer } = get;
      const lane = origin.stream.account.lane(origin.cmd);
      if (values === undefined) {
        lane.end(undefined);
        counters.cold++;
        slowPath.dispatch(get);
        return;
      }
      const value = values[i];
      const completion = completionOf(origin, value);
      peer?.onRead(0, value?.length ?? 0);
      origin.stream.complete(completion);
      lane.end(bytesOf(completion));
    });
  }
}
