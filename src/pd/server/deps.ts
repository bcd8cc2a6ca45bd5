/** What a PD needs from its process, and what the process gets. */

import type { RequestListener } from "node:http";
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { LogLevel } from "../../base/config/index.js";
import type { Clock, Logger, MetricsRegistry } from "../../base/index.js";
import type { Engine, EngineOptions } from "../../engine/index.js";
import type { HostsTimeline } from "../../format/region/index.js";
import { addressOf } from "../../pd_client/index.js";
import type { AccessRules } from "../../rpc/access/index.js";
import type { ServerTls, UserGate } from "../../rpc/net/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import type { OrderSink } from "../schedule/index.js";
import type { KeptSettings } from "../storage/index.js";
import type { EtcdFacts, HostFacts } from "../tolerance/index.js";
import type { BackupRunner } from "./backup/ledger.js";
import type { PdGc } from "./gc_control.js";
import type { callStore } from "./grpc/store_call.js";
import type { StoreProbe } from "./grpc/store_probe.js";
import type { Handlers } from "./grpc/unary.js";
import type { MeetHosts } from "./marks/removals.js";
import type { PdView } from "./view.js";

/** What PD's port does for a process that can be one of several hosts. */
export interface HostHooks {
  readonly handlers: Handlers<"rutilepb.Hosts">;
  /** Takes the vote from the PD of this name. Returns why it cannot. */
  removeMember(name: string): Promise<string | undefined>;
  /** False while the clock of this host is wrong, or not compared yet. */
  mayLead(): boolean;
  /** Asks the hosts how they are. Never rejects. */
  facts(patience: number): Promise<readonly HostFacts[]>;
  readonly meetAll: MeetHosts;
  readonly timeline: () => HostsTimeline;
  /** See `ScheduleCluster`. */
  readonly hasMachinePerHost: () => boolean;
  /** Returns how far `wallMs` of this host's clock is ahead of the others', or behind; 0 if it is near. */
  clockGapMs(wallMs: number): number;
}

export interface PdDeps {
  /** engine/index.ts openEngine; tests bring their own. */
  readonly openEngine: (options: EngineOptions) => Promise<Engine>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  /** Text of /metrics; without it that path is 404. */
  readonly metricsText?: () => Promise<string>;
  /** Settings of the whole process that /config shows beside PD's own, as nested tables. */
  readonly settings?: (kept: KeptSettings | undefined) => object;
  /**
   * Returns the listener of the paths that are not PD's API: a page for people. Without it they are
   * 404.
   */
  readonly page?: (view: PdView, startedMs: number) => RequestListener;
  /** Runs a round of PD's own GC leader now. Resolves to the reason if it has failed. */
  readonly runGc?: () => Promise<string | undefined>;
  /** Changes the level of this PD's log; without it the level cannot change. */
  readonly setLogLevel?: (level: LogLevel) => void;
  /** The handlers of diagnosticspb.Diagnostics, which tell of this process and its host. */
  readonly diagnostics?: UntypedServiceImplementation;
  /** Asks the etcd that holds the data how it is. `startElectedPd` provides it. */
  readonly etcdFacts?: (patience: number) => Promise<EtcdFacts>;
  /** Returns a factor of at least 1 for the time in which members must answer: a slow cluster is not a dead one. */
  readonly patience?: () => number;
  readonly hosts?: HostHooks;
  /** Present if this PD runs the continuous backup while it leads. */
  readonly backup?: BackupRunner | undefined;
  /** Called once, with the error of a failed write: PD must stop. */
  readonly onFatal: (error: Error) => void;
  /** Returns 32 random bits, for the id of a new cluster and for the seed of scheduling. */
  readonly randomU32: () => number;
  /** Asks the old address of a store that moves; the default asks over gRPC. */
  readonly probe?: StoreProbe;
  /** Makes PD's other calls to stores; the default makes them over gRPC. */
  readonly callStore?: typeof callStore;
  /** Takes the orders to the leaders of regions; the default is their heartbeat streams. */
  readonly sendOrder?: OrderSink;
  /** For the client port, and for connections to stores; without it they are not encrypted. */
  readonly tls?: { readonly server: ServerTls; readonly client: ClientTls } | undefined;
  /** Without it, the client port admits all that TLS lets in. */
  readonly gate?: UserGate | undefined;
  /** Without them, every client may do everything. */
  readonly access?: AccessRules | undefined;
}

export interface Pd {
  /** host:port with the port that was bound. */
  readonly address: string;
  /** URLs for clients, with scheme. */
  readonly clientUrls: readonly string[];
  readonly clusterId: bigint;
  /** The engine binding that was opened, for display. */
  readonly engine: string;
  /** Safe points for PD's own GC leader. */
  readonly gc: PdGc;
  /** See TsoService.atOnce. Returns undefined unless this PD leads. */
  timestampsAtOnce?(count: number): bigint | undefined;
  /** See TsoService.newestIssued. Returns undefined unless this PD leads. */
  newestIssued?(): bigint | undefined;
  /** Returns the lineage of its cluster (region/history.ts); empty unless this PD leads. */
  lineage?(): readonly bigint[];
  /** Finishes running calls for at most `limits.shutdownGraceMs`, then closes the data. */
  stop(): Promise<void>;
}

/** Returns the host:port that a PD tells its clients. */
export function advertisedAddressOf({ address, clientUrls }: Pd): string {
  return addressOf(clientUrls[0] ?? "") ?? address;
}
