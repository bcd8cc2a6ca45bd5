/** Counts the changes of leaders in a cluster. Its members must not restart, which resets their counters. */
import type { Host } from "../../../test/support/procedures/host.js";
import type { Cluster } from "./cluster.js";

/** The term of the first leader of a Region that a split has made. */
const FIRST_TERM = 6;
const TRANSFERS = 'tikv_raftstore_raft_sent_message_total{type="timeout_now"}';

export type Counts = Readonly<Record<string, number>>;

/** Returns Raft's term, which each election and transfer raises; 0 if the store has no such peer. */
export async function termAt(status: string, regionId: number): Promise<number> {
  const answer = await fetch(`http://${status}/region/${regionId}`);
  if (answer.status === 404) return 0;
  const region = (await answer.json()) as { raft_status: { hard_state: { term: number } } };
  return region.raft_status.hard_state.term;
}

async function raftTerms(cluster: Cluster): Promise<number> {
  let sum = 0;
  for (const { id } of await cluster.regions()) {
    const terms = await Promise.all(cluster.stores.map(({ status }) => termAt(status, id)));
    sum += Math.max(FIRST_TERM, ...terms) - FIRST_TERM;
  }
  return sum;
}

function pdTerms({ log }: Host): number {
  return log.match(/"pd leads"/g)?.length ?? 0;
}

/** Returns the changes since the cluster began. */
export async function leaderChanges(cluster: Cluster): Promise<Counts> {
  const transfers = await cluster.metric(TRANSFERS);
  const terms = await raftTerms(cluster);
  // A transfer between the readings would pass for an election.
  if (transfers !== (await cluster.metric(TRANSFERS))) return leaderChanges(cluster);
  const seen = cluster.etcds.map((it) => it.metric("etcd_server_leader_changes_seen_total"));
  return {
    "Raft elections": terms - transfers,
    "Raft transfers": transfers,
    "PD terms": cluster.pds.reduce((sum, pd) => sum + pdTerms(pd), 0),
    "etcd leaders": Math.max(...(await Promise.all(seen))),
  };
}
