/**
 * The records of locks in memory: they save reads of the engine, and never change an answer.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { openMemoryEngine, type Snapshot, WriteBatchBuilder } from "../../../src/engine/index.js";
import { LockKeys } from "../../../src/engine/locks/keys.js";
import { OpenHandles } from "../../../src/engine/open_handles.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";
import { Arena } from "../../conformance/engine_cases_arena.js";
import { testPrng } from "../../support/seeds.js";

const NAMES = ["a", "b", "bb", "c", "é"];
const KEYS = NAMES.map(utf8);
const fatal = (error: Error) => assert.unreachable(error.message);

/** `meanwhile` runs in each write, before and after the engine shows it. */
async function setUp(meanwhile = () => {}) {
  const engine = openMemoryEngine(fatal);
  const asked: Uint8Array[] = [];
  const locks = new LockKeys(new OpenHandles(), () => {
    const snapshot = engine.snapshot();
    const multiGet = snapshot.multiGet.bind(snapshot);
    snapshot.multiGet = (cf, keys) => {
      asked.push(...keys);
      return multiGet(cf, keys);
    };
    return snapshot;
  });
  await locks.load();
  const apply = async (bytes: Uint8Array) => {
    meanwhile();
    await engine.writeBytes(bytes, { sync: false });
    meanwhile();
  };
  const queue = new WriteQueue(locks.watch({ apply, syncLog: () => engine.sync() }), fatal);
  return {
    engine,
    locks,
    asked,
    write: (batch: WriteBatchBuilder) => queue.submit(batch.bytes(), { sync: false }),
  };
}

function read(snapshot: Snapshot, room = 1000) {
  const arena = new Arena(NAMES.map((name) => ["lock", name]));
  const { done } = snapshot.multiGetArena(arena.request(0, room));
  return [snapshot.multiGet("lock", KEYS), Array.from({ length: done }, (_, i) => arena.value(i))];
}

test("a lock that was written since the start is read without the engine", async () => {
  const { asked, engine, locks, write } = await setUp();
  const batch = new WriteBatchBuilder();
  for (const key of KEYS.slice(1)) batch.put("lock", key, key);
  await write(batch);
  assert.equal(read(locks.snapshot()), read(engine.snapshot()));
  assert.equal(asked, []);
});

test("snapshots from before, during and after a write keep showing what the engine's show", async () => {
  const prng = testPrng(1);
  const pairs: Snapshot[][] = [];
  const compare = () => {
    pairs.push([locks.snapshot(), engine.snapshot()]);
    for (const pair of pairs.slice(-7)) {
      const room = prng.pick([8, 1000]);
      const [found, plain] = pair.map((snapshot) => read(snapshot, room));
      assert.equal(found, plain);
    }
  };
  const { engine, locks, write } = await setUp(compare);
  for (let round = 0; round < 120; round++) {
    const batch = new WriteBatchBuilder();
    for (let left = prng.range(1, 5); left > 0; left--) {
      const key = prng.pick(KEYS);
      if (prng.ratio(1, 10)) batch.deleteRange("lock", key, prng.pick(KEYS));
      else if (prng.ratio(1, 3)) batch.delete("lock", key);
      else batch.put(prng.pick(["lock", "lock", "write"]), key, utf8(prng.pick(["", `ü${round}.${left}`])));
    }
    await write(batch);
    compare();
  }
});

test.run();
