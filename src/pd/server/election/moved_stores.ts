/** Edits a copy of PD's data that continues in a new etcd. */
import { metapb } from "../../../format/pb/index.js";
import { keyPath } from "../../storage/index.js";
import { DATA_FOLDER } from "./etcd_kv.js";

/**
 * Returns the value of `path`, without its addresses if it is the record of a store that `hasMoved`. The store
 * registers its new ones when it starts. Until then the other stores must not send it Raft messages at the old
 * address: if the hosts are clones, the original runs there under the same ids, and would take their entries.
 */
export function withoutOldAddress(
  path: string,
  value: Uint8Array,
  clusterId: bigint,
  hasMoved: (address: string) => boolean,
): Uint8Array {
  if (!path.startsWith(DATA_FOLDER + keyPath.storePrefix(clusterId))) return value;
  const store = metapb.Store.decode(value);
  if (!hasMoved(store.address)) return value;
  return metapb.Store.encode({
    ...store,
    address: "",
    peerAddress: "",
    statusAddress: "",
  }).finish();
}
