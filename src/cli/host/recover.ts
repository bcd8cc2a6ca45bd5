/** `ctl host recover`: the calls by which the steps of recovery.ts reach a cluster. */

import { status } from "@grpc/grpc-js";
import { fallbackTo, ToolError } from "../../base/index.js";
import { methodInfo } from "../../format/pb/index.js";
import { addressOf, type PdClient } from "../../pd_client/index.js";
import { askHttp } from "../../rpc/tls/index.js";
import { askPd, isOwnPd, needsOwnPd, unlessMissing } from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import { removeFailedStores } from "../ctl/unsafe.js";
import { askToLeave, callHost, FinalAnswer, PATIENCE_MS, patiently, retireHosts, storesOf } from "./calls.js";
import { type RecoveryTools, recover } from "./recovery.js";

const RECOVER = methodInfo("rutilepb.Hosts", "Recover");
const LOOK_TIMEOUT_MS = 3000;

/** Returns the id of the host at `address`; "" if it does not tell, and undefined if there is none. */
async function look(pd: PdClient, address: string): Promise<string | undefined> {
  const signal = AbortSignal.timeout(LOOK_TIMEOUT_MS);
  if (!(await askHttp(address, "/live", { signal }, pd.tls).catch(fallbackTo(false)))) return undefined;
  try {
    const reply = await callHost(pd, address, RECOVER, { isLook: true });
    if (!reply.ok) return reply.error.status === status.UNIMPLEMENTED ? undefined : "";
    return reply.value.hostId;
  } catch (error) {
    if (error instanceof FinalAnswer) return "";
    throw error;
  }
}

export async function recoverHosts(context: CtlContext, pd: PdClient, isConfirmed: boolean): Promise<void> {
  const tools: RecoveryTools = {
    endpoints: (await context.endpoints()).map((endpoint) => addressOf(endpoint) ?? endpoint),
    ask: async (address, request) => {
      const reply = await callHost(pd, address, RECOVER, request);
      if (reply.ok) return reply.value;
      if (reply.error.status !== status.UNIMPLEMENTED) return reply.error.message;
      if (!(await isOwnPd(pd).catch(fallbackTo(true)))) {
        throw new ToolError(needsOwnPd("host recover", "start the lost hosts, or restore a backup"));
      }
      const advice = "use `rutile ctl unsafe remove-failed-stores` and `rutile ctl pd recover --data-dir DIR STORES`";
      throw new ToolError(`the PD at ${address} does not run its own etcd; ${advice}`);
    },
    look: (address) => look(pd, address),
    stores: (areRemoved) => patiently(PATIENCE_MS, () => storesOf(pd, areRemoved)),
    giveUpStores: (ids, isDryRun) => removeFailedStores(pd, ids, { isDryRun }),
    retire: async (verdict) => {
      await patiently(PATIENCE_MS, () => askToLeave(pd, [], false, verdict));
      await retireHosts(pd, verdict.lostIds, PATIENCE_MS);
    },
    backupGeneration: async () => {
      const { generation } = Object(
        await patiently(PATIENCE_MS, () => unlessMissing(askPd(pd, "GET", "backup/ledger"))),
      );
      return typeof generation === "string" ? Number(JSON.parse(generation).number) : undefined;
    },
    note: (text) => context.note(text),
  };
  const { facts, text } = await recover(tools, isConfirmed);
  context.printOne(text, facts);
}
