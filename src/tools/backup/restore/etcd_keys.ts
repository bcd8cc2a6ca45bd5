/** A cluster that is empty for a restore may still have keys in PD's etcd API. */
import type { PdClient } from "../../../pd_client/index.js";
import { isPdsOwn, openEtcd } from "../snapshot/etcd.js";

/** Returns whether a client has put one there. */
export async function holdsEtcdKeys(pd: PdClient): Promise<boolean> {
  const etcd = await openEtcd(pd);
  try {
    for await (const pairs of etcd.read({})) if (!pairs.every(isPdsOwn)) return true;
    return false;
  } finally {
    etcd.close();
  }
}
