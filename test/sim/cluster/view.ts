/**
 * The view of a cluster that checkers get. cluster.ts implements it with production objects; the
 * unit tests of checkers write views by hand. Keys are lower-case hex, so that strings sort like
 * the bytes.
 */

export type PeerRole = "voter" | "learner" | "incomingVoter" | "demotingVoter";

export interface MemberView {
  readonly peerId: number;
  readonly storeId: number;
  readonly role: PeerRole;
}

/** A region as a peer or PD knows it: `[start, end)`, an empty end = +inf. */
export interface RegionView {
  readonly regionId: number;
  readonly start: string;
  readonly end: string;
  readonly version: number;
  readonly confVer: number;
  readonly members: readonly MemberView[];
}

/** The current state of a peer. */
export interface PeerView {
  readonly regionId: number;
  readonly peerId: number;
  readonly storeId: number;
  readonly term: number;
  readonly isLeader: boolean;
  /** Whether the peer would serve a local read under its lease now. */
  readonly holdsLease: boolean;
  readonly isHibernating: boolean;
  /** Whether an entry of the peer's current term is committed. */
  readonly committedInTerm: boolean;
  readonly committed: number;
  readonly applied: number;
  /** Index of the first entry that is not compacted. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Undefined before the first snapshot. */
  readonly region: RegionView | undefined;
  /** Returns the term of an entry; undefined if it is compacted or missing. */
  termAt(index: number): number | undefined;
  /** Returns a digest of an entry's kind, term and payload; undefined as for termAt. */
  digestAt(index: number): number | undefined;
}

/** A region's state machine in the engine. */
export interface AppliedState {
  readonly applied: number;
  readonly region: RegionView;
  /** Digest of all data in the region's range. */
  readonly digest: string;
}

export interface StoreView {
  readonly storeId: number;
  /** Increases with each start; unsynced state of earlier incarnations may be lost. */
  readonly incarnation: number;
  readonly isUp: boolean;
  /** The store's peers; none while it is down. */
  readonly peers: readonly PeerView[];
  /** Returns a region's state in the engine; undefined while its data is being replaced. */
  appliedState(regionId: number): AppliedState | undefined;
}

export interface ClusterView {
  readonly nowUs: number;
  readonly stores: readonly StoreView[];
  /** The regions that PD knows. */
  readonly pdRegions: readonly RegionView[];
  /** Differs after PD has loaded its data anew, which may lack what it knew before. */
  readonly pdTerm?: object | undefined;
}

/** Returns whether two views of a store's peers agree in all that `afterEvent` looks at. */
export function isSameState(a: readonly PeerView[], b: readonly PeerView[]): boolean {
  const isSame = (peer: PeerView, other: PeerView | undefined): boolean =>
    peer.peerId === other?.peerId &&
    peer.term === other.term &&
    peer.isLeader === other.isLeader &&
    peer.committed === other.committed &&
    peer.region === other.region;
  return a.length === b.length && a.every((peer, i) => isSame(peer, b[i]));
}

/** Checks a property that must hold. Every method throws CheckFailed if it does not. */
export interface Checker {
  readonly name: string;
  /** Called after each event that has changed the role, term, commit index or region of a store's peer. */
  afterEvent?(store: StoreView): void;
  /** Called often, for quick checks of the whole cluster. */
  glance?(view: ClusterView): void;
  /** Called less often, for thorough checks of the whole cluster. */
  sweep?(view: ClusterView): void;
  /** Called after the cluster was healed and has come to rest. */
  atRest?(view: ClusterView): void;
}

/** A property does not hold. */
export class CheckFailed extends Error {
  override readonly name = "CheckFailed";
  readonly checker: string;

  constructor(checker: string, message: string) {
    super(`${checker}: ${message}`);
    this.checker = checker;
  }
}

/** Returns the peers of all running stores. */
export function allPeers(view: ClusterView): PeerView[] {
  return view.stores.filter((store) => store.isUp).flatMap((store) => store.peers);
}

/** Returns a region as text, for messages. */
export function describeRegion(region: RegionView): string {
  const { regionId, start, end, version, confVer, members } = region;
  const peers = members.map(
    ({ peerId, storeId, role }) => `${peerId}@${storeId}${role === "voter" ? "" : `(${role})`}`,
  );
  return `region ${regionId} [${start}, ${end}) epoch ${version}/${confVer} peers ${peers.join(" ")}`;
}
