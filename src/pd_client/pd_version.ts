/** Recognizes a PD of Rutile that is too old for a store of this program. */
import { err, isJsonObject, OLDEST_RELEASE, ok } from "../base/index.js";
import { withDeadline } from "../base/timers/index.js";
import type { PdFailure, PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { GET_MEMBERS } from "./cluster_ids.js";
import { askPdAt } from "./http.js";

export const PD_TOO_OLD: PdFailure = {
  kind: "refused",
  message:
    `PD runs a version of Rutile before ${OLDEST_RELEASE}, which is too old; stop all members, and start them on the ` +
    "same data directories with this version",
};

/**
 * Fails with "refused" under a PD before 0.8.0. Every release names itself 8.5.0, so a field that 0.8.0 has added to a
 * page tells them apart. A PD whose pages cannot be reached is accepted, because a store needs only its gRPC.
 */
export async function checkPdVersion(caller: PdCaller): Promise<PdReply<void>> {
  const { link, requestTimeoutMs, tls } = caller.options;
  // A store's link leads to the PD in its own process, and the question would delay each open().
  if (link !== undefined) return ok(undefined);
  const members = await caller.call(GET_MEMBERS, (header) => ({ header }));
  if (!members.ok) return members;
  // TiKV's PD never names a version without the hash of its commit.
  const { binaryVersion, gitHash } = members.value.leader ?? {};
  if (!binaryVersion || gitHash) return ok(undefined);
  const leader = await caller.members.leader();
  if (!leader.ok) return leader;
  const page = await withDeadline(requestTimeoutMs, (signal) =>
    askPdAt(leader.value.address, tls, "config/layers", { signal }),
  );
  const isTooOld = page.ok ? !(isJsonObject(page.value) && "kept" in page.value) : page.error.status === 404;
  return isTooOld ? err(PD_TOO_OLD) : ok(undefined);
}
