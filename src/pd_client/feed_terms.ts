/** The call rutilepb.Capabilities.Agree. Its answer also shows whether PD is older than 0.7.0. */
import { BACKUP_NOTICES, err, FEATURES_OF_0_7, ok, RAW_FEED } from "../base/index.js";
import { withDeadline } from "../base/timers/index.js";
import { fromBigInt, methodInfo, toBigInt } from "../format/pb/index.js";
import type { FeedQuestion, FeedTerms, PdFailure, PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { GET_MEMBERS } from "./cluster_ids.js";
import { isUnimplemented } from "./failure.js";
import { askPdAt } from "./http.js";

const AGREE = methodInfo("rutilepb.Capabilities", "Agree");

const TOO_OLD: PdFailure = {
  kind: "refused",
  message:
    "PD runs a version of Rutile before 0.7.0, which is too old; stop all members, and start them on the same data " +
    "directories with this version",
};

/** Fails with "refused" under a PD that is older than 0.7.0. */
export async function checkPdVersion(caller: PdCaller): Promise<PdReply<void>> {
  // A store's link leads to the PD in its own process, and the question would delay each open().
  if (caller.options.link !== undefined) return ok(undefined);
  const terms = await agreeOnFeeds(caller, {});
  if (!terms.ok) return terms;
  if (terms.value !== undefined) return ok(undefined);
  // Both TiKV's PD and version 0.1.0 lack the call.
  const isOwn = await isRutile(caller);
  if (!isOwn.ok) return isOwn;
  return isOwn.value ? err(TOO_OLD) : ok(undefined);
}

/**
 * As checkPdVersion() for a PD that is not bootstrapped, and so does not answer Agree. A page that 0.7.0 has added
 * tells the versions apart. If that request fails in another way, the check after the bootstrap decides.
 */
export async function checkNewPdVersion(caller: PdCaller): Promise<PdReply<void>> {
  const { link, requestTimeoutMs, tls } = caller.options;
  if (link !== undefined) return ok(undefined);
  const isOwn = await isRutile(caller);
  if (!isOwn.ok) return isOwn;
  if (!isOwn.value) return ok(undefined);
  const leader = await caller.members.leader();
  if (!leader.ok) return leader;
  const page = await withDeadline(requestTimeoutMs, (signal) =>
    askPdAt(leader.value.address, tls, "config/replication-mode", { signal }),
  );
  return !page.ok && page.error.status === 404 ? err(TOO_OLD) : ok(undefined);
}

/** TiKV's PD never names a version without the hash of its commit. */
async function isRutile(caller: PdCaller): Promise<PdReply<boolean>> {
  const reply = await caller.call(GET_MEMBERS, (header) => ({ header }));
  if (!reply.ok) return reply;
  const { binaryVersion, gitHash } = reply.value.leader ?? {};
  return ok(Boolean(binaryVersion) && !gitHash);
}

/** See PdClient.agreeOnFeeds. */
export async function agreeOnFeeds(caller: PdCaller, question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>> {
  const { wantsRawHistory, rawLossTs = 0n, unloggedMs = 0 } = question;
  const body = { wanted: wantsRawHistory ? [RAW_FEED] : [], rawLossTs: fromBigInt(rawLossTs), unloggedMs };
  const reply = await caller.call(AGREE, (header) => ({ header, ...body }));
  if (!reply.ok) return isUnimplemented(reply.error) ? ok(undefined) : reply;
  const states = new Map(reply.value.capabilities.map((state) => [state.name, state]));
  const raw = states.get(RAW_FEED);
  if (raw === undefined || !FEATURES_OF_0_7.every((name) => states.has(name))) {
    return err(TOO_OLD);
  }
  return ok({
    keepsRawHistory: raw.isInUse,
    isUncertain: raw.isUncertain,
    rawLostTs: toBigInt(raw.rawLostTs),
    demandsNotices: states.get(BACKUP_NOTICES)?.isDemanded === true,
  });
}
