/** The call rutilepb.Capabilities.Agree. */
import { BACKUP_NOTICES, err, ok, RAW_FEED } from "../base/index.js";
import { fromBigInt, methodInfo, toBigInt } from "../format/pb/index.js";
import type { FeedQuestion, FeedTerms, PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { isUnimplemented } from "./failure.js";
import { PD_TOO_OLD } from "./pd_version.js";

const AGREE = methodInfo("rutilepb.Capabilities", "Agree");

/** See PdClient.agreeOnFeeds. */
export async function agreeOnFeeds(caller: PdCaller, question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>> {
  const { wantsRawHistory, rawLossTs = 0n, unloggedMs = 0 } = question;
  const body = { wanted: wantsRawHistory ? [RAW_FEED] : [], rawLossTs: fromBigInt(rawLossTs), unloggedMs };
  const reply = await caller.call(AGREE, (header) => ({ header, ...body }));
  if (!reply.ok) return isUnimplemented(reply.error) ? ok(undefined) : reply;
  const states = new Map(reply.value.capabilities.map((state) => [state.name, state]));
  const raw = states.get(RAW_FEED);
  if (raw === undefined) return err(PD_TOO_OLD);
  return ok({
    keepsRawHistory: raw.isInUse,
    isUncertain: raw.isUncertain,
    rawLostTs: toBigInt(raw.rawLostTs),
    demandsNotices: states.get(BACKUP_NOTICES)?.isDemanded === true,
  });
}
