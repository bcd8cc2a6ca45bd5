/**
 * Raw versions of API V2 across changes of leader and of regions. Two stores share one engine, which
 * stands for a log that is replicated at once, and one PD.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  EMPTY_BYTES,
  err,
  MIB,
  NULL_LOGGER,
  NULL_METRICS,
  Prng,
  utf8,
  utf8Decode,
} from "../../../../../src/base/index.js";
import { loadKernels } from "../../../../../src/base/kernel/index.js";
import type { Engine } from "../../../../../src/engine/index.js";
import { composeTs, dataKey, keyAppendTs, keyFromRaw } from "../../../../../src/format/codec/index.js";
import { V2_TOMBSTONE } from "../../../../../src/store/raw/index.js";
import { KeyLoad, type Reply, STORAGE_DEFAULTS } from "../../../../../src/store/storage/index.js";
import { SLICE_ITEMS } from "../../../../../src/store/storage/slices.js";
import { RaftStorage } from "../../../../../src/store/storage/storage.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { FakeRegions } from "../../../../support/raft/fake_regions.js";
import { testPrng } from "../../../../support/seeds.js";
import { dumpEngine, memoryEngine } from "../../../../support/store/fixture.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { testScheduler } from "../../../../support/time/scheduler.js";
import { settle, turn } from "../../../../support/txn/regions.js";

const KERNELS = loadKernels({ memoryBytes: MIB });
const pair = (key: string, value: string) => ({ key: utf8(key), value: utf8(value), ttl: 0n });

/** A PD whose answers can be held back after it has chosen their timestamps. */
class SlowPd extends FakePd {
  held: Promise<void> | undefined;
  /** Subtracted from all answers. */
  setBack = 0n;
  /** The time in its timestamps. */
  nowMs = new FakeClock().nowMs();
  isDown = false;
  asked = 0;

  override async getTimestamps(count: number) {
    const { held } = this;
    const reply = await super.getTimestamps(count);
    const offset = composeTs(BigInt(this.nowMs), 0n) - this.setBack;
    this.asked++;
    await held;
    if (this.isDown) return err({ kind: "unavailable", message: "down" } as const);
    return reply.ok ? { ...reply, value: reply.value + offset } : reply;
  }

  /** Holds the answer to requests of this turn; returns what releases it. */
  hold(): () => void {
    let release = (): void => {};
    this.held = new Promise((resolve) => {
      release = resolve;
    });
    setImmediate(() => {
      this.held = undefined;
    });
    return release;
  }
}

function openStore(engine: Engine, pd: FakePd) {
  const regions = new FakeRegions(engine);
  const peer = regions.add(2, EMPTY_BYTES, EMPTY_BYTES);
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const keyLoad = new KeyLoad({ clock, timers, prng: new Prng(1n) });
  const storage = new RaftStorage(
    { ...STORAGE_DEFAULTS, apiVersion: 2 },
    {
      ...{
        engine,
        pd,
        clock,
        scheduler: testScheduler(),
        router: regions,
        timers,
        keyLoad,
        kernels: KERNELS,
      },
      ...{ disk: { refuses: () => false }, logger: NULL_LOGGER, metrics: NULL_METRICS },
    },
  );
  const { raw } = storage;
  const ctx = () => ({ ...regions.context(peer), apiVersion: 2 });
  return {
    ...{ regions, peer, storage, ctx, timers, keyLoad },
    putForASecond: (key: string, value: string) => raw.put(ctx(), "", { ...pair(key, value), ttl: 1n }),
    put: (key: string, value: string) => raw.put(ctx(), "", pair(key, value)),
    delete: (key: string) => raw.delete(ctx(), "", utf8(key)),
    swap: (key: string, from: string | undefined, to: string) =>
      raw.compareAndSwap(ctx(), "", utf8(key), from === undefined ? from : utf8(from), utf8(to), 0n, false),
    get: async (key: string) => {
      const reply = await raw.get(ctx(), "", utf8(key));
      assert.ok(reply.ok);
      return reply.ok && reply.value !== undefined ? utf8Decode(reply.value) : undefined;
    },
  };
}

type Store = ReturnType<typeof openStore>;

interface Stage {
  readonly a: Store;
  readonly b: Store;
  readonly pd: SlowPd;
  readonly engine: Engine;
  /** Makes a store the leader of the next term. */
  readonly elect: (store: Store) => void;
}

async function withStores(use: (stage: Stage) => Promise<void>): Promise<void> {
  const engine = await memoryEngine();
  const pd = new SlowPd();
  const [a, b] = [openStore(engine, pd), openStore(engine, pd)];
  const elect = (leader: Store): void => {
    for (const store of [a, b]) {
      store.peer.term++;
      store.peer.isLeader = store === leader;
    }
  };
  elect(a);
  try {
    await use({ a, b, pd, engine, elect });
  } finally {
    await a.storage.stop();
    await b.storage.stop();
    await engine.close();
  }
}

