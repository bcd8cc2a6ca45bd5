/** Splits: ids for new regions, and the report afterwards. */
import { err, ok } from "../base/index.js";
import { methodInfo } from "../format/pb/index.js";
import { idFromPb, type PdReply, type Region, regionToPb, type SplitIds } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";

const ASK_BATCH_SPLIT = methodInfo("pdpb.PD", "AskBatchSplit");
const REPORT_BATCH_SPLIT = methodInfo("pdpb.PD", "ReportBatchSplit");

/** Returns ids for `count` regions to split off `region`; refused when PD knows a newer epoch. */
export async function askBatchSplit(
  caller: PdCaller,
  region: Region,
  count: number,
): Promise<PdReply<readonly SplitIds[]>> {
  const message = regionToPb(region);
  const reply = await caller.call(ASK_BATCH_SPLIT, (header) => ({
    header,
    region: message,
    splitCount: count,
  }));
  if (!reply.ok) return reply;
  const ids = converted(() =>
    reply.value.ids.map(({ newPeerIds, newRegionId }) => ({
      newRegionId: idFromPb(newRegionId),
      newPeerIds: newPeerIds.map(idFromPb),
    })),
  );
  if (!ids.ok) return ids;
  const { length } = ids.value;
  const isWhole = length === count && ids.value.every(({ newPeerIds }) => newPeerIds.length === region.peers.length);
  if (isWhole) return ids;
  return err({ kind: "refused", message: `PD answered ids for ${length} of ${count} regions` });
}

/** Tells PD which regions came out of a split, in key order. */
export async function reportBatchSplit(caller: PdCaller, regions: readonly Region[]): Promise<PdReply<void>> {
  const messages = regions.map(regionToPb);
  const reply = await caller.call(REPORT_BATCH_SPLIT, (header) => ({ header, regions: messages }));
  return reply.ok ? ok(undefined) : reply;
}
