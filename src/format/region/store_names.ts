/** The names that `rutile up` gives its stores, so that the dashboard calls them as the terminal does. */
import { utf8 } from "../../base/index.js";

/**
 * Returns the key of PD's etcd API whose value is the name of a store. It lies below the id of the
 * cluster, so a backup does not carry it into another one.
 */
export function storeNameKey(clusterId: bigint, storeId: number): Uint8Array {
  return utf8(`/pd/${clusterId}/store_name/${storeId}`);
}
