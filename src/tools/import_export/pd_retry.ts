/** Retries a request to PD for a while: long work should not fail because PD is busy. */
import { ToolError } from "../../base/index.js";
import { poll } from "../../base/timers/index.js";
import type { PdReply } from "../../format/region/index.js";

/** How long a command that may run for hours retries one operation, ms. */
export const PATIENCE_MS = 180_000;

const PD_PACE = { pauseMs: 200, limitMs: 15_000 };

/** Returns PD's answer; throws ToolError with its message. */
export function mustPd<T>(reply: PdReply<T>): T {
  if (reply.ok) return reply.value;
  throw new ToolError(`PD: ${reply.error.message} (${reply.error.kind})`);
}

/** As mustPd, once PD answers. */
export async function patiently<T>(ask: () => Promise<PdReply<T>>): Promise<T> {
  return mustPd(await poll(PD_PACE, ask, (reply) => reply.ok || reply.error.kind !== "unavailable"));
}
