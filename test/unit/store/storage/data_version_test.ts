/** Clients keep answers of the coprocessor by the version of the data, which is that of the snapshot. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../../src/base/index.js";
import { applyStateKey } from "../../../../src/format/codec/index.js";
import { encodeRaftApplyState } from "../../../../src/store/raftstore/types/local_state.js";
import { BoundedSnapshot } from "../../../../src/store/storage/region/kv_engine.js";
import { FakeRegions } from "../../../support/raft/fake_regions.js";
import { memoryEngine } from "../../../support/store/fixture.js";

test("a snapshot's version is that of its data, whatever the peer has applied since or not heard of", async () => {
  const engine = await memoryEngine();
  const peer = new FakeRegions(engine).add(1, EMPTY_BYTES, EMPTY_BYTES);
  const apply = async (appliedIndex: number): Promise<void> => {
    const state = { appliedIndex, commitIndex: appliedIndex, commitTerm: 6 };
    const batch = engine.newWriteBatch();
    const bytes = encodeRaftApplyState({ ...state, truncatedIndex: 5, truncatedTerm: 5 });
    batch.put("raft", applyStateKey(1), bytes);
    await engine.write(batch, { sync: false });
  };
  await apply(7);
  const old = new BoundedSnapshot(peer, engine.snapshot(), 0n);
  await apply(8);
  const current = new BoundedSnapshot(peer, engine.snapshot(), 0n);
  for (const applied of [7, 8, 9]) {
    peer.applied = applied;
    assert.equal([old.appliedIndex(), current.appliedIndex()], [7, 8]);
  }
  old.close();
  current.close();
});

test.run();
