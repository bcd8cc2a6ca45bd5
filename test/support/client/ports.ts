/** The production client on ports that a test or the simulator supplies. */
import type { Client } from "../../../src/client/client.js";
import { assembleParts, type ClientPorts, type Linked, openConnection } from "../../../src/client/connect.js";
import { keyModeOf } from "../../../src/client/key_mode.js";
import type { ClientOptions } from "../../../src/client/options/client.js";
import type { ConnectOptions } from "../../../src/client/options/connect.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "../../../src/client/options/txn.js";
import { buildClient, completeOptions } from "../../../src/client/setup/build.js";
import { adminOf } from "../../../src/client/txn/admin.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { API_VERSION } from "../../../src/format/codec/index.js";
import type { PdClient } from "../../../src/pd_client/index.js";

/** Returns the client of connect(), or with the kind "txn" that of open(). Its close() closes the ports. */
export function clientOver(ports: ClientPorts, config: ConnectOptions = {}, kind: "raw" | "txn" = "raw"): Client {
  const { apiVersion, keyspaceId } = ports.mode;
  const connection = {
    ...ports,
    // Only `client.pd` and unref() need more of PD than the port has.
    pd: ports.pd as PdClient,
    apiVersion: apiVersion === API_VERSION.V2 ? "V2" : "V1",
    keyspaceId,
    spans: undefined,
  } as const;
  return buildClient(connection, completeOptions({ ...config, pdEndpoints: [] }), { kind });
}

export function txnAdminOver(ports: ClientPorts, config: Partial<TxnClientOptions> = {}) {
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: [], ...config };
  return adminOf(new Transactions(assembleParts(ports, options), options));
}

/** Returns the real ports for one kind of keys, which a test may then replace, and the parts on them. */
export async function connectParts(options: ClientOptions & Linked, kind: "raw" | "txn") {
  const { apiVersion, keyspaceId, pd, spans, ...ports } = await openConnection(options, options);
  const mode = keyModeOf(apiVersion, kind, keyspaceId);
  return { ...assembleParts({ ...ports, pd, mode }, options, spans), pd };
}
