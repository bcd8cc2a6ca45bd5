import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB } from "../../../../src/base/index.js";
import { coprocessor, kvrpcpb } from "../../../../src/format/pb/index.js";
import { TOO_LARGE } from "../../../../src/rpc/link/index.js";
import type { ReadAccount } from "../../../../src/store/server/admission/account.js";
import { ReadBudget } from "../../../../src/store/server/admission/budget.js";
import { busyResponse } from "../../../../src/store/server/admission/reads.js";
import { rpc } from "../../../../src/store/server/rpc.js";
import { MetricValues } from "../../../support/metrics/values.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

const GET = rpc("RawGet", 13, "", () => ({}));
const PUT = rpc("RawPut", 15, "", () => ({}));
const QUERY = rpc("Coprocessor", 22, "", () => ({}));
const VALUE = new Uint8Array(256 * KIB);
/** The answers that fill a share, and the one that exceeds it. */
const SHARE = 17;

/** A client that takes its answers only when it is told to. */
class Reader {
  readonly begun: string[] = [];
  readonly onDisk: (() => void)[] = [];
  isCold = false;
  cancelled = false;
  refused = 0;
  unsent = 0;

  constructor(readonly account: ReadAccount) {}

  ask(count: number, method = GET): this {
    for (let i = 0; i < count; i++) {
      const serve = () => {
        this.begun.push(`${method.method} ${i}`);
        if (!this.isCold) return VALUE;
        return new Promise<Uint8Array>((resolve) => this.onDisk.push(() => resolve(VALUE)));
      };
      this.account.admit(method, 0, this, serve, (served) => {
        if (served === VALUE) {
          this.unsent++;
          this.account.hold(VALUE.length);
        } else this.refused++;
      });
    }
    return this;
  }

  async take(): Promise<void> {
    for (; this.unsent > 0; this.unsent--) this.account.release(VALUE.length);
    await nextTurn();
  }
}

function setUp() {
  const [timers, metrics] = [new FakeTimers(), new MetricValues()];
  const options = { readBudgetBytes: 64 * MIB, streamBufferedMaxBytes: 4 * MIB };
  const budget = new ReadBudget(options, metrics.registry, timers);
  return { budget, metrics, timers, reader: new Reader(budget.account()) };
}

test("reads beyond a share wait unread, and run in order as answers leave", async () => {
  const { budget, reader } = setUp();
  reader.ask(100);
  await nextTurn();
  for (let round = 1; round <= 6; round++) {
    assert.is(reader.begun.length, Math.min(100, round * SHARE));
    await reader.take();
  }
  assert.equal(
    reader.begun,
    Array.from({ length: 100 }, (_, i) => `RawGet ${i}`),
  );
  assert.equal([reader.refused, budget.heldBytes, budget.waitingBytes], [0, 0, 0]);
});

test("above the budget a read is refused at once; writes and modest clients are not", () => {
  const { budget, metrics, reader } = setUp();
  reader.ask(1000).ask(1, PUT);
  assert.is(reader.refused, 1000 - SHARE - 257);
  assert.is(reader.begun.at(-1), "RawPut 0");
  const other = new Reader(budget.account()).ask(SHARE + 10);
  assert.equal([other.begun.length, other.refused], [SHARE, 0]);
  metrics.scrape();
  assert.is(metrics.scrape()["rutile_read_budget_reads_total refused"], reader.refused);
});

test("a refusal is ServerIsBusy in the response of its own method", () => {
  assert.ok(kvrpcpb.RawGetResponse.decode(busyResponse(GET)).regionError?.serverIsBusy);
  assert.ok(coprocessor.Response.decode(busyResponse(QUERY)).regionError?.serverIsBusy);
});

test("calls that read a value on the side wait as gets do, and can be refused", () => {
  for (const method of ["RawGetKeyTTL", "RawCompareAndSwap", "MvccGetByKey", "MvccGetByStartTs"] as const) {
    const entry = rpc(method, 0, "", () => ({}));
    assert.is(setUp().reader.ask(100, entry).begun.length, SHARE, method);
    assert.ok(busyResponse(entry).length > 0, method);
  }
});

test("a read that was too large for an answer is not taken for a small one", () => {
  const { reader } = setUp();
  reader.account.admit(
    GET,
    0,
    undefined,
    () => TOO_LARGE,
    () => {},
  );
  reader.isCold = true;
  assert.ok(reader.ask(100).begun.length <= 8);
});

test("many clients that do not read get small shares, stop nobody, and leave nothing behind", () => {
  const { budget } = setUp();
  const readers = Array.from({ length: 100 }, () => new Reader(budget.account()).ask(20));
  assert.is(readers.at(-1)?.begun.length, 2);
  assert.ok(budget.heldBytes <= 64 * MIB + 100 * 2 * VALUE.length);
  for (const { account } of readers) account.close();
  for (const { begun, refused } of readers) assert.is(begun.length + refused, 20);
  assert.equal([budget.heldBytes, budget.waitingBytes], [0, 0]);
});

test("a read whose caller has gone is never read", async () => {
  const { reader } = setUp();
  reader.ask(50).cancelled = true;
  await reader.take();
  assert.equal([reader.begun.length, reader.refused], [SHARE, 50 - SHARE]);
});

test("reads that wait for the disk count with the size of earlier answers", async () => {
  const { budget, reader } = setUp();
  await reader.ask(1).take();
  reader.isCold = true;
  reader.ask(48);
  for (let round = 0; round < 3; round++) {
    await nextTurn();
    assert.equal([reader.onDisk.length, budget.heldBytes], [16, 4 * MIB]);
    for (const finish of reader.onDisk.splice(0)) finish();
    await nextTurn();
    await reader.take();
  }
  assert.equal([budget.heldBytes, budget.waitingBytes], [0, 0]);
});

test("reads that do not end stop no other method, and their own only for a while", async () => {
  const { reader, timers } = setUp();
  reader.isCold = true;
  reader.ask(200, QUERY).ask(1);
  await nextTurn();
  assert.equal([reader.begun.length, reader.begun.at(-1)], [65, "RawGet 0"]);
  timers.advance(100);
  await nextTurn();
  assert.is(reader.begun.length, 129);
});

test("groups overtake reads that wait only if they are small and leave half of the share", () => {
  const isOpen = (answerBytes: number, unsentBytes: number): boolean => {
    const { reader } = setUp();
    const { account } = reader;
    const lane = account.lane(GET.cmd);
    lane.tryBegin();
    lane.end(answerBytes);
    account.hold(5 * MIB);
    reader.ask(1);
    account.release(5 * MIB);
    account.hold(unsentBytes);
    assert.ok(lane.hasWaiting);
    return lane.isOpen;
  };
  assert.equal([isOpen(100, 0), isOpen(100, 3 * MIB), isOpen(MIB, 0)], [true, false, false]);
});

test("the methods of a client take turns", async () => {
  const { reader } = setUp();
  await reader.ask(100).ask(2, QUERY).take();
  const expected = ["RawGet 17", "Coprocessor 0", "RawGet 18", "Coprocessor 1"];
  assert.equal(reader.begun.slice(SHARE, SHARE + 4), expected);
});

test("a read overtakes a huge answer only where answers have no order", () => {
  const { budget, reader } = setUp();
  const readers = [reader, new Reader(budget.account("unordered"))];
  for (const { account } of readers) account.hold(10 * MIB);
  assert.equal(
    readers.map((it) => it.ask(1).begun.length),
    [0, 1],
  );
});

test.run();
