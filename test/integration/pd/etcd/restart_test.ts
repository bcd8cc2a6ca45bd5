/**
 * The etcd API across restarts and versions: watches go on from their revision without loss, leases live
 * on with their keys, and nobody gets a history with a gap. @alone
 * @full
 */

import { cpSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { type PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { EtcdWatch } from "../../../support/pd/etcd_watch.js";
import { startStores } from "../../../support/pd/leader.js";
import { spawnPd } from "../../../support/pd/process.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { tmpDir } from "../../../support/tmp.js";

const KV = "etcdserverpb.KV";
const LEASE = "etcdserverpb.Lease";
/** Written by the first version that had the etcd API, which kept no history. */
const FIXTURE = fileURLToPath(new URL("../../../../../../test/fixtures/pd", import.meta.url));

const put = (client: PdTestClient, key: string, value: string, lease = 0) =>
  client.callRaw(KV, "Put", { key: utf8(key), value: utf8(value), lease });

async function contentOf(client: PdTestClient): Promise<string> {
  const all = { key: utf8("\0"), rangeEnd: utf8("\0") };
  const { kvs } = await client.callRaw(KV, "Range", all);
  return kvs.map(({ key, value }) => `${utf8Decode(key)}=${utf8Decode(value)}`).join(" ");
}

test("after kill -9 a watch goes on from its revision: nothing is lost, nothing that it saw is undone", async () => {
  const dataDir = tmpDir("pd-etcd-watch");
  /** What the watches saw: the value of each revision. */
  const seen = new Map<bigint, string>();
  const acknowledged = new Map<bigint, string>();
  let next = 2n;
  const faults: string[] = [];
  for (let round = 0; round < 3; round++) {
    const child = await spawnPd(dataDir, 0);
    const stream = child.client.duplex("etcdserverpb.Watch", "Watch");
    stream.on("error", () => {});
    stream.on("data", ({ events, header }) => {
      for (const { kv } of events) {
        const revision = toBigInt(kv?.modRevision ?? 0);
        if (revision !== next) faults.push(`${revision} instead of ${next}`);
        seen.set(revision, utf8Decode(kv?.value ?? new Uint8Array(0)));
        next = revision + 1n;
      }
      if (toBigInt(header?.revision ?? 0) + 1n < next) faults.push(`the header is behind ${next}`);
    });
    stream.write({ createRequest: { key: utf8("k"), startRevision: String(next) as never } });
    for (let count = 0; ; count++) {
      if (count === 40) child.process.kill();
      const value = `${round}/${count}`;
      const answer = await put(child.client, "k", value).catch(() => undefined);
      if (answer === undefined) break;
      acknowledged.set(toBigInt(answer.header?.revision ?? 0), value);
    }
    await child.process.exited;
    child.client.close();
  }
  const child = await spawnPd(dataDir, 0);
  const watch = new EtcdWatch(child.client);
  watch.create("k", { startRevision: 2 });
  const { header } = await put(child.client, "k", "last");
  const lines = await watch.take(0, Number(header?.revision));
  child.process.kill();
  watch.close();
  child.client.close();
  assert.equal(faults, []);
  const valueAt = (revision: bigint): string | undefined => /^put k=(\S+)/.exec(lines[Number(revision) - 1] ?? "")?.[1];
  assert.ok(acknowledged.size >= 120 && seen.size > 0, `${acknowledged.size} ${seen.size}`);
  for (const map of [acknowledged, seen]) {
    for (const [revision, value] of map) assert.is(valueAt(revision), value, `${revision}`);
  }
});

test("leases live on over kill -9 with their keys, and end when nobody renews them", async () => {
  const dataDir = tmpDir("pd-etcd-lease");
  const first = await spawnPd(dataDir, 0);
  for (const [ID, TTL] of [
    [7, 600],

    [9, 600],
  ]) {
    await first.client.callRaw(LEASE, "LeaseGrant", { ID: ID ?? 0, TTL: TTL ?? 0 });
  }
  await put(first.client, "long", "1", 7);
  // On a busy machine the lease may end before it has its key.
  await eventually("a key with a short lease", async () => {
    await first.client.callRaw(LEASE, "LeaseGrant", { ID: -8, TTL: 2 });
    return put(first.client, "short", "1", -8).catch((error: Error) => {
      assert.match(error.message, "requested lease not found");
      return undefined;
    });
  });
  await put(first.client, "revoked", "1", 9);
  await first.client.callRaw(LEASE, "LeaseRevoke", { ID: 9 });
  await first.process.kill();
  first.client.close();
  const { client, process: child } = await spawnPd(dataDir, 0);
  const watch = new EtcdWatch(client);
  watch.create("short", { startRevision: 3 });
  const [, made, gone] = await watch.take(0, 3);
  assert.match(made ?? "", /^put short=1 .*,-8$/);
  assert.match(gone ?? "", /^delete short/);
  assert.is(await contentOf(client), "long=1");
  const alive = await client.callRaw(LEASE, "LeaseTimeToLive", { ID: 7, keys: true });
  assert.equal([Number(alive.grantedTTL), alive.keys.map(utf8Decode)], [600, ["long"]]);
  watch.close();
  client.close();
  child.kill("SIGKILL");
});

test("a directory without history opens with its keys; a watch of its past is told what is gone", async () => {
  const dataDir = tmpDir("pd-etcd-fixture");
  cpSync(FIXTURE, dataDir, { recursive: true });
  for (const [revision, content] of [
    [7, "fruit/apple=red fruit/lemon= owner=sql-1"],
    [8, "fruit/apple=red fruit/lemon= new=1 owner=sql-1"],
  ] as const) {
    const pd = await startTestPd({ options: { dataDir } });
    assert.is(pd.pd.clusterId, 7720613217657798383n);
    assert.is(await contentOf(pd.client), content);
    const [apple] = (await pd.client.callRaw(KV, "Range", { key: utf8("fruit/apple") })).kvs;
    const { createRevision, modRevision, version } = apple ?? {};
    assert.equal([createRevision, modRevision, version].map(Number), [2, 3, 2]);
    const watch = new EtcdWatch(pd.client);
    for (const startRevision of [1, 7]) watch.create("new", { startRevision });
    for (const id of [0, 1]) {
      assert.equal(await watch.take(id, 2), ["created", "canceled, compacted 8"]);
    }
    watch.create("new", { startRevision: 8 });
    if (revision === 7) await put(pd.client, "new", "1");
    assert.equal(await watch.take(2, 2), ["created", "put new=1 8,8,1,0"]);
    watch.close();
    await pd.stop();
  }
});

test("a lease does not age while a new PD waits for its stores", async () => {
  const clock = new FakeClock();
  const options = { dataDir: tmpDir("pd") };
  const start = (waitMs: number) => {
    const callStore = async () => {
      clock.advance(waitMs);
      return "unimplemented" as const;
    };
    return startTestPd({ options, deps: { clock, callStore } });
  };
  let pd = await start(0);
  try {
    await startStores(pd, 1);
    await pd.client.callRaw("rutilepb.PdMarks", "Exchange", {
      header: pd.client.header,
      storeId: 1,
    });
    await pd.client.callRaw(LEASE, "LeaseGrant", { ID: 7, TTL: 2 });
    await pd.stop();
    const stoppedMs = clock.monotonicMs();
    pd = await start(2000);
    assert.is(clock.monotonicMs() - stoppedMs, 2000);
    const left = async () => Number((await pd.client.callRaw(LEASE, "LeaseTimeToLive", { ID: 7 })).TTL);
    assert.is(await left(), 2);
    clock.advance(2000);
    await eventually("the end of the lease", async () => (await left()) === -1);
  } finally {
    await pd.stop();
  }
});

test.run();
