/** What a host needs from its process, and how it is set up. */

import type { Host } from "../../base/config/index.js";
import type { Clock, Logger, Result } from "../../base/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import type { ElectedPd, EtcdOptions, Pd, StandbyPd } from "../index.js";
import type { EtcdApi } from "./etcd/api.js";
import type { HostFile } from "./rules/memory.js";
import type { HostSetup } from "./rules/phases.js";
import type { HostReport, Meeting, Obstacle } from "./rules/roster.js";
import type { StoredMembers } from "./rules/versions.js";

export interface HostSettings extends Omit<HostSetup, "id" | "isInMemory" | "name" | "peerAddress"> {
  /** PD's directory; empty in memory. */
  readonly dir: string;
  /** If undefined, a joining host generates one. */
  readonly name: string | undefined;
  readonly forcesNewCluster: boolean;
  /** Port 0 picks a free port, which is then persisted. */
  readonly peerListen: Host;
  /** Port 0 stands for the port that it listens on. */
  readonly peerAdvertised: Host;
  readonly etcdProgram: string;
  /** Throws if this host must run no etcd. A single host learns only from a caller that it would need one. */
  readonly checkEtcd?: () => void;
  readonly leaseMs: number;
  /** `name` is the common name of all members. */
  readonly tls: { readonly client: ClientTls; readonly name: string } | undefined;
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

/** PD's directory. An etcd member has a folder there for each epoch. */
export interface HostDisk {
  /** Throws RUTILE:Host:File. */
  readFile(): HostFile | undefined;
  /** Throws RUTILE:Engine:Io, as all that write do. */
  writeFile(file: HostFile | undefined): void;
  readConflict(): string | undefined;
  writeConflict(text: string): void;
  /** Keeps versions without membership support from bootstrapping a cluster in this directory. */
  noteCluster(clusterId: string): void;
  folderOf(epoch: number): string;
  hasMember(epoch: number): boolean;
  wipeMember(epoch: number): void;
  /** Returns the keys and values of a member. Throws RUTILE:Host:Recover. */
  readCopy(epoch: number): Map<string, Uint8Array>;
  /** Undefined if that cannot be read. */
  readMembers(epoch: number): StoredMembers | undefined;
}

/** An etcd member that is kept running. */
export interface Member {
  readonly api: Omit<EtcdApi, "close" | "defragment" | "disarm">;
  /** How PD reaches it. */
  readonly options: EtcdOptions;
  /** Waits for a member that is the only voter. Rejects with RUTILE:Pd:Etcd if it ends first. */
  serving(signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
}

export interface MemberOrder {
  readonly name: string;
  readonly peerAddress: string;
  /** The current host file; it has an assigned member at the start. */
  file(): HostFile;
  /** Called with the last error of a member that exited unexpectedly, and the number of consecutive failed starts. */
  onExit(reason: string, failedStarts: number): void;
}

/** The etcd binary. */
export interface HostEtcd {
  /** The minor version of the binary when it was last checked. */
  readonly minor: number | undefined;
  /** Returns its minor version. Rejects with RUTILE:Host:EtcdProgram. */
  find(): Promise<number>;
  /** Returns a free port for its peers. Rejects with RUTILE:Net:Listen. */
  peerPort(): Promise<number>;
  /** Does not wait for it. Rejects as the other two do. */
  start(order: MemberOrder): Promise<Member>;
}

export const PROBE_TIMEOUT_MS = 1500;

export interface Call {
  readonly report: HostReport;
  readonly isJoining: boolean;
  readonly isProbing: boolean;
  /** How long each probe may take, if longer than PROBE_TIMEOUT_MS. */
  readonly probeMs?: number;
}

/** None of these rejects. */
export interface HostNetwork {
  meet(address: string, call: Call, timeoutMs: number): Promise<Result<Meeting, Obstacle>>;
  reaches(role: "etcd" | "store", address: string, timeoutMs: number): Promise<boolean>;
  /** Closes the idle connections to all others. */
  keepOnly(addresses: ReadonlySet<string>): void;
  close(): void;
}

/** A host's I/O interfaces. system.ts has the real implementations; the simulator has its own. */
export interface HostPorts {
  readonly fronts: PdFronts;
  readonly disk: HostDisk;
  readonly etcd: HostEtcd;
  readonly network: HostNetwork;
  sleep(ms: number): Promise<void>;
  newId(): string;
}

export interface HostDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when the process stops. */
  readonly signal: AbortSignal;
  /** Ends the process, gracefully if the error is RUTILE:Host:Removed. */
  readonly onFatal: (error: unknown) => void;
}
