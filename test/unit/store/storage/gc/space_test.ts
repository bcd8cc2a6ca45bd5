/** When the reclaimer compacts, and when it does not: table files that the test describes. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  GIB,
  MIB,
  MINUTE_MS,
  NULL_LOGGER,
  NULL_METRICS,
  TikvError,
  utf8,
  utf8Decode,
} from "../../../../../src/base/index.js";
import {
  type EngineStats,
  NO_PRESSURE,
  openMemoryEngine,
  type Snapshot,
  type TableFile,
  type TableFiles,
  type TableSample,
  type TableSpan,
} from "../../../../../src/engine/index.js";
import { GarbageWatch } from "../../../../../src/store/storage/gc/space/garbage_watch.js";
import { ManualCompaction } from "../../../../../src/store/storage/gc/space/manual.js";
import { SpaceReclaimer } from "../../../../../src/store/storage/gc/space/reclaimer.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

const INTERVAL_MS = 5000;

/** A file of CF default from key `first` to `last`. */
function table(number: number, level: number, mib: number, first: string, last: string): TableFile {
  return { number, level, sizeBytes: mib * MIB, first: utf8(`d${first}`), last: utf8(`d${last}`) };
}

/** The files numbered in `dead` hold deleted values only. Compactions change nothing. */
class Rig implements TableFiles {
  readonly clock = new FakeClock();
  readonly compacted: string[] = [];
  readonly sampled: number[] = [];
  readonly stats = { bytesWritten: 1, snapshotsOpen: 0, pressure: NO_PRESSURE };
  gets = 0;
  readonly engine = openMemoryEngine(() => {});
  /** What sampling throws. */
  failure: Error | undefined;
  roomBytes = 100 * GIB;
  private readonly reclaimer = new SpaceReclaimer(INTERVAL_MS, {
    engine: {
      snapshot: () => ({ get: () => void this.gets++, close: () => {} }) as unknown as Snapshot,
      observeWrites: (observer) => this.engine.observeWrites(observer),
      stats: () => this.stats as EngineStats,
    },
    tables: this,
    scheduler: testScheduler(),
    router: { delegates: () => [], send: () => "sent" },
    leftovers: { hiddenFrom: () => 0, remove: async () => false, stop: async () => {} },
    roomBytes: () => this.roomBytes,
    clock: this.clock,
    timers: {
      after: (_, callback) => {
        setImmediate(callback);
        return () => {};
      },
    },
    logger: NULL_LOGGER,
    metrics: NULL_METRICS,
  });

  constructor(
    private readonly files: TableFile[],
    private readonly dead: readonly number[],
  ) {}

  list(): TableFile[] {
    return this.files;
  }

  memtableBytes(): number {
    return 0;
  }

  async *sample({ first, number, sizeBytes }: TableFile): AsyncIterable<TableSample> {
    this.sampled.push(number);
    if (this.failure !== undefined) throw this.failure;
    const key = first.subarray(1);
    const sample = { cf: "default", key, fingerprint: 1, sizeBytes, rawBytes: sizeBytes } as const;
    if (this.dead.includes(number)) yield sample;
  }

  async compact({ first, last }: TableSpan): Promise<void> {
    this.compacted.push(`${utf8Decode(first)}..${utf8Decode(last)}`);
  }

  async flush(): Promise<void> {}

  /** Runs rounds for `ms`, with `bytesPerRound` written before each. */
  async run(ms: number, bytesPerRound = 0): Promise<void> {
    for (let passed = 0; passed < ms; passed += INTERVAL_MS) {
      this.clock.advance(INTERVAL_MS);
      this.stats.bytesWritten += bytesPerRound;
      await this.reclaimer.round();
    }
  }
}

const FILES = [table(1, 2, 64, "a", "b"), table(2, 2, 64, "c", "d"), table(3, 2, 64, "e", "f")];

test("an idle store compacts a dead file at once, and then does no more work", async () => {
  const rig = new Rig(FILES, [2]);
  await rig.run(INTERVAL_MS);
  assert.equal(rig.compacted, ["dc..dc"]);
  await rig.run(60 * MINUTE_MS);
  assert.equal([rig.compacted.length, rig.sampled, rig.gets], [1, [1, 2, 3], 1]);
});

