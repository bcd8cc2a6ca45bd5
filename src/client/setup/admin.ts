/** Connects a client for the administration of transactions. */
import { sharedOf } from "../client.js";
import type { Linked } from "../connect.js";
import { closedError } from "../errors.js";
import type { ClientConfig } from "../options/connect.js";
import { adminOf, type TxnAdmin } from "../txn/admin.js";
import { connectClient } from "./open.js";

/** Connects to a cluster. Throws when PD does not respond, or `signal` ends the attempt. */
export async function connectTxnAdmin({ link, ...config }: ClientConfig & Linked): Promise<TxnAdmin> {
  // The kind "txn" would refuse stores in the mode --ttl, on which `ctl usage` works too.
  const client = await connectClient({ ...config, internalKeys: true }, { kind: "raw", link, waitsForPd: true });
  const { transactions } = sharedOf(client);
  const close = (): void => {
    transactions.abort(closedError());
    void client.close();
  };
  return { ...adminOf(transactions), close };
}
