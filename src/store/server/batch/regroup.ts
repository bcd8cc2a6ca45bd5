/** Turns gets that have waited for the budget into a frame again, so that a turn serves them as a group. */

import { varintSize } from "../../../base/index.js";
import { tikvpb, WireWriter } from "../../../format/pb/index.js";
import type { WaitingGet } from "../admission/lane.js";
import { requestIdOf } from "./answers.js";

/** The tag of BatchCommandsRequest.requests. */
const TAG_REQUESTS = 0x0a;
const WIRE_BYTES = 2;

/** Returns a BatchCommandsRequest. */
export function frameOf(requests: readonly WaitingGet[]): Buffer {
  const parts = requests.flatMap(({ body, origin }) => {
    const tag = (origin.cmd << 3) | WIRE_BYTES;
    const inner = varintSize(tag) + varintSize(body.length);
    const head = new WireWriter(Buffer.allocUnsafe(1 + varintSize(inner + body.length) + inner));
    head.varint(TAG_REQUESTS);
    head.varint(inner + body.length);
    head.varint(tag);
    head.varint(body.length);
    return [head.finish(), body];
  });
  const requestIds = requests.map(({ origin }) => requestIdOf(origin));
  return Buffer.concat([...parts, tikvpb.BatchCommandsRequest.encode({ requestIds }).finish()]);
}
