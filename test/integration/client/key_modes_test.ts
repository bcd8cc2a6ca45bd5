/**
 * Limits on ranges, the expiry of counters and the options of a client, in each key mode.
 *
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect } from "../../../src/client/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { finite } from "../../support/client/ttl.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const logKey = (i: number): string => `log/${String(i).padStart(4, "0")}`;

for (const mode of ["V1", "V1TTL", "V2"] as const) {
  let started: Awaited<ReturnType<typeof startTxnCluster>>;
  let client: Client;
  let pdEndpoints: readonly string[];

  setUp(test, async () => {
    started = await startTxnCluster({ config: KEY_MODES[mode] });
    ({ pdEndpoints } = started.cluster);
    client = await connect(pdEndpoints, PATIENT);
  });
  test.after(async () => {
    await client.close();
    await started.stop();
  });

  test(`${mode}: a limit keeps a call to the first keys of its range, page after page`, async () => {
    await client.batchPut(Array.from({ length: 2500 }, (_, i) => ({ key: logKey(i), value: "x" })));
    if (mode !== "V2") await started.cluster.splitAt(logKey(700));
    const prefix = "log/";
    for (const limit of [0, 1, 700, 1024, 2100]) {
      assert.is(await client.count({ prefix, limit }), limit);
      const first = await client.checksum(prefix, logKey(limit));
      assert.equal(await client.checksum({ prefix, limit }), first);
    }
    assert.is(await client.count({ prefix, limit: 9000 }), 2500);
    assert.is(await client.count(logKey(10), logKey(20)), 10);
    await client.deleteRange({ prefix, limit: 0 });
    await client.deleteRange({ prefix, limit: 2 });
    await client.deleteRange({ prefix }, { limit: 2000 });
    await client.deleteRange(prefix, "", { limit: 8 });
    const scan = client.text.scan({ prefix }, { limit: 1 });
    assert.is((await scan.next()).value?.key, logKey(2010));
    assert.ok((await scan.next()).done);
    const twice = client.deleteRange(prefix, "", { end: logKey(2020) } as never);
    assert.match(await rejection(twice), /InvalidArgument: end is given twice/);
    assert.is(await client.count({ prefix }), 490);
  });

  if (mode !== "V1") {
    test(`${mode}: increments keep the expiry exactly, unless they give one`, async () => {
      const other = await connect({
        pdEndpoints,
        apiVersion: mode === "V2" ? mode : "V1",
      });
      const nowSeconds = (): number => Math.floor(Date.now() / 1000);
      await client.put("visits", "0", { ttlSeconds: 600 });
      const latest = nowSeconds() + 600;
      // A TTL that is read and written again grows whenever a second begins between the two.
      started.cluster.delayRequests(1000, { method: "RawCompareAndSwap" });
      await Promise.all([client.increment("visits"), other.increment("visits")]);
      started.cluster.clearRequestFaults();
      const asked = nowSeconds();
      const ttl = finite(await client.ttl("visits"));
      assert.ok(ttl > 0 && asked + ttl <= latest, `${ttl} s are left of ${latest - asked}`);
      await Promise.all([other.increment("visits", 1, { ttlSeconds: 9000 }), other.increment("visits")]);
      assert.ok(finite(await client.ttl("visits")) > 8000);
      await other.increment("visits", 1, { ttlSeconds: Infinity });
      assert.is(await client.ttl("visits"), Infinity);
      await client.put("visits", "5", { ttlSeconds: 600 });
      await client.delete("visits");
      assert.equal([await other.increment("visits"), await client.ttl("visits")], [1, Infinity]);
      await other.close();
    });
  }

  if (mode !== "V2") {
    test(`${mode}: a keyspace is refused where there are none`, async () => {
      const asked = connect(`rutile://${pdEndpoints[0]}/shop`, PATIENT);
      assert.match(await rejection(asked), /InvalidArgument: keyspace: API V1\w* has no keyspace "shop"/);
    });

    test(`${mode}: a column family is obeyed or refused`, async () => {
      const other = await connect(pdEndpoints, { ...PATIENT, cf: "write" });
      await other.put("log/other", "1");
      assert.equal([await other.increment("log/other"), await other.count({ prefix: "log/" })], [2, 1]);
      assert.match(await rejection(other.checksum({})), /InvalidArgument: cf: /);
      assert.match(await rejection(other.begin()), /InvalidArgument: cf: /);
      await other.close();
    });
  }
}

test.run();
