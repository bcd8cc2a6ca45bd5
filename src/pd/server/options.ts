/**
 * Options of the embedded PD, with defaults. The config folder maps PD's configuration keys (named
 * in the comments) to them.
 */
import { MIB } from "../../base/index.js";
import type { EngineOptions } from "../../engine/index.js";
import { FRONT_DEFAULTS, LOOPBACK } from "../../rpc/net/index.js";
import { SCHEDULE_DEFAULTS, type ScheduleConfig } from "../schedule/index.js";
import { TSO_SAVE_INTERVAL_MS, TSO_UPDATE_INTERVAL_MS } from "../tso/index.js";
import type { KeptOptions } from "./scheduling/kept_settings.js";

/** Bounds; tests shorten them. */
export interface PdLimits {
  /** Open connections on the client port. */
  readonly connectionsMax: number;
  /** Milliseconds within which a connection must show which protocol it speaks. */
  readonly sniffTimeoutMs: number;
  /** Largest gRPC message accepted, bytes. */
  readonly messageSizeMaxBytes: number;
  /** Concurrent HTTP/2 streams per connection. */
  readonly concurrentStreams: number;
  /** Timestamp requests that may wait, over all streams; more are refused. */
  readonly tsoPendingMax: number;
  /** Requests of one stream that may wait for answers; beyond them PD stops reading the stream. */
  readonly streamPendingMax: number;
  /** Milliseconds to wait for the old address of a store that moves. */
  readonly probeTimeoutMs: number;
  /** Milliseconds that running calls get at stop. */
  readonly shutdownGraceMs: number;
}

export interface PdOptions {
  /** `name` of this member. */
  readonly name: string;
  /** `data-dir`; "" only with the memory binding. */
  readonly dataDir: string;
  /** Whether the engine forgets what this PD writes. */
  readonly isReadOnly?: boolean;
  /** `engine.binding` */
  readonly binding: EngineOptions["binding"];
  /** Host and port of `client-urls`; port 0 takes a free one. */
  readonly host: string;
  readonly port: number;
  /** `advertise-client-urls`; empty = http://host:port with the port that was bound. */
  readonly advertiseClientUrls: readonly string[];
  /** `advertise-peer-urls`; shown only. Empty = the client URLs, because there is no peer port. */
  readonly advertisePeerUrls: readonly string[];
  /** `dashboard.allowed-hosts`: further names by which browsers may reach the client port. */
  readonly allowedHosts?: readonly string[];
  /** `replication.*` and `schedule.*` */
  readonly schedule: ScheduleConfig;
  /** `tso-save-interval`, milliseconds. */
  readonly tsoSaveIntervalMs: number;
  /** `tso-update-physical-interval`, milliseconds. */
  readonly tsoUpdateIntervalMs: number;
  /**
   * Whether each timestamp has the millisecond of its request, and not that of the last step, so that a date names a
   * point among the commits. It is only for a PD whose store is in the same thread. A store that needs a trip to
   * confirm a millisecond (store/storage/txn/max_ts.ts) would find that readers have brought a later one meanwhile.
   */
  readonly tsoIsExact?: boolean;
  /** Returns whether a store runs in this thread. While the cluster has no other store, timestamps are exact too. */
  readonly isBesideStore?: (() => boolean) | undefined;
  /** Called repeatedly while requests for timestamps wait for a slow save. */
  readonly onSlowSave?: (() => void) | undefined;
  /** Without it, no settings are recorded. */
  readonly kept?: KeptOptions;
  /** Whether the user has turned the continuous backup off, so that it holds GC back no longer. */
  readonly isBackupOff?: boolean | undefined;
  readonly limits: PdLimits;
}

export const PD_LIMITS: PdLimits = {
  ...FRONT_DEFAULTS,
  messageSizeMaxBytes: 8 * MIB,
  concurrentStreams: 1024,
  tsoPendingMax: 10_000,
  streamPendingMax: 1024,
  probeTimeoutMs: 1000,
  shutdownGraceMs: 3000,
};

export const PD_DEFAULTS: PdOptions = {
  name: "pd",
  dataDir: "./rutile-data/pd",
  binding: "auto",
  host: LOOPBACK,
  port: 2379,
  advertiseClientUrls: [],
  advertisePeerUrls: [],
  schedule: SCHEDULE_DEFAULTS,
  tsoSaveIntervalMs: TSO_SAVE_INTERVAL_MS,
  tsoUpdateIntervalMs: TSO_UPDATE_INTERVAL_MS,
  limits: PD_LIMITS,
};

/**
 * The PD version whose semantics and defaults this PD follows, and which it reports to stores and
 * clients.
 */
export const PD_VERSION = "8.5.0";
