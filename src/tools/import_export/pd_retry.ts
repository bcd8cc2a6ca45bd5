/** Retries a request to PD for a while: long work should not fail because PD is busy. */
import { ToolError } from "../../base/index.js";
import { poll } from "../../base/timers/index.js";
import type { PdReply } from "../../format/region/index.js";

/** How long a command that may run for hours retries one operation, ms. */
export const PATIENCE_MS = 180_000;

/** As long as a program's call waits by default, ms. */
const PD_PATIENCE_MS = 60_000;
const PD_PACE = { pauseMs: 200, limitMs: PD_PATIENCE_MS };

/**
 * The limits of the clients of long work. If one request to PD had the usual few seconds, a PD that needs longer for
 * each would fail every retry. A silent PD is still left as soon as another one leads.
 */
export const PATIENT_CLIENT = {
  timeoutMs: PATIENCE_MS,
  retryBudgetMs: PATIENCE_MS,
  pdTimeoutMs: PD_PATIENCE_MS,
} as const;

/** The same for work that nobody waits for at a terminal, where a wrong address should show soon. */
export const BACKGROUND_CLIENT = { ...PATIENT_CLIENT, connectTimeoutMs: PATIENCE_MS } as const;
export const BACKGROUND_PD = { requestTimeoutMs: PD_PATIENCE_MS, memberTimeoutMs: PD_PATIENCE_MS } as const;

/** Returns PD's answer; throws ToolError with its message. */
export function mustPd<T>(reply: PdReply<T>): T {
  if (reply.ok) return reply.value;
  throw new ToolError(`PD: ${reply.error.message} (${reply.error.kind})`);
}

/** As mustPd, once PD answers. */
export async function patiently<T>(ask: () => Promise<PdReply<T>>): Promise<T> {
  return mustPd(await poll(PD_PACE, ask, (reply) => reply.ok || reply.error.kind !== "unavailable"));
}
