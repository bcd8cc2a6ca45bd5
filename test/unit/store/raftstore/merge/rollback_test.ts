/** What the leader of a source concludes from the target on its store, when that is gone or replaced. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER } from "../../../../../src/base/index.js";
import { openMemoryEngine } from "../../../../../src/engine/index.js";
import { regionStateKey } from "../../../../../src/format/codec/index.js";
import type { Region } from "../../../../../src/format/region/index.js";
import { uninitializedRegion } from "../../../../../src/store/raftstore/fsm/create.js";
import { checkMerge, onOverlapped } from "../../../../../src/store/raftstore/merge/source.js";
import { MergeProgress } from "../../../../../src/store/raftstore/peer/merge_progress.js";
import { encodeRegionLocalState, PEER_STATE } from "../../../../../src/store/raftstore/types/local_state.js";

const COMMIT = 20;

/** The peer on store n has the id `id + n`. */
function regionOf(id: number, confVer: number, storeIds = [1, 2, 3]): Region {
  const peers = storeIds.map((storeId) => ({ id: id + storeId, storeId, role: 0 as const }));
  return { ...uninitializedRegion(id), confVer, version: 4, peers };
}

const [SOURCE, TARGET] = [regionOf(100, 5), regionOf(200, 5)];

/** Returns whether the leader on store 1 proposes to roll back, with the votes of the source's peers on `voters`. */
async function rollsBack(tombstone: Region, voters: number[], local?: object): Promise<boolean> {
  const engine = openMemoryEngine(() => {});
  const batch = engine.newWriteBatch();
  const state = encodeRegionLocalState({ state: PEER_STATE.Tombstone, region: tombstone });
  batch.put("raft", regionStateKey(TARGET.id), state);
  await engine.write(batch, { sync: false });
  const merge = new MergeProgress(SOURCE);
  merge.prepared = { commit: COMMIT, minIndex: COMMIT, target: TARGET };
  for (const storeId of voters) merge.addRollbackVote(SOURCE.id + storeId, COMMIT);
  const [self] = SOURCE.peers;
  const peer = { regionId: SOURCE.id, region: SOURCE, merge, self, leader: self, isLeader: true };
  let proposals = 0;
  const ctx = {
    ...{ storeId: 1, port: { engine }, logger: NULL_LOGGER, meta: { catchUps: new Map() } },
    ...{ peers: { get: () => local }, router: { notify: () => proposals++ } },
  };
  checkMerge(peer as never, ctx as never);
  return proposals > 0;
}

test("a new replica of the target that has no data yet does not prove that the merge has not happened", async () => {
  const region = uninitializedRegion(TARGET.id);
  const empty = { region, isActive: true, storage: { isInitialized: false }, merge: new MergeProgress(region) };
  assert.not(await rollsBack(TARGET, [2], empty));
  assert.ok(await rollsBack(TARGET, [2, 3], empty));
});

test("a tombstone without its own peer, as a crash after the removal leaves it, is judged by its epoch", async () => {
  assert.ok(await rollsBack(regionOf(200, 6, [2, 3]), [2, 3]));
  assert.not(await rollsBack(regionOf(200, 4, [2, 3]), [2, 3]));
});

test("a source stays for a target that has accepted a snapshot, which may be from before the merge", () => {
  const merge = Object.assign(new MergeProgress(SOURCE), { takenBy: TARGET });
  const peer = { region: SOURCE, merge, isActive: true, storage: { isInitialized: true } };
  const target = { storage: { isInitialized: false }, snapshot: { incoming: { region: TARGET } } };
  const meta = { creates: { isSplitting: () => false }, noteTaken: () => assert.unreachable("the source ends") };
  const ctx = { peers: { get: () => target }, meta };
  assert.not.throws(() => onOverlapped(peer as never, ctx as never, { id: TARGET.id, version: TARGET.version + 1 }));
});

test.run();
