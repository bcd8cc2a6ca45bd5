/** The production client on ports that a test or the simulator supplies. */
import type { Client } from "../../../src/client/client.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import type { ConnectOptions } from "../../../src/client/options/connect.js";
import { buildClient, completeOptions } from "../../../src/client/setup/build.js";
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
