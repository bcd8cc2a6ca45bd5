/** The requests of raw clients and their answers. Values are texts; keys are "k00", "k01", … */
import type { Region, RegionError } from "../../../src/format/region/index.js";
import type { Operation, Outcome } from "../history.js";

/** The target of a request. */
export interface Route {
  readonly region: Region;
  readonly peerId: number;
  readonly storeId: number;
  /** Whether a follower may answer; for gets only. */
  readonly isReplicaRead: boolean;
}

export interface KvRequest {
  readonly route: Route;
  readonly key: string;
  readonly operation: Operation;
}

/** "refused": a region error. Unless it is "undetermined", the operation was not executed. */
export type KvReply =
  { readonly kind: "done"; readonly outcome: Outcome } | { readonly kind: "refused"; readonly error: RegionError };

/** The clients' access to the cluster; cluster/cluster.ts implements it. */
export interface KvAccess {
  /** Sends a request to a store; undefined: no answer in time. */
  request(client: number, request: KvRequest, done: (reply: KvReply | undefined) => void): void;
  /** Asks PD for the region of a key and its leader; undefined: no answer, or no leader. */
  locate(client: number, key: string, done: (route: Route | undefined) => void): void;
}

/** Returns the key with number `index`. */
export function keyAt(index: number): string {
  return `k${index.toString().padStart(2, "0")}`;
}
