/** The keys of locks in memory: bounded, and right while they are loaded. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, toHex, utf8 } from "../../../src/base/index.js";
import { openMemoryEngine, type Snapshot, WriteBatchBuilder } from "../../../src/engine/index.js";
import { LockKeys } from "../../../src/engine/locks/keys.js";
import { OpenHandles } from "../../../src/engine/open_handles.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";
import { ColdDisk } from "../../support/engine/cold_disk.js";
import { testPrng } from "../../support/seeds.js";

function fatal(error: Error): never {
  throw error;
}

/** An engine whose snapshots know nothing of the keys, and the keys beside it. */
class Fixture {
  readonly engine = openMemoryEngine(fatal);
  readonly locks: LockKeys;
  readonly queue: WriteQueue;
  readonly disk: ColdDisk | undefined;

  constructor(bytesMax: number, delay?: () => Promise<unknown>) {
    const { engine } = this;
    this.disk = delay && new ColdDisk(engine, { prng: testPrng(1), hitPercent: 0, cutsShort: false, delay });
    this.locks = new LockKeys(new OpenHandles(), () => (this.disk ?? engine).snapshot(), bytesMax);
    const port = this.locks.watch({
      apply: (representation, sync) => engine.writeBytes(representation, { sync }),
      syncLog: () => engine.sync(),
    });
    this.queue = new WriteQueue(port, fatal);
  }

  write(kind: "put" | "delete", from: number, to: number): Promise<void> {
    const batch = new WriteBatchBuilder();
    for (let i = from; i < to; i++) {
      if (kind === "put") batch.put("lock", keyOf(i), utf8(`${i}`));
      else batch.delete("lock", keyOf(i));
    }
    return this.queue.submit(batch.bytes(), { sync: false });
  }

  /** Compares what both kinds of snapshot see now. */
  check(what: string): void {
    const [found, plain] = [this.locks.snapshot(), this.engine.snapshot()];
    assert.equal(scan(found), scan(plain), what);
    found.close();
    plain.close();
  }
}

const keyOf = (i: number): Uint8Array => utf8(`k${String(i).padStart(6, "0")}`);

function scan(snapshot: Snapshot): string[] {
  const iter = snapshot.iterate("lock", { lower: EMPTY_BYTES, upper: EMPTY_BYTES });
  const found: string[] = [];
  for (let on = iter.seekToFirst(); on; on = iter.next()) found.push(toHex(iter.key()));
  iter.close();
  return found;
}

test("above the bound reads walk the engine; once many locks are gone the keys are back", async () => {
  const fixture = new Fixture(100_000);
  const { locks } = fixture;
  await locks.load();
  await fixture.write("put", 0, 100);
  assert.is(locks.count, 100);
  await fixture.write("put", 100, 1000);
  assert.is(locks.count, undefined, "1,000 keys take more than 100,000 bytes");
  fixture.check("without the keys");
  await fixture.write("delete", 0, 400);
  assert.is(locks.count, undefined, "600 are left");
  await fixture.write("delete", 400, 990);
  assert.is(locks.count, 10);
  fixture.check("with the keys");
});

test("what is written while a directory is loaded is not missed", async () => {
  const prng = testPrng(5);
  const fixture = new Fixture(1 << 30);
  const { engine, locks } = fixture;
  const stored = new WriteBatchBuilder();
  for (let i = 0; i < 5000; i++) stored.put("lock", keyOf(i), utf8("stored"));
  await engine.writeBytes(stored.bytes(), { sync: false });
  const loaded = locks.load();
  assert.is(locks.count, undefined, "5,000 keys are more than one slice");
  const writes: Promise<void>[] = [];
  while (locks.count === undefined) {
    const from = prng.below(6000);
    writes.push(fixture.write(prng.below(2) === 0 ? "put" : "delete", from, from + 50));
    fixture.check("while it is loaded");
    if (prng.below(2) === 0) await nextTurn();
  }
  await Promise.all([loaded, ...writes]);
  fixture.check("loaded");
  const plain = engine.snapshot();
  assert.is(locks.count, scan(plain).length, "nothing is left over");
  plain.close();
});

test("a load that was given up leaves the next one alone", async () => {
  const fixture = new Fixture(300_000);
  const { engine, locks } = fixture;
  const stored = new WriteBatchBuilder();
  for (let i = 0; i < 1100; i++) stored.put("lock", keyOf(i), utf8("stored"));
  await engine.writeBytes(stored.bytes(), { sync: false });
  const first = locks.load();
  await fixture.write("put", 2000, 2500);
  const all = new WriteBatchBuilder();
  all.deleteRange("lock", EMPTY_BYTES, EMPTY_BYTES);
  await fixture.queue.submit(all.bytes(), { sync: false });
  assert.is(locks.count, 0, "loaded again in the same turn");
  await first;
  assert.is(locks.count, 0);
});

test("a load ends when the engine cannot be read, and reads walk it", async () => {
  const fixture = new Fixture(1 << 30);
  let fails = true;
  const locks = new LockKeys(new OpenHandles(), () => {
    if (fails) throw new Error("a damaged block");
    return fixture.engine.snapshot();
  });
  await locks.load();
  assert.is(locks.count, undefined);
  fails = false;
  locks.snapshot().close();
});

test("keys are loaded again off the loop, without those that are deleted meanwhile", async () => {
  const fixture = new Fixture(100_000, nextTurn);
  const { disk, locks } = fixture;
  await locks.load(true);
  await fixture.write("put", 0, 1000);
  await fixture.write("delete", 0, 990);
  await fixture.write("delete", 990, 995);
  await fixture.write("put", 994, 995);
  assert.is(locks.count, undefined, "the disk has not answered");
  while (locks.count === undefined) await nextTurn();
  assert.equal([locks.count, disk?.counts.blocking], [6, 0]);
  fixture.check("loaded");
});

test("a snapshot during a write asks the engine for no lock that only the other state has", async () => {
  for (const isAfter of [false, true]) {
    const engine = openMemoryEngine(fatal);
    let [asked, during] = [0, () => {}];
    const locks = new LockKeys(
      new OpenHandles(),
      () => {
        const snapshot = engine.snapshot();
        const real = snapshot.multiGet.bind(snapshot);
        const multiGet: typeof real = (cf, keys) => {
          asked += keys.length;
          return real(cf, keys);
        };
        return Object.assign(snapshot, { multiGet, showsRunningWrite: () => isAfter });
      },
      1 << 20,
    );
    await locks.load();
    const apply = async (bytes: Uint8Array) => {
      if (!isAfter) during();
      await engine.writeBytes(bytes, { sync: false });
      if (isAfter) during();
    };
    const queue = new WriteQueue(locks.watch({ apply, syncLog: async () => {} }), fatal);
    const [first, second] = [new WriteBatchBuilder(), new WriteBatchBuilder()];
    first.put("lock", keyOf(0), utf8("old"));
    await queue.submit(first.bytes(), { sync: false });
    second.delete("lock", keyOf(0));
    second.put("lock", keyOf(1), utf8("new"));
    let found: boolean[] = [];
    during = () => {
      const snapshot = locks.snapshot();
      found = snapshot.multiGet("lock", [keyOf(0), keyOf(1)]).map(Boolean);
      snapshot.close();
    };
    await queue.submit(second.bytes(), { sync: false });
    assert.equal(found, [!isAfter, isAfter]);
    assert.ok(asked <= 1, `${asked} keys`);
  }
});

test.run();
