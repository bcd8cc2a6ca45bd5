/** Production's scheduler on fake stores. The hosts' own model has one Region, which cannot show a balance. */
import { PdFakeCluster } from "../../support/pd/fake_cluster.js";

const REGIONS = 8;
const REGION_MIB = 90n;
const BALANCE_MS = 30_000;

/**
 * Replicates Regions over the first `oldCount` stores, adds the others, and lets PD balance. Returns a host that
 * has then had two voters of a Region whose replicas were not on their way.
 */
export async function hostWithMajority(
  stores: readonly { readonly host: string; readonly address: string }[],
  oldCount: number,
  seed: bigint,
): Promise<string | undefined> {
  const hostById = new Map<number, string>();
  const cluster = new PdFakeCluster({
    seed,
    addressOf: (id) => {
      const { address, host } = stores[hostById.size] as (typeof stores)[number];
      hostById.set(id, host);
      return address;
    },
  });
  await cluster.bootstrap();
  await cluster.splitInto(REGIONS, REGION_MIB);
  while (hostById.size < oldCount) await cluster.join();
  await cluster.until(20 * BALANCE_MS, "three replicas", () => cluster.isReplicated(3));
  let found: string | undefined;
  cluster.onChange = ({ meta: { peers } }) => {
    const hosts = peers.length === 3 ? peers.map(({ storeId }) => hostById.get(storeId)) : [];
    found ??= hosts.find((host, at) => hosts.indexOf(host) !== at);
  };
  while (hostById.size < stores.length) await cluster.join();
  await cluster.run(BALANCE_MS);
  return found;
}
