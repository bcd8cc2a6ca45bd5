/**
 * Values of transactions that expire, through the client, in both key modes and each way to commit.
 * @variants REQUEST_BATCH=on,off
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { type Client, KeyExistsError, WriteConflictError } from "../../../../src/client/index.js";
import { scanWithExpiry } from "../../../../src/client/internal.js";
import { TS_MAX } from "../../../../src/format/codec/index.js";
import { finite } from "../../../support/client/ttl.js";
import { boundaryAt, KEY_MODES } from "../../../support/key_modes.js";
import { passSeconds } from "../../../support/time/cluster_time.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { DirectWire, failure, onTxnCluster, pairs, text, Wire } from "../../../support/txn/cluster.js";

const TTL = { ttlSeconds: 1000 };
const LONG = "x".repeat(300);
const WAYS = {
  "1PC": {},
  "2PC": { onePc: false, asyncCommit: false },
};

/** Returns a TTL in thousands of seconds. */
const about = (seconds: number | undefined): number | undefined => seconds && Math.ceil(seconds / 1000);

/** Returns the pairs with a prefix, after checking that all ways to read agree. */
async function seen(client: Client, prefix: string, names: string, ts?: bigint): Promise<string[]> {
  const snapshot = await client.snapshot(ts);
  const keys = [...names].map((name) => prefix + name);
  const shown = (values: readonly (Uint8Array | undefined)[]): string[] =>
    values.flatMap((value, i) => (value === undefined ? [] : [`${keys[i]}=${text(value)}`]));
  const found = await pairs(snapshot.scan({ prefix }));
  assert.equal((await pairs(snapshot.reverseScan({ prefix }))).reverse(), found, "reverse scan");
  assert.equal(await pairs(snapshot.scan({ prefix, pageSize: 1 })), found, "scan in pages");
  assert.is((await pairs(snapshot.scan({ prefix, keyOnly: true }))).length, found.length, "keys");
  assert.equal(shown(await snapshot.batchGet(keys)), found, "batch get");
  assert.equal(shown(await Promise.all(keys.map((key) => snapshot.get(key)))), found, "gets");
  snapshot.close();
  return found.map((pair) => pair.slice(prefix.length).replace(LONG, "long"));
}

