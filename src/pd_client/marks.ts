/** A store's exchange of marks with PD; region/marks.ts explains them. */
import { status } from "@grpc/grpc-js";
import { ok } from "../base/index.js";
import { methodInfo } from "../format/pb/index.js";
import {
  idFromPb,
  type MarksAnswer,
  type MarksReport,
  marksFromPb,
  NO_MARKS,
  type PdReply,
  storeMemoryToPb,
} from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";

const EXCHANGE = methodInfo("rutilepb.PdMarks", "Exchange");

/** A PD of an older version keeps no marks; its answer is that of one which knows nothing. */
export async function exchangeMarks(
  caller: PdCaller,
  { address, memory, storeId }: MarksReport,
): Promise<PdReply<MarksAnswer>> {
  const message = { storeId, address, memory: storeMemoryToPb(memory) };
  const reply = await caller.call(EXCHANGE, (header) => ({ header, ...message }));
  if (!reply.ok) {
    const isOlder = reply.error.grpcStatus === status.UNIMPLEMENTED;
    return isOlder ? ok({ marks: NO_MARKS, generation: 0 }) : reply;
  }
  const { generation, marks } = reply.value;
  return converted(() => ({ marks: marksFromPb(marks), generation: idFromPb(generation) }));
}
