/** rutilepb.Backups: how the continuous backup fares, for `db.backupStatus()`. */
import { fromBigInt } from "../../../format/pb/index.js";
import type { RaftCluster } from "../cluster.js";
import { okHeader } from "../grpc/header.js";
import type { Handlers } from "../grpc/unary.js";
import type { BackupLedger } from "./ledger.js";

export function backupHandlers(cluster: RaftCluster, ledger: BackupLedger): Handlers<"rutilepb.Backups"> {
  return {
    Status: async () => {
      const { fault = "", lagMs, restorableTs = 0n } = ledger.health();
      const header = okHeader(cluster.id);
      return { header, restorableTs: fromBigInt(restorableTs), lagMs, fault };
    },
  };
}
