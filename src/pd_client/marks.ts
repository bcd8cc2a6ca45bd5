/** A store's exchange of marks with PD; region/marks.ts explains them. */
import { methodInfo } from "../format/pb/index.js";
import {
  idFromPb,
  type MarksAnswer,
  type MarksReport,
  marksFromPb,
  type PdReply,
  storeMemoryToPb,
} from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";

const EXCHANGE = methodInfo("rutilepb.PdMarks", "Exchange");

export async function exchangeMarks(
  caller: PdCaller,
  { address, memory, storeId }: MarksReport,
): Promise<PdReply<MarksAnswer>> {
  const message = { storeId, address, memory: storeMemoryToPb(memory) };
  const reply = await caller.call(EXCHANGE, (header) => ({ header, ...message }));
  if (!reply.ok) return reply;
  const { generation, marks } = reply.value;
  return converted(() => ({ marks: marksFromPb(marks), generation: idFromPb(generation) }));
}
