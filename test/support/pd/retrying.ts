/** Clients for calls that must succeed. Their defaults give up after 1 to 5 s. */
import { PdClient } from "../../../src/pd_client/index.js";

/** Longer than a busy machine takes for any one call. */
export const PATIENT_MS = 60_000;

/** Flags for etcdctl. */
export const PATIENT_ETCDCTL: readonly string[] = ["dial", "command", "keepalive"].map(
  (name) => `--${name}-timeout=${PATIENT_MS}ms`,
);

/** Returns a client that waits for a slow PD. */
export function retryingPd(endpoints: readonly string[]): PdClient {
  return new PdClient({ endpoints, requestTimeoutMs: PATIENT_MS, memberTimeoutMs: PATIENT_MS });
}
