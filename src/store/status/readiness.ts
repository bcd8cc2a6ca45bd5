/** Whether a store should be given work, and if not, why. PURE. Source: tikv ServerReadiness. */

export interface Readiness {
  /** Whether the store has joined its cluster and its gRPC port serves. */
  readonly isStarted: boolean;
  /** Whether PD has taken a heartbeat of this process. It stays true when PD goes away. */
  readonly isConnectedToPd: boolean;
  /** Whether the replicas have applied their logs once since the start. */
  readonly arePeersCaughtUp: boolean;
  /** Whether the loss of another store would be survived without a long pause. */
  readonly canPeersVote: boolean;
  readonly isDiskStalled: boolean;
  readonly isStopping: boolean;
  /** Why another store that this process runs is not ready. */
  readonly otherObstacle?: string | undefined;
}

export const NOT_STARTED = "the store has not started yet";

/** Returns why the store is not ready; undefined if it is. */
export function obstacleOf(readiness: Readiness): string | undefined {
  if (readiness.isStopping) return "the store is stopping";
  if (!readiness.isStarted) return `${NOT_STARTED}: it waits for PD, or loads its Regions`;
  if (readiness.isDiskStalled) return "the disk of the store is stalled: a synced write hangs";
  if (!readiness.isConnectedToPd) return "PD has not taken a heartbeat of the store yet";
  if (!readiness.arePeersCaughtUp) return "the replicas of the store still apply their logs";
  if (!readiness.canPeersVote) return "the replicas of the store cannot vote yet";
  return readiness.otherObstacle;
}

/** Returns the JSON of GET /ready?verbose: TiKV's fields, and the reason if there is one. */
export function readinessJson(readiness: Readiness): object {
  return {
    connected_to_pd: readiness.isConnectedToPd,
    raft_peers_caught_up: readiness.arePeersCaughtUp,
    reason: obstacleOf(readiness),
  };
}
