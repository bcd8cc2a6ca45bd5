/** What a PD knows from etcd about all PDs of its cluster: who they are and who holds the lease. */
import { type Clock, getU64Be, utf8, utf8Decode } from "../../../base/index.js";
import { type mvccpb, toBigInt } from "../../../format/pb/index.js";
import { CLUSTER_ID_PATH, decodeValue, keyPath } from "../../storage/index.js";
import { type Member, memberOf } from "../member.js";
import { DATA_FOLDER } from "./etcd_kv.js";
import type { EtcdLink } from "./etcd_link.js";
import { DRIFT, LEASE_PATH, type LeaseRecord } from "./leader_lease.js";

/** PERSISTED: the client URLs of each member under its name, joined by commas. */
const MEMBER_FOLDER = "/member";
/** PERSISTED: in an etcd that has lost its data, the id of the cluster that was there, as 8 bytes. */
const AWAITED_PATH = "/awaited";
/** While etcd elects, nobody can renew. Afterwards a holder that is alive gets this long to come first. */
const GRACE_MS = 200;
/** A shorter silence of the holder may be a pause or a slow link. */
const LATE_MIN_MS = 1500;

/** Returns whether a path says who runs or leads, which is worthless in another etcd. */
export function isElectionKey(path: string): boolean {
  return path === LEASE_PATH || path.startsWith(`${MEMBER_FOLDER}/`);
}

/** Returns how long after `before` its holder has sent `after` at most, on any PD's clock. */
function sentApartMs(before: LeaseRecord | undefined, after: LeaseRecord | undefined): number {
  const isRenewal = before?.state === "held" && after?.state === "held" && before.id === after.id;
  const apartMs = isRenewal ? Number(after.sent) - Number(before.sent) : 0;
  return apartMs > 0 ? apartMs / (1 - DRIFT) : Number.POSITIVE_INFINITY;
}

function idIn(path: string, pair: mvccpb.KeyValue | undefined): bigint {
  return pair === undefined ? 0n : decodeValue(path, pair.value, (bytes) => getU64Be(bytes, 0));
}

export class ElectionState {
  /** The cluster whose data etcd holds; 0n if there is none. */
  clusterId = 0n;
  /** The cluster that some PD has found missing; 0n if there is none. */
  awaitedId = 0n;
  members: readonly Member[] = [];
  /** The key of the lease as it was read last. */
  leaseKey: mvccpb.KeyValue | undefined;
  private record: LeaseRecord | undefined;
  /** When this PD first saw the lease as it is, monotonic ms. */
  private seenMs = 0;
  /** Invariant: its holder sent it no later than this. */
  private changedMs = 0;
  /** When etcd first showed it within GRACE_MS of its end. */
  private endingMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly link: EtcdLink,
    private readonly clock: Clock,
  ) {}

  /** The holder of the lease. One that is late is not named: clients would wait for it in vain. */
  get leader(): Member | undefined {
    const { record } = this;
    if (record?.state !== "held") return undefined;
    const leaseMs = this.stretched(record.leaseMs);
    const lateMs = Math.min(leaseMs, Math.max(LATE_MIN_MS, leaseMs / 2));
    if (this.unchangedMs > lateMs) return undefined;
    return this.members.find(({ name }) => name === record.name);
  }

  /** Whether the lease may change hands at any moment. */
  get isEnding(): boolean {
    const { record } = this;
    return record?.state !== "held" || this.unchangedMs >= record.leaseMs - 2 * GRACE_MS;
  }

  /** Whether member `name` may take the lease as it was read last. */
  isFreeFor(name: string): boolean {
    const { record, unchangedMs } = this;
    if (record === undefined) return true;
    if (record.state === "held") return unchangedMs >= this.stretched(record.leaseMs);
    const isWanted = record.next === undefined ? name !== record.name : name === record.next;
    return isWanted || unchangedMs >= this.stretched(this.link.options.leaseMs);
  }

  /** Whether a holder has had its chance to renew while etcd worked, and `extraMs` more. */
  hasHolderHadTime(extraMs: number): boolean {
    const waitedMs = this.clock.monotonicMs() - this.endingMs;
    return this.record?.state !== "held" || waitedMs >= GRACE_MS + extraMs;
  }

  async refresh(): Promise<void> {
    const { link } = this;
    const idPath = DATA_FOLDER + CLUSTER_ID_PATH;
    const single = [LEASE_PATH, idPath, AWAITED_PATH].map((path) => link.get(path));
    const success = [...single, link.list(MEMBER_FOLDER)];
    const { responses } = await link.txn({ success });
    const [leaseKeys, ids, awaited, members = []] = responses.map(({ responseRange }) => responseRange?.kvs);
    this.seeLease(leaseKeys?.[0]);
    this.clusterId = idIn(idPath, ids?.[0]);
    this.awaitedId = idIn(AWAITED_PATH, awaited?.[0]);
    this.members = members.map((pair) => {
      const name = link.pathOf(pair).slice(MEMBER_FOLDER.length + 1);
      return memberOf(this.clusterId, name, utf8Decode(pair.value).split(","));
    });
  }

  /** Asks etcd whether the cluster has its first Region. */
  async isBootstrapped(): Promise<boolean> {
    const { link } = this;
    const success = [link.get(DATA_FOLDER + keyPath.cluster(this.clusterId))];
    const { responses } = await link.txn({ success });
    return (responses[0]?.responseRange?.kvs.length ?? 0) > 0;
  }

  /** Lists a member, or without URLs forgets it. */
  async set(name: string, clientUrls: readonly string[] | undefined): Promise<void> {
    const { link } = this;
    const path = `${MEMBER_FOLDER}/${name}`;
    const { responses } = await link.txn({ success: [link.get(path)] });
    // If this does not hold, a copy came first, or a change that may as well have come afterwards.
    const compare = [link.isUnchanged(path, responses[0]?.responseRange?.kvs[0])];
    await link.txn({
      compare,
      success: [link.set(path, clientUrls && utf8(clientUrls.join(",")))],
    });
  }

  /** Tells the PDs that never saw this cluster not to bootstrap one in its place. */
  async setAwaited(clusterId: bigint): Promise<void> {
    const { link } = this;
    const value = Buffer.alloc(8);
    value.writeBigUInt64BE(clusterId);
    await link.txn({ success: [link.set(AWAITED_PATH, value)] });
  }

  /**
   * The last renewal of a lost host may show only after etcd's election. It is dated by the one before it,
   * or the lease would begin anew then.
   */
  private seeLease(key: mvccpb.KeyValue | undefined): void {
    const nowMs = this.clock.monotonicMs();
    const record = key && decodeValue<LeaseRecord>(LEASE_PATH, key.value, (bytes) => JSON.parse(utf8Decode(bytes)));
    if (toBigInt(key?.modRevision ?? 0) !== toBigInt(this.leaseKey?.modRevision ?? 0)) {
      this.changedMs = Math.min(nowMs, this.seenMs + sentApartMs(this.record, record));
      this.seenMs = nowMs;
      this.endingMs = Number.POSITIVE_INFINITY;
    }
    if (record?.state === "held" && nowMs - this.changedMs >= record.leaseMs - GRACE_MS)
      this.endingMs = Math.min(this.endingMs, nowMs);
    this.record = record;
    this.leaseKey = key;
  }

  /** Where this PD finds things slow, a holder may be slow too, and may not have been able to say so yet. */
  stretched(leaseMs: number): number {
    return Math.max(leaseMs, this.link.slowness.neededMs(this.clock.monotonicMs()));
  }

  private get unchangedMs(): number {
    return this.clock.monotonicMs() - this.changedMs;
  }
}
