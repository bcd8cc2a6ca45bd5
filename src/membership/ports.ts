/** What a host needs from its process, and how it is set up. */
import type { Clock, Logger } from "../base/index.js";
import type { Host } from "../config/index.js";
import type { ElectedPd, EtcdOptions, Pd, StandbyPd } from "../pd/index.js";
import type { ClientTls } from "../tls/index.js";
import type { PeerTls } from "./etcd/program.js";

export interface HostSettings {
  /** PD's directory; empty in memory. */
  readonly dir: string;
  /** Whether it holds the data of a PD that is the only one. */
  readonly hasOwnCluster: boolean;
  /** Undefined lets a host that joins draw one. */
  readonly name: string | undefined;
  readonly hasStore: boolean;
  /** host:port of the PDs that it joins. */
  readonly join: readonly string[];
  /** The peer addresses of several founders, by their names. */
  readonly founders: ReadonlyMap<string, string>;
  /** Whether hosts elsewhere may know its address from an earlier directory. */
  readonly mayBeKnown: boolean;
  readonly forcesNewCluster: boolean;
  /** Port 0 takes a free one for good. */
  readonly peerListen: Host;
  /** Port 0 stands for the port that it listens on. */
  readonly peerAdvertised: Host;
  readonly etcdProgram: string;
  readonly leaseMs: number;
  readonly tls: { readonly client: ClientTls; readonly peers: PeerTls } | undefined;
  /** Returns why its store cannot have this key mode; undefined if it can. */
  whyNotKeyMode(mode: string): string | undefined;
}

/** One way to serve PD's port. One front runs at a time, and all have the same address. */
export interface Front<P extends Pd> {
  /** Rejects if it cannot start, or is stopped first. */
  readonly started: Promise<P>;
  stop(): Promise<void>;
}

export interface PdFronts {
  /** The only PD, with its data in the directory. */
  sole(): Front<Pd>;
  standby(): Front<StandbyPd>;
  /** It has started once the cluster has a leader. */
  voter(etcd: EtcdOptions, name: string): Front<ElectedPd>;
  /** Copies the data of the sole PD, which does not run. It may be repeated. */
  move(etcd: EtcdOptions): Promise<void>;
}

export interface HostDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when the process stops. */
  readonly signal: AbortSignal;
  /** Ends the process, in order if the error is RUTILE:Host:Removed. */
  readonly onFatal: (error: unknown) => void;
}
