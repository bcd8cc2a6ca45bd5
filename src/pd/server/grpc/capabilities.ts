/** rutilepb.Capabilities: a store or a client asks what all members understand. */

import { fromBigInt, type rutilepb, toBigInt } from "../../../format/pb/index.js";
import type { BackupLedger } from "../backup/ledger.js";
import type { RaftCluster } from "../cluster.js";
import { bootstrapped } from "./guards.js";
import { okHeader } from "./header.js";
import type { Handlers } from "./unary.js";

export function capabilityHandlers(cluster: RaftCluster, ledger: BackupLedger): Handlers<"rutilepb.Capabilities"> {
  return {
    Agree: bootstrapped(cluster, async ({ rawLossTs, unloggedMs, wanted }: rutilepb.AgreeRequest) => {
      if (unloggedMs > 0) await ledger.notice(unloggedMs);
      const states = await cluster.capabilities.agree(wanted, toBigInt(rawLossTs));
      return {
        header: okHeader(cluster.id),
        capabilities: states.map(({ rawLostTs = 0n, ...state }) => ({
          rawLostTs: fromBigInt(rawLostTs),
          isDemanded: state.name === "backup-notices" && ledger.demandsNotices,
          ...state,
        })),
      };
    }),
  };
}
