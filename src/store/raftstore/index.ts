export { gapsBetween } from "../../format/region/index.js";
export { isReadyToVote } from "./fsm/failover.js";
export { checkKeyModeSwitch, describeKeyMode } from "./key_mode.js";
export { loadRegions } from "./log/loader.js";
export { Peer } from "./peer/peer.js";
export type * from "./peer/read_delegate.js";
export { regionMeta } from "./peer/region_meta.js";
export {
  checkKeysInRegion,
  checkRequest,
  type PeerView,
  type RequestHeader,
  type ServedBy,
} from "./region/request_check.js";
export { GcSafePoint, readGcSafePoint } from "./shared/gc_safe_point.js";
export { readStoreMemory } from "./shared/marks.js";
export { withSnapshot } from "./shared/with_snapshot.js";
export { deleteSpan } from "./snapshot/delete_range.js";
export { MemorySnapDisk, MemorySnapFiles, type SnapFiles } from "./snapshot/files.js";
export { RegionSnapshots, type SnapshotOptions } from "./snapshot/manager.js";
export { bindSnapshotMetrics } from "./snapshot/metrics.js";
export { NodeSnapFiles } from "./snapshot/node_files.js";
export { type BootstrapStep, type OpenDeps, openStore } from "./start.js";
export { Store, type StoreDeps, type StoreOptions, type TransportHooks } from "./store.js";
export type * from "./types/commands.js";
export { type EnginePort, enginePort } from "./types/engine_port.js";
export { appliedIndexOf, readRegionLocalState, readStoreIdent } from "./types/local_state.js";
export type * from "./types/messages.js";
export {
  RAFTSTORE_DEFAULTS,
  type RaftstoreOptions,
  REPLICATION_DEFAULTS,
  type ReplicationOptions,
} from "./types/options.js";
export type * from "./types/pd_port.js";
export type * from "./types/snapshot.js";
export { DATA_CFS } from "./types/snapshot.js";
export type { DiskHealth } from "./watchdog/watchdog.js";
export {
  type DecodedFrame,
  decodeRaftMessage,
  encodeRaftMessage,
  type Frame,
  type FrameLimits,
  MessageCodec,
} from "./wire/codec.js";
export type * from "./wire/message.js";
export type * from "./wire/transport.js";
export { realStatFs, type StatFs } from "./workers/disk.js";
export type { HistoryRefusal } from "./workers/feed_terms.js";