function suiteOf(mode: "V1" | "V2") {
  const test = suite(`expiry in transactions, ${mode}`);
  const clock = new HeldClock();
  const run = onTxnCluster(test, { clock, config: { ...KEY_MODES[mode], "gc.life-time": "100h" } });
  const config = { apiVersion: mode };

  test("a value is gone from its expiry on, hides older ones, and old snapshots keep it", () =>
    run(async ({ cluster, connect }) => {
      const client = await connect(config, new DirectWire());
      for (const way of Object.keys(WAYS)) await cluster.splitAt(boundaryAt(mode, "txn", `${way}/true/c`));
      const written = [];
      for (const [way, options] of Object.entries(WAYS)) {
        for (const pessimistic of [false, true]) {
          const p = `${way}/${pessimistic}/`;
          await client.transaction((txn) => txn.put(`${p}b`, "old"));
          const txn = await client.begin({ pessimistic, ...options });
          await txn.put(`${p}a`, "stays");
          await txn.put(`${p}b`, "new", TTL);
          await txn.insert(`${p}c`, LONG, TTL);
          await txn.put(`${p}d`, "later", { ttlSeconds: 5000 });
          await txn.commit();
          for await (const { expiresTs } of scanWithExpiry(await client.snapshot(), { prefix: utf8(`${p}b`) }, 1))
            written.push({ p, expiresTs });
        }
      }
      assert.is(written.length, 4);
      const all = ["a=stays", "b=new", "c=long", "d=later"];
      for (const { p } of written) assert.equal(await seen(client, p, "abcd", TS_MAX), all, p);
      await passSeconds(clock, client, 1001);
      for (const { expiresTs, p } of written) {
        assert.equal(await seen(client, p, "abcd", expiresTs - 1n), all, p);
        for (const ts of [expiresTs, undefined, TS_MAX]) {
          assert.equal(await seen(client, p, "abcd", ts), ["a=stays", "d=later"], `${p} at ${ts}`);
        }
        for (const ts of [undefined, TS_MAX]) {
          const snapshot = await client.snapshot(ts);
          const ttls = await Promise.all([..."abd"].map((name) => snapshot.ttl(p + name)));
          assert.equal(ttls.map(about), [Infinity, undefined, 4], p);
        }
      }
    }));

  for (const pessimistic of [false, true]) {
    const kind = pessimistic ? "pessimistic" : "optimistic";

    test(`${kind}: expire sets and removes, a put removes, and own writes count`, () =>
      run(async ({ connect }) => {
        const client = await connect(config);
        const p = `${kind}/set/`;
        const inTxn = await client.begin({ pessimistic });
        const own = inTxn.text;
        await own.put(`${p}a`, LONG);
        for (const name of "bcd") await own.put(p + name, "1", TTL);
        await own.put(`${p}e`, "1");
        assert.equal([await own.ttl(`${p}a`), await own.ttl(`${p}b`)], [Infinity, 1000]);
        assert.is(await own.expire(`${p}e`, 3000), true);
        await own.put(`${p}f`, "1", TTL);
        await own.delete(`${p}f`);
        assert.equal([await own.expire(`${p}f`, 5), await own.ttl(`${p}f`)], [false, undefined]);
        await own.commit();
        await client.transaction(
          async (txn) => {
            assert.equal(
              [await txn.expire(`${p}a`, 1000), await txn.expire(`${p}b`, null), await txn.expire(`${p}g`, 5)],
              [true, true, false],
            );
            await txn.put(`${p}c`, "2");
            assert.is(about(await txn.json.ttl(`${p}e`)), 3);
          },
          { pessimistic },
        );
        assert.is((await seen(client, p, "abcdefg"))[0], "a=long");
        await passSeconds(clock, client, 1001);
        assert.equal(await seen(client, p, "abcdefg"), ["b=1", "c=2", "e=1"]);
        const renewed = client.transaction((txn) => txn.expire(`${p}d`, 1000), { pessimistic });
        assert.is(await renewed, false, "an expired value does not come back");
      }));

    test(`${kind}: an insert fails until the value has expired`, () =>
      run(async ({ connect }) => {
        const client = await connect(config);
        const key = `${kind}/lease`;
        const take = (owner: string): Promise<void> =>
          client.transaction((txn) => txn.insert(key, owner, TTL), {
            pessimistic,
            assertions: "strict",
          });
        await take("one");
        assert.instance(await failure(take("two")), KeyExistsError);
        await passSeconds(clock, client, 1001);
        await take("two");
        assert.is(text(await (await client.snapshot()).get(key)), "two");
      }));
  }

  test("snapshot isolation keeps its snapshot, its locks read the present, and seconds count from its commit", () =>
    run(async ({ connect }) => {
      const client = await connect({ ...config, isolation: "snapshot" });
      await client.transaction(async (txn) => {
        for (const name of "abc") await txn.put(`slow/${name}`, "1", TTL);
      });
      const [reader, locker, inserter] = await Promise.all([
        client.begin(),
        client.begin({ pessimistic: true }),
        client.begin({ pessimistic: true, assertions: "strict" }),
      ]);
      await reader.put("slow/d", "1", TTL);
      await passSeconds(clock, client, 1001);
      assert.equal(await pairs(reader.scan({ prefix: "slow/c" })), ["slow/c=1"]);
      assert.is(text(await reader.get("slow/d")), "1");
      assert.is(await locker.getForUpdate("slow/a"), undefined);
      await inserter.insert("slow/b", "2");
      await Promise.all([reader.commit(), locker.commit(), inserter.commit()]);
      assert.equal(await seen(client, "slow/", "abcd"), ["b=2", "d=1"]);
    }));

  test("expire conflicts with a write of another transaction, and checks its argument", () =>
    run(async ({ connect }) => {
      const client = await connect(config);
      await client.transaction((txn) => txn.put("both", "1"));
      const txn = await client.begin();
      for (const wrong of [-1, 0, "5", undefined, Number.NaN]) {
        const { message } = await failure(txn.expire("both", wrong as number));
        assert.match(message, /^seconds\b.*or Infinity for no expiry/);
      }
      await txn.expire("both", 1000);
      await client.transaction((other) => other.put("both", "2"));
      assert.instance(await failure(txn.commit()), WriteConflictError);
      await client.transaction((other) => other.expire("both", Number.MAX_SAFE_INTEGER));
      assert.ok(finite(await (await client.snapshot()).ttl("both")) > 1e10);
    }));

  test("a store that does not keep expiries gets none, and the commit is refused", () =>
    run(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect(config, wire);
      const write = (pessimistic: boolean): Promise<void> =>
        client.transaction((txn) => txn.put("refused", "1", TTL), { pessimistic });
      const isRefused = async (pessimistic: boolean): Promise<void> => {
        const { code, message } = await failure(write(pessimistic));
        assert.is(code, "RUTILE:Client:Refused");
        assert.match(message, /is not committed.*which the store does not support/);
      };
      // TiKV skips the field of the question, so its answer lacks the other one.
      wire.answer("Get", (response) => void Object.assign(response, { keepsExpiry: false }));
      await isRefused(false);
      await isRefused(true);
      assert.is(wire.sent("Prewrite"), 0);
      assert.equal(await seen(client, "refused", ""), []);
      wire.answer("Get", () => {});
      await write(false);
      const asked = wire.sent("Get");
      await write(true);
      assert.is(wire.sent("Get"), asked, "a yes is remembered");
    }));

  return test;
}

// Stores of V1 with TTL have no transactions.
for (const mode of ["V1", "V2"] as const) suiteOf(mode).run();
