/**
 * Ends the transactions that a killed process has left in a directory. Their locks would hold up writes
 * until they expire, which takes up to 20 s.
 */
import type { Logger } from "../../base/index.js";
import { connectTxnAdmin } from "../../client/internal.js";
import { LINK_ENDPOINTS, Link, pipePair } from "../../link/index.js";
import type { EmbeddedNode } from "../embedded.js";

/** Call it before the node has clients. Never rejects: locks that it leaves expire. */
export async function resolveOldLocks(node: EmbeddedNode, log: Logger): Promise<void> {
  const { failed, keyMode: apiVersion } = node;
  if (apiVersion === "V1TTL") return;
  const [own, other] = pipePair();
  node.serve(other);
  try {
    const config = { pdEndpoints: LINK_ENDPOINTS, link: new Link(own), apiVersion, signal: failed };
    const admin = await connectTxnAdmin(config);
    failed.addEventListener("abort", admin.close);
    const { resolvedLocks } = await admin.endAll().finally(admin.close);
    if (resolvedLocks > 0)
      log.info("locks of an earlier process are resolved", { locks: resolvedLocks });
  } catch (error) {
    log.warn("locks of an earlier process are left to expire", {}, error);
  }
}
