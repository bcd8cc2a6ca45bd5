/** Moves the data of a PD from its directory into etcd. */
import { type Clock, EMPTY_BYTES, rethrowAssertion, TikvError, utf8, utf8Decode } from "../../../base/index.js";
import { sleep } from "../../../base/timers/index.js";
import { type Kv, type KvChange, loadClusterId, MOVED_PATH } from "../../storage/index.js";
import { ElectionState } from "./election_state.js";
import { EtcdKv } from "./etcd_kv.js";
import { EtcdLink, type EtcdOptions, placeOf } from "./etcd_link.js";
import { LeaderLease } from "./leader_lease.js";

/** PERSISTED: in the directory, once etcd has taken all of its data. */
const MOVE_DONE_PATH = "/rutile/move_done";
/** The name under which the lease is held meanwhile. */
const MOVER = `move ${process.pid}`;
const CONNECT_TIMEOUT_MS = 10_000;

function refusal(text: string): TikvError {
  return new TikvError("RUTILE:Pd:Move", text);
}

async function takeLease(link: EtcdLink, election: ElectionState, clock: Clock, place: string): Promise<LeaderLease> {
  // A move that was cut off still holds the lease.
  while (!election.isFreeFor(MOVER)) await sleep(link.options.leaseMs / 10);
  const lease = new LeaderLease(link, MOVER, clock);
  if (await lease.take(election.leaseKey)) return lease;
  throw refusal(`a PD runs on ${place}: stop it, or choose another etcd.prefix`);
}

/**
 * Copies all records at once, and returns their number. The directory is marked first, so that it never
 * hands out timestamps and ids beside its copy. A move that was cut off may be repeated.
 */
export async function moveToEtcd(source: Kv, etcd: EtcdOptions, clock: Clock): Promise<number> {
  const place = placeOf(etcd);
  const clusterId = loadClusterId(source);
  if (clusterId === undefined) throw refusal("the directory holds no data of a PD: check --data-dir");
  const mark = source.load(MOVED_PATH);
  if (mark !== undefined && utf8Decode(mark) !== place) {
    throw refusal(`the directory is outdated: its data has moved to etcd at ${utf8Decode(mark)}`);
  }
  const taken = (by: bigint): TikvError =>
    refusal(`${place} holds cluster ${by}: choose another etcd.prefix, and start the PDs with it`);
  const link = new EtcdLink(etcd);
  let lease: LeaderLease | undefined;
  try {
    // Later calls get less time, in which a busy machine may not connect. If etcd is out of
    // reach, the next call says so.
    await link.txn({}, CONNECT_TIMEOUT_MS).catch(rethrowAssertion);
    const election = new ElectionState(link, clock);
    await election.refresh();
    if (election.clusterId !== 0n && election.clusterId !== clusterId) throw taken(election.clusterId);
    lease = await takeLease(link, election, clock, place);
    const target = await EtcdKv.open(lease);
    const known = loadClusterId(target);
    const done = () => source.save([{ key: MOVE_DONE_PATH, value: EMPTY_BYTES }]);
    if (known === clusterId && mark !== undefined) return await done().then(() => 0);
    if (known !== undefined) throw taken(known);
    if (source.load(MOVE_DONE_PATH) !== undefined) {
      throw refusal(
        `the directory is outdated: its data has moved to ${place}, which has lost it since; ` +
          "rebuild it from the stores with `rutile ctl pd recover --data-dir DIR STORES`, and move that directory",
      );
    }
    const records: KvChange[] = [];
    source.loadPrefix("/", (key, value) => {
      if (key !== MOVED_PATH) records.push({ key, value });
    });
    await source.save([{ key: MOVED_PATH, value: utf8(place) }]);
    await target.save(records);
    await done();
    return records.length;
  } finally {
    await lease?.leave();
    link.close();
  }
}
