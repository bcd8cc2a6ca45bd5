/** When a background commit waits for the next command, and what ends that wait. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import {
  commitOf,
  enc,
  lockOf,
  mustOk,
  newDetails,
  prewriteOf,
  put,
  settle,
  type TxnSetup,
  withTxnRegions,
} from "../../../../support/txn/regions.js";

/** A client whose transactions write one key each, and commit it in the background. */
class Writer {
  private ts = 100n;

  constructor(private readonly setup: TxnSetup) {}

  get writes(): number {
    return this.setup.regions.sent.filter(({ kind }) => kind === "write").length;
  }

  prewrite(key: string) {
    this.ts += 10n;
    const request = prewriteOf(this.ts, [put(key, `${this.ts}`)], { primary: utf8(key), minCommitTs: 0n });
    return this.setup.storage.txn.run<"prewrite">(this.setup.ctx, request, newDetails());
  }

  /** Returns whether the commit of the last prewrite is delayed. */
  async commit(key: string): Promise<boolean> {
    const { ctx, storage } = this.setup;
    const [request, before] = [commitOf([key], this.ts, this.ts + 1n), this.writes];
    storage.txn.commitDelay.run(() => void storage.txn.run(ctx, request, newDetails()).then(mustOk));
    await settle();
    return this.writes === before;
  }

  async write(key: string): Promise<boolean> {
    assert.equal(mustOk(await this.prewrite(key)).locks, []);
    return this.commit(key);
  }
}

/** Runs `use` while the commit of the key "b" is delayed. */
function whileDelayed(title: string, use: (writer: Writer, setup: TxnSetup) => Promise<void>): void {
  test(title, () =>
    withTxnRegions(async (setup) => {
      const writer = new Writer(setup);
      assert.equal([await writer.write("a"), await writer.write("b")], [false, true]);
      await use(writer, setup);
      setup.timers.advance(5);
      await settle();
    }),
  );
}

whileDelayed("a commit reaches its Region in the same turn as the next prewrite", async (writer) => {
  const before = writer.writes;
  const prewritten = writer.prewrite("c");
  assert.is(writer.writes, before + 2);
  await prewritten;
  assert.ok(await writer.commit("c"));
});

whileDelayed("without a next command it waits 5 ms, and then no commit waits", async (writer, { timers }) => {
  const before = writer.writes;
  timers.advance(4);
  assert.is(writer.writes, before);
  timers.advance(2);
  assert.is(writer.writes, before + 1);
  assert.is(await writer.write("c"), false);
  assert.is(await writer.write("d"), true, "until commands follow closely again");
});

whileDelayed("a read of its key ends the wait, and none begins for a second", async (writer, setup) => {
  const { ctx, storage, timers } = setup;
  const read = await storage.txn.get({ ...ctx, isOwnClient: true }, enc("b"), 125n, newDetails());
  assert.equal(Buffer.from(mustOk(read).value ?? []).toString(), "120");
  assert.equal([await writer.write("c"), await writer.write("d")], [false, false]);
  timers.advance(1000);
  assert.equal([await writer.write("e"), await writer.write("f")], [false, true]);
});

whileDelayed("a prewrite of its key finds no lock, and turns the delay off", async (writer) => {
  assert.is(await writer.write("b"), false);
});

whileDelayed("a lock request for its key does not wait for the timer", async (_, { ctx, storage }) => {
  mustOk(await storage.txn.run(ctx, lockOf("b", 200n), newDetails()));
});

test("a commit is not delayed while a lock request waits", () =>
  withTxnRegions(async (setup) => {
    const { ctx, storage, timers } = setup;
    const writer = new Writer(setup);
    await writer.write("a");
    mustOk(await writer.prewrite("b"));
    const request = { ...lockOf("b", 200n), waitTimeoutMs: 1000, allowLockWithConflict: true };
    const locked = storage.txn.run(ctx, request, newDetails());
    await settle();
    const isDelayed = await writer.commit("b");
    timers.advance(5);
    mustOk(await locked);
    assert.is(isDelayed, false);
  }));

test.run();
