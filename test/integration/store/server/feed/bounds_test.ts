/** The memory and the places that feeds may take, with clients that read only when the test lets them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, KIB } from "../../../../../src/base/index.js";
import type { FeedEvent } from "../../../../../src/store/cdc/index.js";
import type { FeedAbort, FeedStream } from "../../../../../src/store/storage/index.js";
import { eventually } from "../../../../support/eventually.js";
import { type Changes, type FeedRig, withRig } from "../../../../support/feed/rig.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";

/** A client that takes one batch, and then nothing until `resume`. */
class StalledClient {
  readonly events: FeedEvent[] = [];
  aborted: FeedAbort | undefined;
  private readonly stream: FeedStream;
  private done: (() => void) | undefined;
  private isReading = false;

  constructor(private readonly rig: FeedRig) {
    this.stream = rig.served.fixture.store.storage.feed.open({
      send: (events, done) => {
        this.events.push(...events);
        if (this.isReading) done();
        else this.done = done;
      },
      abort: (why) => {
        this.aborted = why;
      },
    });
  }

  subscribe(checkpointTs: bigint, requestId = 0n): this {
    const { id: regionId, version } = this.rig.regionOf();
    const range = { start: EMPTY_BYTES, end: EMPTY_BYTES };
    const kind = { isRaw: false, isWatch: false, ignoredSources: 0n };
    this.stream.subscribe({ requestId, regionId, version, checkpointTs, range, ...kind });
    return this;
  }

  stalls(): Promise<unknown> {
    return eventually("the first batch", () => this.done);
  }

  /** Reads on, and resolves with the reason of the first end. */
  async readToEnd(): Promise<string> {
    this.isReading = true;
    this.done?.();
    const last = await eventually("an end", () => this.events.find((event) => event.type === "end"));
    return last.end.type === "region" ? last.end.error.kind : last.end.type;
  }
}

function pairs(count: number, value: string): Changes {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, value]));
}

test("a client that does not read is ended as congested, and one that reads loses nothing", () =>
  withRig({ feed: { memoryQuotaBytes: 256 * KIB } }, async (rig) => {
    const reading = await rig.liveFeed();
    const stalled = new StalledClient(rig).subscribe(rig.ts());
    await stalled.stalls();
    for (let i = 0; i < 40; i++) {
      await rig.put({ [`k${i}`]: "v".repeat(10 * KIB) });
      assert.is((await reading.take()).length, 1);
      assert.ok(rig.metric("tikv_cdc_sink_memory_bytes") <= 256 * KIB, `after write ${i}`);
    }
    assert.is(await stalled.readToEnd(), "congested");
    assert.equal(
      stalled.events.slice(-1).map(({ type }) => type),
      ["end"],
    );
    assert.not.ok(
      stalled.events.some(({ type }) => type === "rows"),
      "its queue was dropped",
    );
    assert.is(rig.metric("rutile_cdc_ended_subscriptions_total congested"), 1);
  }));

test("resolved timestamps do not pile up for a client that does not read", () =>
  withRig({}, async (rig) => {
    await new StalledClient(rig).subscribe(rig.ts()).stalls();
    const other = await rig.liveFeed();
    await eventually("many rounds", () => other.resolved.length > 20);
    assert.ok(rig.metric("tikv_cdc_sink_memory_bytes") < KIB);
  }));

test("a row that is larger than the quota gets through", () =>
  withRig({ feed: { memoryQuotaBytes: 16 * KIB, minTsIntervalMs: 3_600_000 } }, async (rig) => {
    const live = await rig.liveFeed();
    await live.take();
    const row = `COMMITTED put k=v*100000 ${(await rig.put({ k: "v".repeat(100_000) })).span}`;
    assert.equal(await live.take(), [row]);
    assert.equal(await rig.feed().scanned(), [row, "INITIALIZED"]);
  }));

test("more locks than the quota holds end the subscriptions of their region, until they are gone", () =>
  withRig({ feed: { memoryQuotaBytes: 16 * KIB } }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.scanned();
    const { startTs } = await rig.prewrite(pairs(400, "v"));
    assert.equal(await watch.scanned(), ["END CONGESTED"]);
    assert.equal(await rig.feed().scanned(), ["END congested"]);
    assert.is(rig.metric("tikv_cdc_sink_memory_bytes"), 0);
    await rig.rollBack(startTs, Object.keys(pairs(400, "v")));
    await rig.liveFeed();
  }));

test("a scan waits for its client, later ones wait for its place, and too many are refused", () => {
  const clock = new FakeClock();
  const feed = { memoryQuotaBytes: 128 * KIB, scanConcurrency: 1, scansMax: 2 };
  return withRig({ clock, feed }, async (rig) => {
    await rig.put(pairs(500, "v".repeat(KIB)));
    const stalled = new StalledClient(rig).subscribe(0n);
    await eventually("the scan waits", () => rig.metric("tikv_cdc_sink_memory_bytes") >= 32 * KIB);
    const waiting = rig.feed();
    assert.equal(await waiting.take(), []);
    assert.equal(await rig.feed().scanned(), ["END serverIsBusy"]);
    assert.ok(rig.metric("tikv_cdc_sink_memory_bytes") < 128 * KIB);
    assert.is(rig.served.fixture.engine.stats().snapshotsOpen, 1, "one that waits has none");
    await eventually("it loses its place", () => {
      clock.advance(5000);
      return rig.metric("tikv_cdc_scan_tasks abort") === 1;
    });
    assert.is((await waiting.scanned()).length, 501);
    assert.is(await stalled.readToEnd(), "congested");
  });
});

test("a scan keeps to its limit of speed", () =>
  withRig({ feed: { scanBytesPerSecond: 100 * KIB } }, async (rig) => {
    await rig.put(pairs(300, "v".repeat(100)));
    const startedMs = performance.now();
    assert.is((await rig.feed().scanned()).length, 301);
    assert.ok(performance.now() - startedMs >= 200, "its first step has read more than 25 KiB");
  }));

test("a stream whose client takes nothing for five minutes is ended", () => {
  const clock = new FakeClock();
  return withRig({ clock }, async (rig) => {
    const stalled = new StalledClient(rig).subscribe(0n);
    await stalled.stalls();
    clock.advance(5 * 60_000);
    assert.is(await eventually("the end", () => stalled.aborted), "notRead");
    assert.is(rig.metric("tikv_cdc_captured_region_total"), 0);
  });
});

test("a store stops in the middle of a scan, and closes its snapshot", () =>
  withRig({ feed: { memoryQuotaBytes: 128 * KIB } }, async (rig) => {
    await rig.put(pairs(500, "v".repeat(KIB)));
    const stalled = new StalledClient(rig).subscribe(0n);
    await stalled.stalls();
    const { engine, store } = rig.served.fixture;
    assert.is(engine.stats().snapshotsOpen, 1);
    await store.stop();
    assert.equal([stalled.aborted, engine.stats().snapshotsOpen], ["stopping", 0]);
  }));

test.run();
