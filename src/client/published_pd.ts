/** `client.pd`: the calls that read from PD, retried like the client's own operations. */
import { err, invalidValueText } from "../base/index.js";
import type { PdReply } from "../format/region/index.js";
import type { CallOptions, PdClient } from "../pd_client/index.js";
import { newBackoffer } from "./connect.js";
import { ClientError } from "./errors.js";
import type { ClientOptions } from "./options/client.js";
import { REAL_TIME } from "./real_time.js";

/** The calls that read the state of a cluster from PD. They return `{ ok, value }` or `{ ok, error }`. */
export interface PdQueries
  extends Pick<
    PdClient,
    | "clusterId"
    | "getMembers"
    | "getClusterConfig"
    | "getStore"
    | "getAllStores"
    | "getRegion"
    | "getPrevRegion"
    | "getRegionById"
    | "scanRegions"
    | "loadKeyspace"
    | "getTimestamps"
    | "getBackupStatus"
    | "getGcSafePoint"
    | "getGcState"
  > {}

/** Returns the queries of `pd`. While PD is unavailable, each is retried within `limits`, or until `closing` fires. */
export function publishedPd(
  pd: PdQueries,
  limits: Pick<ClientOptions, "timeoutMs" | "retryBudgetMs">,
  closing: AbortSignal,
): PdQueries {
  const retry = async <T>(ask: (options: CallOptions) => Promise<PdReply<T>>, options?: CallOptions) => {
    const given = options ?? {};
    const op = newBackoffer(limits, REAL_TIME, given, closing);
    for (;;) {
      // The caller's time limit covers all attempts.
      const reply = await ask(given.timeoutMs === undefined ? given : { ...given, timeoutMs: op.leftMs() });
      if (reply.ok || reply.error.kind !== "unavailable") return reply;
      try {
        await op.wait("pdRpc", reply.error.message);
      } catch (error) {
        if (error instanceof ClientError) return err(reply.error);
        throw error;
      }
    }
  };
  // An id of another type would be reported as an id that PD does not know.
  const byId = async <T>(id: number, ask: () => Promise<PdReply<T>>): Promise<PdReply<T>> =>
    typeof id === "number" ? ask() : err({ kind: "refused", message: invalidValueText("the id", id, "a number") });
  return {
    clusterId: () => retry(() => pd.clusterId()),
    getMembers: () => retry(() => pd.getMembers()),
    getClusterConfig: () => retry(() => pd.getClusterConfig()),
    getStore: (id, options) => byId(id, () => retry((attempt) => pd.getStore(id, attempt), options)),
    getAllStores: (withTombstones, options) => retry((attempt) => pd.getAllStores(withTombstones, attempt), options),
    getRegion: (key, options) => retry((attempt) => pd.getRegion(key, attempt), options),
    getPrevRegion: (key, options) => retry((attempt) => pd.getPrevRegion(key, attempt), options),
    getRegionById: (id) => byId(id, () => retry(() => pd.getRegionById(id))),
    scanRegions: (start, end, limit, options) =>
      retry((attempt) => pd.scanRegions(start, end, limit, attempt), options),
    loadKeyspace: (name) => retry(() => pd.loadKeyspace(name)),
    getTimestamps: (count) => retry(() => pd.getTimestamps(count)),
    getBackupStatus: () => retry(() => pd.getBackupStatus()),
    getGcSafePoint: () => retry(() => pd.getGcSafePoint()),
    getGcState: () => retry(() => pd.getGcState()),
  };
}
