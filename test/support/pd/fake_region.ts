/**
 * A region of the fake cluster: peers, epoch and leader, and the conf-change rules that the fake
 * stores apply to PD's orders. Asserts what must never happen: a leader or the quorum voted out.
 */
import { assert, equalBytes } from "../../../src/base/index.js";
import {
  PEER_ROLE,
  type PeerChange,
  type PeerInfo,
  type PeerRole,
  type Region,
} from "../../../src/format/region/index.js";
import { inJointState, isLearner, isVoterOrIncoming } from "../../../src/pd/core/index.js";

export class FakeRegion {
  meta: Region;
  /** Store of the leader; undefined while there is none. */
  leader: number | undefined;
  term = 6n;
  sizeMiB: bigint;
  /** Keys per second that its leader serves. */
  load = { read: 0, write: 0 };
  /** From the first step of a merge to its end; meanwhile the region takes no other order. */
  isMerging = false;
  /** Virtual time at which a peer has its data, by peer id; absent: it has. */
  readonly caughtUpMs = new Map<number, number>();

  constructor(meta: Region, leader: number, sizeMiB: bigint) {
    this.meta = meta;
    this.leader = leader;
    this.sizeMiB = sizeMiB;
  }

  peerOn(storeId: number): PeerInfo | undefined {
    return this.meta.peers.find((peer) => peer.storeId === storeId);
  }

  isPending(peer: PeerInfo, nowMs: number): boolean {
    return (this.caughtUpMs.get(peer.id) ?? 0) > nowMs;
  }

  /** Returns whether a majority of each configuration that counts lives. */
  hasQuorum(isAlive: (storeId: number) => boolean): boolean {
    const old = this.meta.peers.filter(({ role }) => role === PEER_ROLE.voter || role === PEER_ROLE.demotingVoter);
    const next = this.meta.peers.filter(isVoterOrIncoming);
    const isMajority = (peers: readonly PeerInfo[]): boolean =>
      peers.filter(({ storeId }) => isAlive(storeId)).length * 2 > peers.length;
    return isMajority(old) && isMajority(next);
  }

  /** Returns whether a lone voter would give votes only to learners that lag, which a leader refuses. */
  promotesLagging(changes: readonly PeerChange[], nowMs: number): boolean {
    const promoted = changes.filter(({ peer, type }) => type === 0 && this.peerOn(peer.storeId) !== undefined);
    const isLone = this.meta.peers.filter((peer) => !isLearner(peer)).length === 1;
    return isLone && promoted.length > 0 && promoted.every(({ peer }) => this.isPending(peer, nowMs));
  }

  /** Applies the changes of one order; false if the leader would refuse to propose them. */
  change(changes: readonly PeerChange[], isAlive: (storeId: number) => boolean): boolean {
    const joint = inJointState(this.meta.peers);
    if (joint !== (changes.length === 0)) return false;
    const peers = joint ? this.leave() : this.applied(changes);
    if (peers === undefined) return false;
    const had = this.hasQuorum(isAlive);
    const changed = joint
      ? this.meta.peers.filter(({ role }) => role >= PEER_ROLE.incomingVoter).length
      : changes.length;
    this.meta = { ...this.meta, peers, confVer: this.meta.confVer + changed };
    assert(
      peers.some((peer) => isVoterOrIncoming(peer)),
      "a region has a voter",
    );
    assert(!had || this.hasQuorum(isAlive), "a change does not cost the quorum");
    return true;
  }

  /** Begins to merge into `target`, whose replicas must be beside its own. */
  prepareMerge(target: FakeRegion): void {
    const places = ({ meta }: FakeRegion): string =>
      meta.peers
        .map(({ role, storeId }) => `${storeId}:${role}`)
        .sort()
        .join();
    assert(places(this) === places(target), "replicas that merge are on the same stores");
    this.isMerging = true;
    const { confVer, version } = this.meta;
    this.meta = { ...this.meta, confVer: confVer + 1, version: version + 1 };
  }

  rollBackMerge(): void {
    this.isMerging = false;
    this.meta = { ...this.meta, version: this.meta.version + 1 };
  }

  /** Takes the range and the data of a region over that has prepared its merge. */
  takeOver(source: FakeRegion): void {
    const isAfter = source.meta.startKey.length > 0 && equalBytes(this.meta.endKey, source.meta.startKey);
    assert(isAfter || equalBytes(source.meta.endKey, this.meta.startKey), "neighbours merge");
    const [left, right] = isAfter ? [this, source] : [source, this];
    const version = Math.max(this.meta.version, source.meta.version) + 1;
    const { startKey } = left.meta;
    this.meta = { ...this.meta, startKey, endKey: right.meta.endKey, version };
    this.sizeMiB += source.sizeMiB;
  }

  private leave(): PeerInfo[] | undefined {
    const { demotingVoter, incomingVoter, learner, voter } = PEER_ROLE;
    if (this.peerOn(this.leader as number)?.role === demotingVoter) return undefined;
    const next: Partial<Record<PeerRole, PeerRole>> = {
      [incomingVoter]: voter,
      [demotingVoter]: learner,
    };
    return this.meta.peers.map((peer) => ({ ...peer, role: next[peer.role] ?? peer.role }));
  }

  private applied(changes: readonly PeerChange[]): PeerInfo[] | undefined {
    const isJoint = changes.length > 1;
    let peers = [...this.meta.peers];
    for (const { type, peer } of changes) {
      const known = peers.find(({ storeId }) => storeId === peer.storeId);
      if (known !== undefined && known.id !== peer.id) return undefined;
      const leads = known !== undefined && known.storeId === this.leader;
      if (type === 1) {
        assert(!isJoint || (known !== undefined && isLearner(known)), "voters are demoted first");
        assert(!leads, "the leader is not removed");
        peers = peers.filter(({ id }) => id !== peer.id);
        continue;
      }
      const role = roleAfter(type, known, isJoint);
      if (role === undefined) return undefined;
      assert(isJoint || type === 0 || !leads, "a simple change does not demote the leader");
      if (known === undefined) peers.push({ ...peer, role });
      else peers = peers.map((member) => (member.id === peer.id ? { ...member, role } : member));
    }
    return peers;
  }
}

function roleAfter(type: 0 | 2, known: PeerInfo | undefined, isJoint: boolean): PeerRole | undefined {
  if (type === 0) {
    if (known !== undefined && !isLearner(known)) return undefined;
    return isJoint ? PEER_ROLE.incomingVoter : PEER_ROLE.voter;
  }
  if (known === undefined) return PEER_ROLE.learner;
  if (isLearner(known)) return undefined;
  return isJoint ? PEER_ROLE.demotingVoter : PEER_ROLE.learner;
}
