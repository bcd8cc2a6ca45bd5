/** rutilepb.Capabilities: a store or a client asks for the FeedTerms. */

import { BACKUP_NOTICES, FEATURES_OF_0_7, RAW_FEED } from "../../../base/index.js";
import { fromBigInt, type rutilepb, toBigInt } from "../../../format/pb/index.js";
import type { BackupLedger } from "../backup/ledger.js";
import type { RaftCluster } from "../cluster.js";
import { bootstrapped } from "./guards.js";
import { okHeader } from "./header.js";
import type { Handlers } from "./unary.js";

export function feedTermHandlers(cluster: RaftCluster, ledger: BackupLedger): Handlers<"rutilepb.Capabilities"> {
  return {
    Agree: bootstrapped(cluster, async ({ rawLossTs, unloggedMs, wanted }: rutilepb.AgreeRequest) => {
      if (unloggedMs > 0) await ledger.notice(unloggedMs);
      const terms = await cluster.rawHistory.agree(wanted.includes(RAW_FEED), toBigInt(rawLossTs));
      return {
        header: okHeader(cluster.id),
        // A store of 0.7.0 uses a feature only if PD says that it is in use.
        capabilities: FEATURES_OF_0_7.map((name) => ({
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
