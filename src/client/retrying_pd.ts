/** PD for the application, as `client.pd`: its calls are repeated like those of the client itself. */

import { setMaxListeners } from "node:events";
import { err } from "../base/index.js";
import type { PdReply } from "../format/region/index.js";
import type { CallOptions, PdClient } from "../pd_client/index.js";
import { newBackoffer } from "./connect.js";
import { ClientError } from "./errors.js";
import type { ClientOptions } from "./options/client.js";
import { REAL_TIME } from "./real_time.js";

type Ask = (...args: unknown[]) => Promise<PdReply<unknown>>;
type CallName = {
  [N in keyof PdClient]: PdClient[N] extends (...args: never[]) => Promise<unknown> ? N : never;
}[keyof PdClient];

/**
 * The calls that may run twice, each with the position of its CallOptions if it takes some. Missing
 * are bootstrap, whose second run would fail because of the first, and what only stores send.
 */
const REPEATED = {
  clusterId: undefined,
  getMembers: undefined,
  allocId: undefined,
  isBootstrapped: undefined,
  getClusterConfig: undefined,
  getStore: 1,
  getAllStores: 1,
  getStoreAddress: undefined,
  getRegion: 1,
  getPrevRegion: 1,
  getRegionById: undefined,
  locateRegionById: 1,
  scanRegions: 3,
  askBatchSplit: undefined,
  loadKeyspace: undefined,
  getTimestamps: undefined,
  getBackupStatus: undefined,
  getGcSafePoint: undefined,
  getGcState: undefined,
  getHistory: undefined,
  setGcBarrier: undefined,
  deleteGcBarrier: undefined,
  updateServiceGcSafePoint: undefined,
  advanceTxnSafePoint: undefined,
  advanceGcSafePoint: undefined,
} satisfies Partial<Record<CallName, number | undefined>>;

/** Returns `pd` with calls that wait for a PD that is unavailable, within the client's limits. */
export function retryingPd(pd: PdClient, limits: Pick<ClientOptions, "timeoutMs" | "retryBudgetMs">): PdClient {
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  const repeat = async (ask: Ask, args: unknown[], at: number | undefined): ReturnType<Ask> => {
    const options = (at === undefined ? undefined : (args[at] as CallOptions | undefined)) ?? {};
    const op = newBackoffer(limits, REAL_TIME, options, closing.signal);
    for (;;) {
      if (at !== undefined && options.timeoutMs !== undefined) {
        args[at] = { ...options, timeoutMs: op.leftMs() };
      }
      const reply = await ask.apply(pd, args);
      if (reply.ok || reply.error.kind !== "unavailable") return reply;
      try {
        await op.wait("pdRpc", reply.error.message);
      } catch (error) {
        if (error instanceof ClientError) return err(reply.error);
        throw error;
      }
    }
  };
  const calls = Object.entries(REPEATED).map(([name, at]) => {
    const ask = pd[name as CallName] as Ask;
    return [name, (...args: unknown[]) => repeat(ask, args, at)];
  });
  const close = (): void => {
    closing.abort();
    pd.close();
  };
  return Object.assign(Object.create(pd) as PdClient, Object.fromEntries(calls), { close });
}
