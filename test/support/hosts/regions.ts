/** The Regions of a cluster without a secret, as a host's PD lists them. */
import type { Machine } from "./machines.js";

export interface ListedRegion {
  readonly id: number;
  readonly leader: number | undefined;
  readonly sizeMiB: number;
  /** Replicas that have their data. */
  readonly copies: number;
}

interface RegionJson {
  readonly id: number;
  readonly leader?: { readonly store_id?: number };
  readonly approximate_size: number;
  readonly peers: readonly unknown[];
  readonly pending_peers?: readonly unknown[];
}

export async function regionsAt({ address }: Machine): Promise<ListedRegion[]> {
  const answer = await fetch(`http://${address}:2379/pd/api/v1/regions`);
  const { regions } = (await answer.json()) as { regions: readonly RegionJson[] };
  return regions.map(({ approximate_size: sizeMiB, id, leader, peers, pending_peers: pending = [] }) => {
    return { id, leader: leader?.store_id, sizeMiB, copies: peers.length - pending.length };
  });
}
