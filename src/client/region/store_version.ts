/**
 * Detects the API version of the stores: V1, V1TTL or V2. A store checks the API version of a raw request before
 * anything else, and names its own version in the refusal. TiKV does the same.
 */
import { rethrowAssertion, utf8 } from "../../base/index.js";
import { firstFulfilled } from "../../base/timers/index.js";
import { API_VERSION, keyspacePrefix } from "../../format/codec/index.js";
import { fromBigInt, type kvrpcpb } from "../../format/pb/index.js";
import type { PdClient, StoreRecord } from "../../pd_client/index.js";
import { isNotAdmitted, PORT_FULL_TEXT } from "../../rpc/tls/index.js";
import type { ApiVersionName } from "../options/client.js";
import type { StoreRpc } from "../ports.js";
import type { Backoffer } from "./backoff.js";
import { onPdFailure } from "./locator.js";

/** How many stores are asked concurrently. The first response counts. */
const ASKED_MAX = 3;
const RESPONSE_TIMEOUT_MS = 1000;

const NAMES: Readonly<Record<string, ApiVersionName>> = { v1: "V1", v1ttl: "V1TTL", v2: "V2" };

/** Returns the store's API version, as named in the text of a refusal. */
export function storeVersionIn(refusal: string): ApiVersionName | undefined {
  return NAMES[/storage: (\w+)/.exec(refusal)?.[1]?.toLowerCase() ?? ""];
}

/** Asks stores until one says which API version they use. Throws Refused, StoreUnavailable, TooManyConnections. */
export async function findApiVersion(
  pd: Pick<PdClient, "getAllStores">,
  rpc: StoreRpc,
  clusterId: bigint,
  op: Backoffer,
): Promise<ApiVersionName> {
  const context = { clusterId: fromBigInt(clusterId), apiVersion: API_VERSION.V2, keyspaceId: 0 };
  const key = Buffer.concat([keyspacePrefix("raw", 0), utf8("version?")]);
  const ask = async ({ address, id }: StoreRecord): Promise<ApiVersionName> => {
    const timeoutMs = Math.min(RESPONSE_TIMEOUT_MS, Math.max(1, op.leftMs()));
    const reply = await rpc.send(address, "RawGet", { context, key }, timeoutMs, op.signal);
    if (!reply.ok) throw new Error(`store ${id} at ${address}: ${reply.error.message}`);
    const { error, regionError } = reply.value as kvrpcpb.RawGetResponse;
    const found = storeVersionIn(error);
    if (found !== undefined) return found;
    // A busy store may not have looked at the request yet.
    if (regionError?.serverIsBusy) throw new Error(`store ${id} at ${address} is busy`);
    return "V2";
  };
  for (;;) {
    const stores = await pd.getAllStores();
    op.check();
    if (!stores.ok) {
      await onPdFailure(op, stores.error);
      continue;
    }
    const asked = latest(stores.value).map(ask);
    try {
      return await firstFulfilled(asked);
    } catch (error) {
      rethrowAssertion(error);
      const reasons = (error as AggregateError).errors.map(({ message }: Error) => message);
      if (reasons.length > 0 && reasons.every((reason) => reason.includes(PORT_FULL_TEXT)))
        throw op.error("RUTILE:Client:TooManyConnections", reasons.join("; "));
      if (reasons.length > 0 && reasons.every(isNotAdmitted))
        throw op.error("RUTILE:Client:Refused", reasons.join("; "));
      await op.wait("tikvRpc", reasons.join("; ") || "PD has no stores yet");
    }
  }
}

/** Returns the stores with the most recent heartbeats. */
function latest(stores: readonly StoreRecord[]): readonly StoreRecord[] {
  return stores
    .filter(({ address, removed }) => !removed && address !== "")
    .sort((a, b) => Number(b.lastHeartbeat - a.lastHeartbeat))
    .slice(0, ASKED_MAX);
}
