/** Checks that all addresses of a client belong to one cluster. */
import type { PdClient } from "../../pd_client/index.js";
import { ClientError, WARNING_NAME } from "../errors.js";

const REMEDY =
  "Specify only the addresses of the intended cluster; rutile ctl --pd " +
  "ADDRESS stores shows the stores of each cluster.";

function warnProcess(text: string): void {
  process.emitWarning(text, WARNING_NAME);
}

/**
 * Throws ClusterMismatch if the addresses of `pd` belong to several clusters. If that is discovered only later, it
 * warns and continues: a host that bootstraps a new cluster by mistake must not stop the running clients of the right
 * one.
 */
export async function checkOneCluster(pd: PdClient, warn = warnProcess): Promise<void> {
  const conflict = await pd.compareClusters((later, ownId) => {
    warn(`${later}. This client stays with cluster ${ownId}, which may be the wrong one. ${REMEDY}`);
  });
  if (conflict !== undefined) throw new ClientError("RUTILE:Client:ClusterMismatch", conflict, { remedy: REMEDY });
}