function outcomeOf(reply: Reply<unknown>): string {
  if (reply.ok) return "ok";
  return reply.error.type === "region" ? reply.error.error.kind : "key error";
}

/** Leaves out the record of the TTL pass. */
const dumpData = (engine: Engine) => dumpEngine(engine).filter((line) => !line.startsWith("raft"));

test("whoever leads, every acknowledged put, delete and swap is read", async () => {
  const prng = testPrng(1);
  await withStores(async ({ a, b, elect }) => {
    const model = new Map<string, string>();
    let leader = a;
    for (let step = 0; step < 300; step++) {
      if (prng.below(4) === 0) {
        leader = prng.pick([a, b]);
        elect(leader);
      }
      const [key, value] = [prng.pick(["ra", "rb", "rc"]), `v${step}`];
      const kind = prng.pick(["put", "delete", "swap"] as const);
      const reply = await (kind === "swap" ? leader.swap(key, model.get(key), value) : leader[kind](key, value));
      assert.is(outcomeOf(reply), "ok");
      if (kind === "delete") model.delete(key);
      else model.set(key, value);
      assert.is(await leader.get(key), model.get(key), `step ${step}: ${kind}`);
    }
  });
});

test("keys that a merge brings from another leader take newer versions", async () => {
  await withStores(async ({ a, b }) => {
    await a.put("ra", "1");
    b.peer.isLeader = true;
    await b.put("rz", "old");
    a.peer.region = { ...a.peer.region, version: 3 };
    assert.ok((await a.put("rz", "new")).ok);
    assert.is(await a.get("rz"), "new");
  });
});

test("timestamps that were on their way during an election serve no write of the new term", async () => {
  await withStores(async ({ a, b, pd, elect }) => {
    const release = pd.hold();
    const early = a.put("rk", "early");
    await turn();
    elect(b);
    await b.put("rk", "old");
    elect(a);
    const late = a.put("rk", "new");
    release();
    assert.is(outcomeOf(await early), "staleCommand");
    assert.is(outcomeOf(await late), "ok");
    assert.is(await a.get("rk"), "new");
  });
});

test("a write is refused if another store has led since it took its timestamp", async () => {
  await withStores(async ({ a, b, elect }) => {
    a.regions.holds = true;
    const held = a.put("rk", "held");
    await settle();
    elect(b);
    await b.put("rk", "other");
    elect(a);
    a.regions.deliver();
    assert.is(outcomeOf(await held), "staleCommand");
  });
});

test("a swap is refused if the term changed while its read waited for the log", async () => {
  await withStores(async ({ a, b, elect }) => {
    a.peer.hasLease = false;
    a.regions.holds = true;
    const swap = a.swap("rk", undefined, "mine");
    await settle();
    elect(b);
    elect(a);
    a.regions.holds = false;
    a.regions.deliver();
    assert.is(outcomeOf(await swap), "staleCommand");
  });
});

test("timestamps of a PD that went back are not used", async () => {
  await withStores(async ({ a, pd, elect }) => {
    await a.put("rk", "old");
    pd.setBack = 512n;
    elect(a);
    assert.is(outcomeOf(await a.put("rk", "lost")), "serverIsBusy");
    assert.is(outcomeOf(await a.put("rk", "new")), "ok");
    assert.is(await a.get("rk"), "new");
  });
});

const longBatch = (first: string, last: string) =>
  [first, ...Array.from({ length: 4 * SLICE_ITEMS }, (_, i) => `rl${i}`), last].map((key) => pair(key, "v"));

test("a delete does not overtake a long batch, so the TTL pass may take its tombstone", async () => {
  await withStores(async ({ a, engine }) => {
    await a.put("rk", "first");
    const pairs = longBatch("rk", "rz");
    const batch = a.storage.raw.batchPut(a.ctx(), "", pairs);
    assert.ok((await a.delete("rk")).ok);
    assert.is(await a.get("rz"), "v");
    await Promise.all([batch, a.storage.ttlChecker.runOnce()]);
    assert.is(await a.get("rk"), undefined);
    assert.is(dumpData(engine).length, pairs.length - 1);
  });
});

test("a long batch that is refused at its end lets the writes behind it go on, in order", async () => {
  await withStores(async ({ a }) => {
    a.peer.region = { ...a.peer.region, endKey: keyFromRaw(utf8("rm")) };
    const batch = a.storage.raw.batchPut(a.ctx(), "", longBatch("rk", "rz"));
    const replies = await Promise.all([batch, a.put("rk", "1"), a.put("rz", "2"), a.put("rk", "3")]);
    assert.equal(replies.map(outcomeOf), ["keyNotInRegion", "ok", "keyNotInRegion", "ok"]);
    assert.is(await a.get("rk"), "3");
  });
});

/** Returns the time in the timestamp of the first key's newest version. */
function newestMs(engine: Engine): number {
  const key = dumpData(engine)[0]?.split(/[ =]/)[1] ?? "";
  return Number(BigInt.asUintN(64, ~BigInt(`0x${key.slice(-16)}`)) >> 18n);
}

