/** Leases: when they end, what ends with them, and what a restart keeps. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { ENDS_PER_TICK } from "../../../../src/pd/server/etcd/lessor.js";
import { EtcdParts, TEST_LEASES_MAX } from "../../../support/pd/etcd_parts.js";

function put(parts: EtcdParts, key: string, lease: bigint): void {
  parts.store.put(utf8(key), utf8("1"), lease);
  void parts.kvWriter.save(parts.store.commit());
}

const keysOf = ({ store }: EtcdParts, lease: bigint): string[] => store.keysOf(lease).map((key) => utf8Decode(key));

/** Lets time pass, in ticks as PD has them. */
function pass(parts: EtcdParts, seconds: number): void {
  for (let tick = 0; tick < seconds * 20; tick++) {
    parts.nowMs += 50;
    parts.lessor.tick();
  }
}

test("a lease ends with its keys, as one revision, unless it is renewed", () => {
  const parts = new EtcdParts();
  const { lessor, store } = parts;
  lessor.grant(1n, 5n);
  lessor.grant(2n, 5n);
  for (const key of ["a", "b"]) put(parts, key, 1n);
  put(parts, "c", 2n);
  pass(parts, 4);
  assert.is(lessor.renew(2n)?.ttlSeconds, 5n);
  assert.is(lessor.find(1n)?.leftSeconds, 1n);
  pass(parts, 2);
  assert.equal([lessor.has(1n), lessor.has(2n)], [false, true]);
  assert.equal([parts.at(store.revision), store.revision], ["c=1", 5n]);
  pass(parts, 4);
  assert.equal([parts.at(6n), store.revision, lessor.all()], ["", 6n, []]);
  assert.is(lessor.renew(1n), undefined);
  assert.is(lessor.revoke(1n), false);
});

test("a key belongs to the lease of its last put", () => {
  const parts = new EtcdParts();
  const { lessor, store } = parts;
  for (const id of [1n, -2n]) lessor.grant(id, 60n);
  put(parts, "a", 1n);
  put(parts, "b", 1n);
  put(parts, "a", -2n);
  put(parts, "b", 0n);
  assert.equal([keysOf(parts, 1n), keysOf(parts, -2n)], [[], ["a"]]);
  lessor.revoke(1n);
  assert.is(parts.at(store.revision), "a=1 b=1");
  lessor.revoke(-2n);
  assert.is(parts.at(store.revision), "b=1");
});

test("after a restart leases live on, begin their time anew and keep their keys", async () => {
  const before = new EtcdParts();
  before.lessor.grant(-5n, 10n);
  before.lessor.grant(7n, 10n);
  put(before, "a", -5n);
  pass(before, 8);
  before.lessor.revoke(7n);
  await before.settle();
  const after = new EtcdParts(before.kv);
  assert.equal(after.lessor.find(-5n), {
    lease: { id: -5n, ttlSeconds: 10n, endMs: 10_000 },
    leftSeconds: 10n,
  });
  assert.equal([after.lessor.has(7n), keysOf(after, -5n)], [false, ["a"]]);
  pass(after, 10);
  assert.is(after.at(after.store.revision), "");
});

test("ids and times are checked, and an id is found whatever the random source says", () => {
  const { lessor } = new EtcdParts();
  const ids = [1, 2, 3].map(() => lessor.grant(0n, 60n).id);
  assert.is(new Set(ids).size, 3);
  assert.is(lessor.grant(9n, -1n).ttlSeconds, 2n);
  assert.throws(() => lessor.grant(9n, 60n), /lease already exists/);
  assert.throws(() => lessor.grant(10n, 9_000_000_001n), /too large lease TTL/);
});

test("leases that are granted and revoked leave nothing behind; too many are refused", () => {
  const { lessor } = new EtcdParts();
  for (let round = 0; round < 1000; round++) {
    lessor.grant(1n, 1_000_000n);
    lessor.revoke(1n);
  }
  const { ends } = lessor as unknown as { ends: { length: number } };
  assert.ok(ends.length <= 2 * ENDS_PER_TICK, `${ends.length}`);
  for (let id = 1n; id <= BigInt(TEST_LEASES_MAX); id++) lessor.grant(id, 60n);
  assert.throws(() => lessor.grant(0n, 60n), /database space exceeded/);
});

test("leases that end together end some in each tick", () => {
  const parts = new EtcdParts();
  for (let id = 1n; id <= 1000n; id++) parts.lessor.grant(id, 5n);
  pass(parts, 5);
  assert.is(parts.lessor.all().length, 1000 - ENDS_PER_TICK);
  pass(parts, 5);
  assert.is(parts.lessor.all().length, 0);
});

test.run();
