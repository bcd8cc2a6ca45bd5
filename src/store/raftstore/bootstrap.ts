/**
 * The first start of a store and of a cluster, one durable step at a time. The store can crash
 * after any step; the next start continues from what is on disk:
 *
 *   nothing            → alloc a store id, write StoreIdent
 *   StoreIdent         → ask PD whether the cluster is bootstrapped; if not, prepare
 *   prepared (01 02)   → PD Bootstrap with the prepared region, then finish or clear
 *
 * Not here: waiting for PD, and the order of these steps (start.ts).
 * Source: tikv raftstore/store/bootstrap.rs, src/server/raft_server.rs.
 */
import { assert, EMPTY_BYTES, TikvError } from "../../base/index.js";
import type { CfName, Engine, Snapshot } from "../../engine/index.js";
import {
  applyStateKey,
  GC_SAFE_POINT_KEY,
  PREPARE_BOOTSTRAP_KEY,
  raftStateKey,
  regionStateKey,
  STORE_IDENT_KEY,
} from "../../format/codec/index.js";
import type { Region } from "../../format/region/index.js";
import { checkKeyModeSwitch } from "./key_mode.js";
import { gcSafePointRecord } from "./shared/gc_safe_point.js";
import { recordTxnOnly } from "./shared/txn_only.js";
import { withSnapshot } from "./shared/with_snapshot.js";
import {
  encodeRaftApplyState,
  encodeRaftLocalState,
  encodeRegion,
  encodeRegionLocalState,
  encodeStoreIdent,
  initialApplyState,
  initialRaftState,
  PEER_STATE,
  readStoreIdent,
  type StoreIdent,
} from "./types/local_state.js";

const SYNC = { sync: true } as const;

/** Returns the first key of CF `cf` in `[lower, upper)`; undefined when there is none. */
function firstKey(snapshot: Snapshot, cf: CfName, lower: Uint8Array, upper: Uint8Array): Uint8Array | undefined {
  const iter = snapshot.iterate(cf, { lower, upper, keysOnly: true, fillCache: false });
  try {
    return iter.seekToFirst() ? iter.key() : undefined;
  } finally {
    iter.close();
  }
}

/**
 * Returns the ident of the store in this directory, or undefined for a new one.
 * Throws RUTILE:Store:ClusterMismatch with TiKV's words when it belongs to another cluster.
 */
export function checkStore(engine: Engine, clusterId: bigint): StoreIdent | undefined {
  const ident = readStoreIdent(engine);
  if (ident === undefined) return undefined;
  if (ident.clusterId !== clusterId) {
    throw new TikvError(
      "RUTILE:Store:ClusterMismatch",
      `cluster ID mismatch, local ${ident.clusterId} != remote ${clusterId}, ` +
        "you are trying to connect to another cluster, please reconnect to the correct PD",
    );
  }
  if (ident.storeId === 0) {
    throw new TikvError("KV:Engine:Codec", `invalid store ident cluster_id: ${ident.clusterId}`);
  }
  return ident;
}

/** Writes the ident of a new store. Throws when the directory already holds data. */
export async function bootstrapStore(engine: Engine, ident: StoreIdent): Promise<void> {
  const found = withSnapshot(engine, (snapshot) => firstKey(snapshot, "default", EMPTY_BYTES, EMPTY_BYTES));
  if (found !== undefined) {
    throw new TikvError("RUTILE:Store:NotEmpty", "kv store is not empty and has already had data.");
  }
  const batch = engine.newWriteBatch();
  batch.put("default", STORE_IDENT_KEY, encodeStoreIdent(ident));
  batch.put("raft", GC_SAFE_POINT_KEY, gcSafePointRecord(0n));
  if (engine.openings?.current !== undefined) recordTxnOnly(batch, engine.openings.current);
  await engine.write(batch, SYNC);
}

async function writeStoreIdent(engine: Engine, ident: StoreIdent): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.put("default", STORE_IDENT_KEY, encodeStoreIdent(ident));
  await engine.write(batch, SYNC);
}

/**
 * Refuses to open data under an API version other than the one it was written in; stores the new
 * version when no data depends on it. Throws RUTILE:Store:ApiVersionSwitch.
 */
export async function checkApiVersion(engine: Engine, ident: StoreIdent, apiVersion: number): Promise<StoreIdent> {
  if (ident.apiVersion === apiVersion) return ident;
  checkKeyModeSwitch(engine, ident.apiVersion, apiVersion);
  const switched = { ...ident, apiVersion };
  await writeStoreIdent(engine, switched);
  return switched;
}

/**
 * Writes the first region in one synced batch: the 01 02 key, region state, raft state and apply
 * state. TiKV needs two batches, having two engines.
 */
export async function prepareBootstrapCluster(engine: Engine, region: Region): Promise<void> {
  assert(region.peers.length === 1, "the first region has one peer");
  const batch = engine.newWriteBatch();
  batch.put("default", PREPARE_BOOTSTRAP_KEY, encodeRegion(region));
  batch.put("raft", regionStateKey(region.id), encodeRegionLocalState({ state: PEER_STATE.Normal, region }));
  batch.put("raft", applyStateKey(region.id), encodeRaftApplyState(initialApplyState()));
  batch.put("raft", raftStateKey(region.id), encodeRaftLocalState(initialRaftState()));
  await engine.write(batch, SYNC);
}

/** Removes the prepared region after PD accepted another store's first region. */
export async function clearPrepareBootstrapCluster(engine: Engine, regionId: number): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.delete("default", PREPARE_BOOTSTRAP_KEY);
  batch.delete("raft", regionStateKey(regionId));
  batch.delete("raft", applyStateKey(regionId));
  batch.delete("raft", raftStateKey(regionId));
  await engine.write(batch, SYNC);
}

/** Finishes the bootstrap after PD accepted the prepared region. */
export async function clearPrepareBootstrapKey(engine: Engine): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.delete("default", PREPARE_BOOTSTRAP_KEY);
  await engine.write(batch, SYNC);
}