test("a compaction that was refused is tried again", async () => {
  const rig = new Rig(FILES, [2]);
  mock.method(rig, "compact", () => Promise.reject(new Error("too many open files")), { times: 1 });
  assert.match(await rig.run(INTERVAL_MS).then(String, String), "too many open files");
  await rig.run(10 * MINUTE_MS);
  assert.equal(rig.compacted, ["dc..dc"]);
});

test("after a burst of writes the store has to settle first", async () => {
  const rig = new Rig(FILES, [2]);
  await rig.run(INTERVAL_MS, 50 * MIB);
  await rig.run(4 * INTERVAL_MS);
  assert.equal(rig.compacted, []);
  await rig.run(INTERVAL_MS);
  assert.equal(rig.compacted, ["dc..dc"]);
});

test("a busy store reads no young file, and compacts one that has stayed dead", async () => {
  const rig = new Rig(FILES, [2]);
  await rig.run(MINUTE_MS, 50 * MIB);
  assert.equal(rig.sampled, []);
  await rig.run(2 * MINUTE_MS, 50 * MIB);
  assert.equal(rig.compacted, []);
  await rig.run(2 * MINUTE_MS, 50 * MIB);
  assert.equal(rig.compacted, ["dc..dc"]);
});

test("nothing is compacted while RocksDB is behind, or soon after a snapshot was open", async () => {
  const rig = new Rig(FILES, [2]);
  rig.stats.pressure = { ...NO_PRESSURE, pendingCompactionBytes: MIB };
  await rig.run(10 * MINUTE_MS);
  Object.assign(rig.stats, { pressure: NO_PRESSURE, snapshotsOpen: 1 });
  await rig.run(MINUTE_MS);
  assert.equal(rig.compacted, []);
  rig.stats.snapshotsOpen = 0;
  await rig.run(INTERVAL_MS);
  assert.is(rig.compacted.length, 1);
});

test("a small dead file is left where a compaction would rewrite much that lives", async () => {
  const rig = new Rig([table(9, 1, 4, "a", "f"), ...FILES], [9]);
  await rig.run(10 * MINUTE_MS);
  assert.equal(rig.compacted, []);
});

test("a compaction waits until the disk has room for what it writes", async () => {
  const rig = new Rig([table(9, 1, 1, "a", "f"), ...FILES], [2]);
  rig.roomBytes = 100 * MIB;
  await rig.run(MINUTE_MS);
  assert.equal(rig.compacted, []);
  rig.roomBytes = 200 * MIB;
  await rig.run(INTERVAL_MS);
  assert.is(rig.compacted.length, 1);
});

for (const [code, compactions] of [
  ["RUTILE:Engine:Busy", 1],
  ["RUTILE:Engine:Corruption", 0],
] as const) {
  test(`a file whose sampling has failed with ${code} gets ${compactions} compactions`, async () => {
    const rig = new Rig(FILES, [2]);
    rig.failure = new TikvError(code, "no sample");
    await rig.run(INTERVAL_MS).catch(() => {});
    rig.failure = undefined;
    await rig.run(MINUTE_MS);
    assert.is(rig.compacted.length, compactions);
  });
}

test("an operator's compaction goes in pieces, needs room, and ends when it is given up", async () => {
  const rig = new Rig(FILES, []);
  const manual = new ManualCompaction({ tables: rig, roomBytes: () => rig.roomBytes }, 100 * MIB);
  const run = async (signal = new AbortController().signal): Promise<string> => {
    const result = await manual.run({ first: utf8("d"), last: utf8("e") }, true, signal);
    return result.ok ? "ok" : result.error.kind;
  };
  assert.is(await run(), "ok");
  assert.is(await run(AbortSignal.abort()), "stopped");
  rig.roomBytes = 10 * MIB;
  assert.is(await run(), "noRoom");
  assert.equal(rig.compacted, ["d..dd", "dd..e"]);
});

test("the store's own records make no new survey, and any other write makes one", async () => {
  const { engine } = new Rig(FILES, []);
  const garbage = new GarbageWatch();
  engine.observeWrites(garbage);
  for (const [cf, kind, mayKill] of [
    ["raft", "put", false],
    ["raft", "delete", true],
    ["default", "put", true],
    ["write", "deleteRange", true],
  ] as const) {
    const batch = engine.newWriteBatch();
    batch[kind](cf, utf8("a"), utf8("b"));
    await engine.write(batch, { sync: false });
    assert.equal([garbage.take(), garbage.take()], [mayKill, false], `${kind} in ${cf}`);
  }
});

test.run();
