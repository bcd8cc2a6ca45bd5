/** A host that does not run the backup. If all hosts stop at once, the one that does needs a majority to catch up. */
import { monotonicMs, sleep } from "../../base/timers/index.js";
import { PdClient } from "../../pd_client/index.js";
import type { PdNode } from "../pd_node.js";

const POLL_MS = 100;

/** Waits until the backup has all commits so far, cannot get them, or is run by `node`; at most `limitMs`. */
export async function awaitLeadersBackup(node: PdNode, limitMs: number): Promise<void> {
  const beganMs = monotonicMs();
  const pd = new PdClient({
    endpoints: [node.advertisedAddress],
    tls: node.clientTls,
    requestTimeoutMs: limitMs / 4,
    memberTimeoutMs: limitMs / 4,
  });
  for (let waitedMs = 0; waitedMs < limitMs && !node.leads(); waitedMs = monotonicMs() - beganMs) {
    const status = await pd.getBackupStatus();
    if (!status.ok || status.value.fault !== undefined || status.value.lagMs < waitedMs) break;
    await sleep(POLL_MS);
  }
  pd.close();
}
