/**
 * One seeded run in which pages are thin most of the time, and have pins and holes. Nothing overlaps here; that is the
 * subject of cache_model.ts, which seldom gets so far. Every read must equal that of the engine below.
 */
import { ok } from "node:assert";
import { EMPTY_BYTES, MIB, Prng, toHex } from "../../../src/base/index.js";
import { openMemoryEngine, type Snapshot } from "../../../src/engine/index.js";
import { CachedEngine } from "./cached_engine.js";
import { getVisible, VersionShape, VisibleScan } from "./version_shape.js";

const ROUNDS = 12;
const READS = 12;
const ALL = { lower: EMPTY_BYTES, upper: EMPTY_BYTES };

/** As a command reads: without a timestamp, from some version on. */
function entriesFrom(snapshot: Snapshot, key: Uint8Array): string[] {
  const iter = snapshot.iterate("write", ALL);
  iter.seek(key);
  const { keys } = iter.take(3, MIB);
  iter.close();
  return keys.map(toHex);
}

/** Throws at the first difference. */
export async function runThinModel(seed: number): Promise<void> {
  const prng = new Prng((BigInt(seed) << 32n) | 0x9e37n);
  const versions = new VersionShape(prng, prng.pick([3, 6]));
  const limits = { capacityBytes: MIB, pageBytes: prng.pick([512, 2048, 8192]), missesPerLoad: 1 };
  const engine = new CachedEngine(
    openMemoryEngine(() => {}),
    limits,
  );
  for (let round = 0; round < ROUNDS; round++) {
    const batch = engine.newWriteBatch();
    for (let left = round === 0 ? 100 : prng.pick([1, 2, 30]); left > 0; left--)
      if (round === 0) versions.put(batch, "write", true);
      else versions[prng.ratio(1, left > 2 ? 30 : 2) ? "delete" : "put"](batch, "write");
    await engine.write(batch, { sync: false });
    for (let left = READS; left > 0; left--) {
      const snapshots = [engine.snapshot(), engine.inner.snapshot()] as const;
      new VisibleScan(snapshots, "write", { visibleAt: versions.timestamp(), ...ALL }, prng.ratio(1, 2)).finish();
      const targets = [versions.key(), versions.key()];
      const [got, want] = snapshots.map((snapshot) =>
        JSON.stringify([getVisible(snapshot, "write", targets), targets.map((key) => entriesFrom(snapshot, key))]),
      );
      ok(got === want, `a get differs: the cache shows ${got}, the engine ${want}`);
      for (const snapshot of snapshots) snapshot.close();
    }
  }
}