test("a write gets a timestamp of its own second, for one request to PD", async () => {
  await withStores(async ({ a, engine, pd }) => {
    await a.putForASecond("rk", "old");
    const { asked } = pd;
    pd.nowMs += 1000;
    a.timers.advance(1000);
    for (let i = 0; i < 9; i++) {
      await a.put("rk", "new");
      assert.is(newestMs(engine), pd.nowMs);
      a.timers.advance(100);
    }
    assert.is(pd.asked, asked + 1);
  });
});

test("without PD, writes use the old batch, except for a swap over an expired value", async () => {
  await withStores(async ({ a, engine, pd }) => {
    await a.putForASecond("rk", "old");
    pd.isDown = true;
    pd.nowMs += 2000;
    a.timers.advance(1000);
    assert.is(outcomeOf(await a.put("ra", "1")), "ok");
    assert.is(outcomeOf(await a.swap("rk", undefined, "new")), "serverIsBusy");
    a.timers.advance(1000);
    const release = pd.hold();
    assert.is(outcomeOf(await a.put("ra", "2")), "ok", "it does not wait for PD again");
    pd.isDown = false;
    release();
    await settle();
    await a.put("ra", "3");
    assert.is(newestMs(engine), pd.nowMs);
  });
});

test("a swap over an expired value waits for a PD that is a little behind, but not far behind", async () => {
  await withStores(async ({ a, engine, pd }) => {
    await a.putForASecond("rk", "old");
    a.timers.advance(1000);
    const swap = a.swap("rk", undefined, "new");
    await settle();
    pd.nowMs += 1000;
    a.timers.advance(1000);
    assert.is(outcomeOf(await swap), "ok");
    assert.is(newestMs(engine), pd.nowMs);
    a.timers.advance(60_000);
    await a.putForASecond("rk", "old");
    a.timers.advance(1000);
    await a.swap("rk", undefined, "last");
    assert.is(await a.get("rk"), "last");
  });
});

test("a swap does not replace a value that has expired while it waited for its timestamp", async () => {
  await withStores(async ({ a, elect, pd }) => {
    await a.putForASecond("rk", "old");
    elect(a);
    const release = pd.hold();
    const swap = a.swap("rk", "old", "new");
    await turn();
    a.timers.advance(1000);
    release();
    assert.equal(await swap, { ok: true, value: { swapped: false, previous: undefined } });
  });
});

test("the removal of old versions does not count as writes of their key", () =>
  withStores(async ({ a, engine }) => {
    for (const value of ["1", "2", "3"]) await a.put("rk", value);
    await a.storage.ttlChecker.runOnce();
    assert.equal([dumpData(engine).length, a.keyLoad.report("written").samples.length], [1, 3]);
  }));

test("the TTL pass leaves the long values of transactions alone", async () => {
  await withStores(async ({ a, engine }) => {
    // As raw values these would be a live one, an expired one, a tombstone and a damaged one.
    const batch = engine.newWriteBatch();
    for (const key of ["m", "t1", "x\0\0\0k"]) {
      for (const flags of [0, 1, 2, 200]) {
        const version = keyAppendTs(keyFromRaw(utf8(key)), BigInt(10 + flags));
        batch.put("default", dataKey(version), Uint8Array.of(...new Uint8Array(300), flags));
      }
    }
    await engine.write(batch, { sync: false });
    const values = dumpData(engine);
    await a.put("rk", "v");
    await a.delete("rk");
    await a.storage.ttlChecker.runOnce();
    assert.equal(dumpData(engine), values);
  });
});

test("between the slices of a range delete, each key is as it was or gone", () =>
  withStores(async ({ a, engine }) => {
    const names = Array.from({ length: 900 }, (_, i) => `r000k${1000 + i}`);
    const fill = engine.newWriteBatch();
    const old = Uint8Array.of(...utf8("old"), 0);
    for (const [i, name] of names.entries()) {
      const count = i === 500 || i === 501 ? 7000 : 5;
      const key = keyFromRaw(utf8(name));
      for (let ts = 1; ts <= count; ts++)
        fill.put("default", dataKey(keyAppendTs(key, BigInt(ts))), ts === count ? V2_TOMBSTONE : old);
    }
    await engine.write(fill, { sync: false });
    const { writeBytes } = engine;
    const shown: (string | undefined)[][] = [];
    engine.writeBytes = async (...given) => {
      await writeBytes.apply(engine, given);
      shown.push((await Promise.all(names.map(a.get))).filter((value) => value !== undefined));
    };
    assert.ok((await a.storage.raw.deleteRange(a.ctx(), "", utf8("r000k"), utf8("r000l"))).ok);
    assert.ok(shown.length >= 7, "a long history takes several slices");
    assert.equal(shown.flat(), []);
    const rest = engine.snapshot();
    const iter = rest.iterate("default", { lower: EMPTY_BYTES, upper: EMPTY_BYTES });
    assert.not.ok(iter.seekToFirst());
    iter.close();
    rest.close();
  }));

test.run();
