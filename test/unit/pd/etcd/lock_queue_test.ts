/** The queue behind locks and elections: order, ends of leases, clients that give up. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { EtcdParts } from "../../../support/pd/etcd_parts.js";

const NAME = utf8("lock");

/** Parts with leases 10n, 11n, … and a log of who got the name. */
class Queue extends EtcdParts {
  readonly log: string[] = [];

  constructor(leases = 3) {
    super();
    for (let id = 10n; id < 10n + BigInt(leases); id++) this.lessor.grant(id, 60n);
  }

  /** Asks for the name; returns what gives up. */
  ask(lease: bigint, value?: string): AbortController {
    const aborter = new AbortController();
    this.lockQueue.take(NAME, lease, value === undefined ? undefined : utf8(value), aborter.signal).then(
      ({ key }) => this.log.push(utf8Decode(key)),
      (error: Error) => this.log.push(`${lease}: ${error.message}`),
    );
    return aborter;
  }

  /** What happened since the last call. */
  async next(): Promise<string> {
    await this.settle();
    return this.log.splice(0).join(", ");
  }

  keys(): string {
    return this.at(this.store.revision);
  }
}

test("the name goes from one to the next in the order of asking", async () => {
  const queue = new Queue();
  for (const lease of [12n, 10n, 11n]) queue.ask(lease);
  assert.is(await queue.next(), "lock/c");
  queue.lockQueue.remove(utf8("lock/c"));
  assert.is(await queue.next(), "lock/a");
  queue.ask(10n);
  assert.is(await queue.next(), "lock/a");
  queue.lessor.revoke(10n);
  assert.is(await queue.next(), "lock/b");
});

test("nobody gets a name before it is on disk that the other one gave it up", async () => {
  const queue = new Queue();
  for (const lease of [10n, 11n]) queue.ask(lease);
  assert.is(await queue.next(), "lock/a");
  queue.kv.isHeld = true;
  queue.lockQueue.remove(utf8("lock/a"));
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(queue.log, []);
  queue.kv.isHeld = false;
  assert.is(await queue.next(), "lock/b");
});

test("a client that gives up leaves the queue; the holder of the name keeps it", async () => {
  const queue = new Queue();
  const [first, second] = [queue.ask(10n), queue.ask(11n)];
  queue.ask(12n);
  assert.is(await queue.next(), "lock/a");
  second?.abort();
  assert.is(await queue.next(), "11: context canceled");
  assert.is(queue.keys(), "lock/a= lock/c=");
  first?.abort();
  queue.ask(10n).abort();
  assert.is(await queue.next(), "10: context canceled");
  assert.is(queue.keys(), "lock/a= lock/c=");
  queue.lockQueue.remove(utf8("lock/a"));
  assert.is(await queue.next(), "lock/c");
});

test("a client that asks again, and then drops its first call, keeps its place", async () => {
  const queue = new Queue();
  queue.ask(10n);
  const first = queue.ask(11n);
  queue.ask(11n);
  assert.is(await queue.next(), "lock/a");
  first.abort();
  assert.is(await queue.next(), "11: context canceled");
  queue.lockQueue.remove(utf8("lock/a"));
  assert.is(await queue.next(), "lock/b");
});

test("a place ends with its lease; a lease that does not exist gets none", async () => {
  const queue = new Queue();
  for (const lease of [10n, 11n, 99n]) queue.ask(lease);
  assert.is(await queue.next(), "99: etcdserver: requested lease not found, lock/a");
  queue.lessor.revoke(11n);
  assert.is(await queue.next(), "11: mutex: session is expired");
});

test("keys are those that Go clients make, also for a lease below zero", async () => {
  const queue = new Queue();
  queue.lessor.grant(-31n, 60n);
  queue.ask(-31n);
  assert.is(await queue.next(), "lock/-1f");
  assert.is(queue.store.keysOf(-31n).length, 1);
});

test("without a lease the name is held for a minute", async () => {
  const queue = new Queue(0);
  queue.ask(0n);
  assert.is(await queue.next(), "lock/700000007");
  queue.nowMs = 60_000;
  queue.lessor.tick();
  assert.is(queue.keys(), "");
});

test("observers see each leader and each value, one after the other, and no more when they leave", async () => {
  const queue = new Queue();
  const aborter = new AbortController();
  const seen: string[] = [];
  let read = (): void => {};
  const tell = ({ key, value }: { key: Uint8Array; value: Uint8Array }): Promise<void> => {
    seen.push(`${utf8Decode(key).slice(5)}=${utf8Decode(value)}`);
    return new Promise((resolve) => {
      read = resolve;
    });
  };
  const over = queue.lockQueue.observe(NAME, tell, aborter.signal);
  const next = async (): Promise<string> => {
    read();
    await queue.settle();
    return seen.splice(0).join(" ");
  };
  assert.is(await next(), "");
  for (const lease of [10n, 11n]) queue.ask(lease, "1");
  assert.is(await next(), "a=1");
  const revision = queue.lockQueue.holder(NAME)?.createRevision ?? 0n;
  for (const value of ["2", "3"]) assert.ok(queue.lockQueue.change(utf8("lock/a"), revision, utf8(value)));
  assert.is(queue.lockQueue.change(utf8("lock/a"), revision + 1n, utf8("4")), false);
  queue.lockQueue.remove(utf8("lock/a"), revision + 1n);
  queue.lockQueue.remove(utf8("lock/a"), revision);
  assert.equal([await next(), await next(), await next(), await next()], ["a=2", "a=3", "b=1", ""]);
  queue.change("other=1");
  assert.is(await next(), "");
  aborter.abort();
  await over;
});

test("200 wait for a name, each gets it, and nothing of them is left", async () => {
  const queue = new Queue(200);
  for (let id = 10n; id < 210n; id++) queue.ask(id);
  let got = 0;
  for (let key = await queue.next(); key !== ""; key = await queue.next()) {
    got++;
    queue.lockQueue.remove(utf8(key));
  }
  assert.is(got, 200);
  const { claims } = queue.lockQueue as unknown as { claims: { size: number } };
  const { listeners } = queue.changes as unknown as { listeners: { size: number } };
  assert.equal([claims.size, listeners.size], [0, 0]);
});

test.run();
