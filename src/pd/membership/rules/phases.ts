/** The states and inputs of a host's state machine (machine.ts). Pure. */
import type { Roster } from "./roster.js";

/** What stays the same while the process runs. */
export interface HostSetup {
  readonly id: string;
  readonly name: string;
  readonly hasStore: boolean;
  /** Whether its directory holds the data of a PD that is the only one. */
  readonly hasOwnCluster: boolean;
  readonly isInMemory: boolean;
  /** host:port of the PDs that it joins. */
  readonly join: readonly string[];
  /** The peer addresses of the initial members, by name, if there are several. */
  readonly initialMembers: ReadonlyMap<string, string>;
  /** Whether hosts elsewhere may know its address from an earlier directory. */
  readonly mayBeKnown: boolean;
  /** `peerPort` counts if the configuration leaves the port open. */
  peerAddress(peerPort: number): string;
  /** Returns why its store cannot have this key mode; undefined if it can. */
  whyNotKeyMode(mode: string): string | undefined;
}

/** What a host needs to run an etcd member. */
export interface EtcdConfig {
  readonly peerPort: number;
  readonly etcdMinor: number;
}

/** The last polled status of a host's etcd member. */
export interface MemberView {
  readonly isLeader: boolean;
  readonly revision?: number | undefined;
  readonly isMisplaced?: boolean | undefined;
}

/** The time, and the state of the host's roles. */
export interface Inputs {
  readonly monotonicMs: number;
  readonly wallMs: number;
  /** Of its PD; empty until the port is open. */
  readonly address: string;
  /** Both are empty until its store runs. */
  readonly storeAddress: string;
  readonly keyMode: string;
  readonly etcdMinor: number | undefined;
  /** Set while the sole PD serves. */
  readonly soleClusterId: string | undefined;
  readonly soleLineage?: readonly bigint[] | undefined;
  /** Set while its PD can lead: the address of the leader, or empty. */
  readonly votersLeader: string | undefined;
  /** The lease that its PD needs while the cluster is slow. */
  readonly stretchedMs: number | undefined;
  /** Set while its PD leads. */
  readonly keptRoster: Roster | undefined;
  readonly hasMember: boolean;
  readonly member: MemberView;
}

export interface Ending {
  /**
   * `removed`: as an operator has asked. `refused`: it cannot join as it was started, and its directory is as it
   * was. `conflict`: its data contradicts the cluster's,
   * so it starts again only after an operator has resolved that.
   */
  readonly kind: "removed" | "refused" | "conflict";
  readonly text: string;
}

export type Phase =
  /** Empty and without --join: it bootstraps a cluster unless a host of one calls soon. */
  | { readonly kind: "listening"; readonly etcdConfig?: EtcdConfig }
  /** It is a single host with data, and serves only after checking that no other host of --join does. */
  | { readonly kind: "checking" }
  /** The only PD, with its data in the directory. `failure` is why the last move could not begin. */
  | { readonly kind: "sole"; readonly failure?: string }
  /** Still the only PD, while it starts the etcd that `roster` will have. */
  | { readonly kind: "moving"; readonly roster: Roster; readonly callerMinor: number | undefined }
  /** Empty. With `mayJoin` it has seen the cluster, and found that it is compatible. */
  | { readonly kind: "joining"; readonly mayJoin: boolean }
  /** It has a cluster, and starts its member only once it has asked the others. */
  | { readonly kind: "asking" }
  /** Its roles follow its file. Since `strandedMs` it has been the one to relocate etcd. */
  | { readonly kind: "running"; readonly strandedMs?: number | undefined }
  | { readonly kind: "ended"; readonly ending: Ending };
