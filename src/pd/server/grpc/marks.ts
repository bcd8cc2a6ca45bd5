/** rutilepb.PdMarks: a store reports what it remembers, and gets PD's marks. */
import type { rutilepb } from "../../../format/pb/index.js";
import { idFromPb, marksToPb, storeMemoryFromPb } from "../../../format/region/index.js";
import type { RaftCluster } from "../cluster.js";
import type { MarkMessenger } from "../marks/messenger.js";
import { checked } from "./guards.js";
import { okHeader, refusalHeader } from "./header.js";
import type { Handlers } from "./unary.js";

export function marksHandlers(cluster: RaftCluster, messenger: MarkMessenger): Handlers<"rutilepb.PdMarks"> {
  return {
    Exchange: checked(cluster, async (request: rutilepb.ExchangeRequest): Promise<rutilepb.IExchangeResponse> => {
      const storeId = idFromPb(request.storeId);
      const memory = storeMemoryFromPb(request.memory);
      const answer = await cluster.exchangeMarks({ storeId, address: request.address, memory });
      if ("message" in answer) return { header: refusalHeader(cluster.id, answer) };
      const { generation, marks } = answer;
      messenger.noteTold(storeId, marks);
      return { header: okHeader(cluster.id), marks: marksToPb(marks), generation };
    }),
  };
}
