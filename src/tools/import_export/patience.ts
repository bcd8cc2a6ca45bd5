/** Retries a request to PD for a while: long work should not fail because PD is busy. */
import { ToolError } from "../../base/index.js";
import { sleep } from "../../base/timers/index.js";
import type { PdReply } from "../../format/region/index.js";

/** How long a command that may run for hours retries one operation, ms. */
export const PATIENCE_MS = 180_000;

const PD_PATIENCE_MS = 15_000;
const PAUSE_MS = 200;

/** Returns PD's answer; throws ToolError with its message. */
export function mustPd<T>(reply: PdReply<T>): T {
  if (reply.ok) return reply.value;
  throw new ToolError(`PD: ${reply.error.message} (${reply.error.kind})`);
}

/** As mustPd, once PD answers. */
export async function patiently<T>(ask: () => Promise<PdReply<T>>): Promise<T> {
  for (const endMs = Date.now() + PD_PATIENCE_MS; ; ) {
    const reply = await ask();
    const mayCome = !reply.ok && reply.error.kind === "unavailable" && Date.now() < endMs;
    if (!mayCome) return mustPd(reply);
    await sleep(PAUSE_MS);
  }
}
