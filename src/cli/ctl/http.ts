/** The commands of `rutile ctl` that are one request to PD's HTTP API. */
import type { PdClient } from "../../pd_client/index.js";
import { askPd, type Method } from "../../tools/import_export/index.js";
import type { CtlContext } from "./context.js";

interface PdCommand {
  readonly path: string;
  readonly body?: object;
}

/** Sends a command to PD and prints the answer. */
export function sendToPd(
  context: CtlContext,
  method: Method,
  make: (pd: PdClient) => Promise<PdCommand>,
): Promise<void> {
  return context.withPd(async (pd) => {
    const { body, path } = await make(pd);
    const answer = await askPd(pd, method, path, body);
    return [{ ok: true, answer: typeof answer === "string" ? answer : undefined }];
  });
}
