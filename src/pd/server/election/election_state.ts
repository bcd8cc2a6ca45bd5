/** What a PD knows from etcd about all PDs of its cluster: who they are and who holds the lease. */
import { setMaxListeners } from "node:events";
import { type Clock, getU64Be, utf8, utf8Decode } from "../../../base/index.js";
import { type etcdserverpb, type mvccpb, toBigInt } from "../../../format/pb/index.js";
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
/** A watch counts as working while it reports renewals at least this often per lease. */
const REPORTS_PER_LEASE = 3;
/** The state is read this often even while the watch works, and a watch that is silent for so long is replaced. */
const RECHECK_MS = 5000;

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

function revisionOf(key: mvccpb.KeyValue | undefined): bigint {
  return toBigInt(key?.modRevision ?? 0);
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
  private watching: { readonly over: AbortController; heardMs: number } | undefined;
  /** When the watch has last reported a renewal. */
  private reportedMs = Number.NEGATIVE_INFINITY;
  /** How often the watch has reported anything else. */
  private changes = 0;
  /** When the last successful read began, and `changes` at that time. */
  private read = { ms: Number.NEGATIVE_INFINITY, changes: 0 };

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

  /**
   * Whether a read would show nothing new, because the watch reports one renewal after another and nothing else. If
   * the watch or the holder fails, this turns false long before the lease ends. So no takeover waits for the watch.
   */
  get isCurrent(): boolean {
    const { changes, read, record } = this;
    if (record?.state !== "held" || this.clusterId === 0n || changes !== read.changes) return false;
    const nowMs = this.clock.monotonicMs();
    const silentMs = Math.max(nowMs - this.reportedMs, this.unchangedMs);
    return silentMs < record.leaseMs / REPORTS_PER_LEASE && nowMs - read.ms < RECHECK_MS;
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
    const read = { ms: this.clock.monotonicMs(), changes: this.changes };
    const known = this.leaseKey;
    const { responses } = await link.txn({ success });
    const [leaseKeys, ids, awaited, members = []] = responses.map(({ responseRange }) => responseRange?.kvs);
    // An older record than one that the watch has reported meanwhile would begin the lease anew.
    if (this.leaseKey === known || revisionOf(leaseKeys?.[0]) >= revisionOf(this.leaseKey))
      this.seeLease(leaseKeys?.[0]);
    this.clusterId = idIn(idPath, ids?.[0]);
    this.awaitedId = idIn(AWAITED_PATH, awaited?.[0]);
    this.members = members.map((pair) => {
      const name = link.pathOf(pair).slice(MEMBER_FOLDER.length + 1);
      return memberOf(this.clusterId, name, utf8Decode(pair.value).split(","));
    });
    this.read = read;
  }

  /** Watches the lease and the members, unless a watch has been heard recently. `onChange`: a read is due. */
  watch(onChange: () => void): void {
    const nowMs = this.clock.monotonicMs();
    if (this.watching !== undefined && nowMs - this.watching.heardMs < RECHECK_MS) return;
    this.unwatch();
    const watching = { over: new AbortController(), heardMs: nowMs };
    this.watching = watching;
    setMaxListeners(0, watching.over.signal);
    const onResponse = ({ events }: etcdserverpb.WatchResponse): void => {
      watching.heardMs = this.clock.monotonicMs();
      // The response that begins a range has no events, and what came before it needs a read.
      if (events.length > 0 && events.every(({ kv }) => this.seeRenewal(kv))) this.reportedMs = watching.heardMs;
      else {
        this.changes++;
        onChange();
      }
    };
    this.link.watch(MEMBER_FOLDER, LEASE_PATH, onResponse, watching.over.signal);
  }

  unwatch(): void {
    this.watching?.over.abort();
    this.watching = undefined;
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
   * Returns whether a reported key is a record of the known holder. One that a read has overtaken is left out. A report
   * dates a record as a read does, because both come after the holder has sent it.
   */
  private seeRenewal(key: mvccpb.KeyValue | null): boolean {
    const { record } = this;
    if (key === null || record?.state !== "held" || this.link.pathOf(key) !== LEASE_PATH) return false;
    if (!utf8Decode(key.value).includes(record.id)) return false;
    if (revisionOf(key) > revisionOf(this.leaseKey)) this.seeLease(key);
    return true;
  }

  /**
   * The last renewal of a lost host may show only after etcd's election. It is dated by the one before it,
   * or the lease would begin anew then.
   */
  private seeLease(key: mvccpb.KeyValue | undefined): void {
    const nowMs = this.clock.monotonicMs();
    const record = key && decodeValue<LeaseRecord>(LEASE_PATH, key.value, (bytes) => JSON.parse(utf8Decode(bytes)));
    if (revisionOf(key) !== revisionOf(this.leaseKey)) {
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
