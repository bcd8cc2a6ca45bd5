/**
 * Stores, regions and members as PD's HTTP API shows them; field names are PD's, so that pd-ctl and
 * the Go client parse them. PURE. Source: pd pkg/response/{store,region}.go.
 */
import { keyModeIn, roundedSize, toHex } from "../../../base/index.js";
import { PEER_ROLE_NAMES, type PeerInfo } from "../../../format/region/index.js";
import {
  isLearner,
  leaderScore,
  type RegionInfo,
  regionScore,
  type StoreInfo,
  type StoreLoad,
  type StoreWeight,
  storeStateName,
} from "../../core/index.js";
import type { ScheduleConfig } from "../../schedule/index.js";
import type { Member } from "../member.js";
import { PD_VERSION } from "../options.js";
import { type Json, omitEmpty } from "./json.js";

/** Returns a size as PD writes it: "931.5GiB". */
export function sizeText(bytes: bigint): string {
  return roundedSize(Number(bytes));
}

/** Returns a duration as Go writes it: "1h2m3s", "1.5s", "50ms". */
export function durationText(ms: number): string {
  if (ms > 0 && ms < 1000) return ms < 1 ? `${ms * 1000}µs` : `${ms}ms`;
  const minutes = Math.floor(ms / 60_000);
  const [h, m] = [Math.floor(minutes / 60), minutes % 60];
  const s = Math.round(ms - minutes * 60_000) / 1000;
  if (h > 0) return `${h}h${m}m${s}s`;
  return m > 0 ? `${m}m${s}s` : `${s}s`;
}

/** The last second that RFC 3339, and so Go's clients, can name. */
const TIME_MAX_MS = Date.UTC(9999, 11, 31, 23, 59, 59);

/** Returns a time in RFC 3339; one beyond the year 9999 as the end of that year. */
export function timeText(ms: number): string {
  return new Date(Math.min(ms, TIME_MAX_MS)).toISOString();
}

function hexKey(key: Uint8Array): string {
  return toHex(key).toUpperCase();
}

function peerJson(peer: PeerInfo): Json {
  return {
    id: omitEmpty(peer.id),
    store_id: omitEmpty(peer.storeId),
    role: omitEmpty(peer.role),
    is_witness: omitEmpty(peer.isWitness === true),
    role_name: PEER_ROLE_NAMES[peer.role],
    is_learner: omitEmpty(isLearner(peer)),
  };
}

export function regionJson({ meta, leader, stats, ...region }: RegionInfo): Json {
  return {
    id: meta.id,
    start_key: hexKey(meta.startKey),
    end_key: hexKey(meta.endKey),
    epoch: { conf_ver: omitEmpty(meta.confVer), version: omitEmpty(meta.version) },
    peers: omitEmpty(meta.peers.map(peerJson)),
    leader: leader === undefined ? { role_name: "" } : peerJson(leader),
    down_peers: omitEmpty(region.downPeers.map((down) => ({ down_seconds: down.seconds, peer: peerJson(down.peer) }))),
    pending_peers: omitEmpty(region.pendingPeers.map(peerJson)),
    cpu_usage: 0,
    written_bytes: stats.bytesWritten,
    read_bytes: stats.bytesRead,
    written_keys: stats.keysWritten,
    read_keys: stats.keysRead,
    approximate_size: stats.approximateSizeMiB,
    approximate_keys: stats.approximateKeys,
    approximate_kv_size: 0,
    approximate_columnar_kv_size: 0,
    buckets: omitEmpty((region.buckets?.keys ?? []).map(hexKey)),
    bucket_version: omitEmpty(region.buckets?.version ?? 0n),
  };
}

/** What PD shows, with status 200, when it is asked for one region and has none. */
export const NO_REGION_JSON: Json = {
  ...{ id: 0, start_key: "", end_key: "", leader: { role_name: "" }, cpu_usage: 0 },
  ...{ written_bytes: 0, read_bytes: 0, written_keys: 0, read_keys: 0 },
  ...{ approximate_size: 0, approximate_keys: 0, approximate_kv_size: 0 },
};

/** `nowMs` is monotonic. */
export function storeJson(
  store: StoreInfo,
  load: StoreLoad,
  weight: StoreWeight,
  nowMs: number,
  config: ScheduleConfig,
): Json {
  const { meta, stats } = store;
  const heartbeatMs = Number(meta.lastHeartbeat / 1_000_000n);
  const startMs = Number(meta.startTimestamp) * 1000;
  const time = (ms: number): string | undefined => (Math.abs(ms) <= 8.64e15 ? new Date(ms).toISOString() : undefined);
  return {
    store: {
      id: omitEmpty(meta.id),
      address: omitEmpty(meta.address),
      state: omitEmpty(meta.state),
      labels: omitEmpty(meta.labels.map(({ key, value }) => ({ key, value }))),
      version: omitEmpty(meta.version),
      peer_address: omitEmpty(meta.peerAddress),
      status_address: omitEmpty(meta.statusAddress),
      git_hash: omitEmpty(meta.gitHash),
      start_timestamp: omitEmpty(meta.startTimestamp),
      deploy_path: omitEmpty(meta.deployPath),
      last_heartbeat: omitEmpty(meta.lastHeartbeat),
      physically_destroyed: omitEmpty(meta.physicallyDestroyed),
      node_state: omitEmpty(meta.nodeState),
      state_name: storeStateName(store, nowMs, config.maxStoreDownTimeMs),
    },
    status: {
      capacity: sizeText(stats?.capacity ?? 0n),
      available: sizeText(stats?.available ?? 0n),
      used_size: sizeText(stats?.usedSize ?? 0n),
      leader_count: load.leaderCount,
      leader_weight: weight.leader,
      leader_score: leaderScore(load.leaderCount, 0, weight.leader),
      leader_size: load.leaderSizeMiB,
      region_count: load.regionCount,
      region_weight: weight.region,
      region_score: regionScore(stats, load.balanceSizeMiB, 0, config.lowSpaceRatio, weight.region),
      region_size: load.regionSizeMiB,
      slow_score: omitEmpty(stats?.slowScore ?? 0n),
      sending_snap_count: omitEmpty(stats?.sendingSnapCount ?? 0),
      receiving_snap_count: omitEmpty(stats?.receivingSnapCount ?? 0),
      applying_snap_count: omitEmpty(stats?.applyingSnapCount ?? 0),
      learner_count: omitEmpty(load.learnerCount),
      pending_peer_count: omitEmpty(load.pendingCount),
      key_mode: keyModeIn(meta.gitHash),
      is_busy: omitEmpty(stats?.isBusy ?? false),
      start_ts: stats === undefined ? undefined : time(startMs),
      last_heartbeat_ts: heartbeatMs === 0 ? undefined : time(heartbeatMs),
      uptime: heartbeatMs > startMs ? durationText(Math.floor((heartbeatMs - startMs) / 1000) * 1000) : undefined,
    },
  };
}

export function memberJson(member: Member): Json {
  return {
    name: member.name,
    member_id: member.id,
    peer_urls: [...member.peerUrls],
    client_urls: [...member.clientUrls],
    binary_version: PD_VERSION,
  };
}
