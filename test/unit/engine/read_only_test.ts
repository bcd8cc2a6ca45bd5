/** The engine that keeps writes in memory answers as one that stores them, and leaves its base as it was. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, Prng } from "../../../src/base/index.js";
import { type Engine, type Iter, openMemoryEngine } from "../../../src/engine/index.js";
import { OverlayEngine } from "../../../src/engine/read_only/engine.js";
import { Arena } from "../../conformance/engine_cases_arena.js";

const ALL = { lower: EMPTY_BYTES, upper: EMPTY_BYTES };
const fatal = (error: Error): never => {
  throw error;
};
const keyOf = (prng: Prng): Uint8Array => Uint8Array.of(prng.below(24));
const boundOf = (prng: Prng): Uint8Array => (prng.below(3) === 0 ? EMPTY_BYTES : keyOf(prng));

async function change(prng: Prng, count: number, engines: readonly Engine[]): Promise<void> {
  const batch = (engines[0] as Engine).newWriteBatch();
  for (let i = 0; i < count; i++) {
    const [kind, cf] = [prng.below(20), prng.below(4) === 0 ? "write" : "lock"] as const;
    if (kind === 0) batch.deleteRange(cf, keyOf(prng), boundOf(prng));
    else if (kind < 7) batch.delete(cf, keyOf(prng));
    else batch.put(cf, keyOf(prng), new Uint8Array(prng.below(3)).fill(prng.below(256)));
  }
  for (const engine of engines) await engine.write(batch, { sync: true });
}

/** Returns all that a seeded series of reads sees. */
function observe(engine: Engine, seed: bigint): unknown[] {
  const prng = new Prng(seed);
  const snapshot = engine.snapshot();
  const options = { lower: boundOf(prng), upper: boundOf(prng), keysOnly: prng.below(4) === 0 };
  const [iter, whole] = [snapshot.iterate("lock", options), snapshot.iterate("write", ALL)];
  const moves: ((it: Iter) => unknown)[] = [
    (it) => it.seekToFirst(),
    (it) => it.seekToLast(),
    (it) => it.seek(keyOf(prng)),
    (it) => it.seekForPrev(keyOf(prng)),
    (it) => it.next(),
    (it) => it.prev(),
    (it) => it.take(3, 100, prng.below(2) === 0),
    () => [engine.get("lock", keyOf(prng)), snapshot.multiGet("lock", [keyOf(prng), keyOf(prng)])],
    () => {
      const arena = new Arena([0, 1].map(() => ["lock", String.fromCharCode(...keyOf(prng))]));
      const request = arena.request(0, 100);
      const { outUsedEnd } = snapshot.multiGetArena(request);
      return [
        arena.memory.slice(request.valueTable, request.valueTable + 16),
        arena.memory.slice(request.out, outUsedEnd),
      ];
    },
  ];
  const seen = Array.from({ length: 60 }, () => [
    moves[prng.below(moves.length)]?.(iter),
    iter.valid && [iter.key(), iter.value()],
  ]);
  const rest = [whole.seekToFirst(), whole.take(100, 1000)];
  for (const handle of [iter, whole, snapshot]) handle.close();
  return [seen, rest];
}

test("random writes and reads", async () => {
  for (let seed = 1n; seed <= 100n; seed++) {
    const prng = new Prng(seed);
    const [base, model] = [openMemoryEngine(fatal), openMemoryEngine(fatal)];
    await change(prng, 40, [base, model]);
    const [overlay, before] = [new OverlayEngine(base, fatal), observe(base, seed)];
    for (let round = 0n; round < 5n; round++) {
      await change(prng, 5, [overlay, model]);
      assert.equal(observe(overlay, seed * 8n + round), observe(model, seed * 8n + round), `seed ${seed}`);
    }
    assert.equal(observe(base, seed), before);
    await overlay.close();
  }
});

test.run();
