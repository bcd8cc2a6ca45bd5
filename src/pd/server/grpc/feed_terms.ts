/** rutilepb.Capabilities: a store or a client asks for the FeedTerms. */

import { BACKUP_NOTICES, RAW_FEED } from "../../../base/index.js";
import { fromBigInt, type rutilepb, toBigInt } from "../../../format/pb/index.js";
import type { BackupLedger } from "../backup/ledger.js";
import type { RaftCluster } from "../cluster.js";
import { bootstrapped } from "./guards.js";
import { okHeader } from "./header.js";
import type { Handlers } from "./unary.js";

/** A member of 0.8.0 refuses a PD whose answer lacks one of these names. Only the first two carry state. */
const NAMES = [
  ...[RAW_FEED, BACKUP_NOTICES, "any-pd", "flashback", "hibernate", "link", "link-txn", "lock-read", "merge"],
  ...["shared-lock", "store-liveness", "txn-expiry", "write-ids"],
];

export function feedTermHandlers(cluster: RaftCluster, ledger: BackupLedger): Handlers<"rutilepb.Capabilities"> {
  return {
    Agree: bootstrapped(cluster, async ({ rawLossTs, unloggedMs, wanted }: rutilepb.AgreeRequest) => {
      if (unloggedMs > 0) await ledger.notice(unloggedMs);
      const terms = await cluster.rawHistory.agree(wanted.includes(RAW_FEED), toBigInt(rawLossTs));
      return {
        header: okHeader(cluster.id),
        capabilities: NAMES.map((name) => ({
          name,
          isInUse: name !== RAW_FEED || terms.keepsRawHistory,
          isUncertain: terms.isUncertain,
          rawLostTs: fromBigInt(name === RAW_FEED ? terms.rawLostTs : 0n),
          isDemanded: name === BACKUP_NOTICES && ledger.demandsNotices,
        })),
      };
    }),
  };
}
