/**
 * A serializable transaction commits if and only if nothing that it has read has changed. V1 runs on one store,
 * and V2 on three, with the keys that are read and written in different Regions.
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import type { Client, Transaction } from "../../../../src/client/index.js";
import { KeyExistsError } from "../../../../src/client/txn/errors.js";
import { rejection } from "../../../support/client/cluster.js";
import { boundaryAt, KEY_MODES } from "../../../support/key_modes.js";
import { setUp } from "../../../support/set_up.js";
import { passSeconds } from "../../../support/time/cluster_time.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { DirectWire, onTxnCluster, text, Wire } from "../../../support/txn/cluster.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

/** Each case has the keys b, d and f behind its own prefix. */
type Call = (txn: Transaction, p: string) => Promise<unknown>;

const CONFLICT = /^KV:Storage:WriteConflict/;

/** Reads, and the keys of "abcdefg" that each depends on. */
const READS: readonly (readonly [Call, string])[] = [
  [(txn, p) => txn.get(`${p}b`), "b"],
  [(txn, p) => txn.ttl(`${p}c`), "c"],
  [(txn, p) => txn.batchGet([`${p}a`, `${p}d`]), "ad"],
  [(txn, prefix) => txn.scan({ prefix, pageSize: 1 }).toArray(), "abcdefg"],
  [(txn, prefix) => txn.scan({ prefix, limit: 2, keyOnly: true }).toArray(), "abcd"],
  [(txn, prefix) => txn.reverseScan({ prefix }).next(), "fg"],
  [(txn, p) => txn.scan({ after: `${p}b`, end: `${p}d` }).toArray(), "c"],
];

let cases = 0;

async function filled(client: Client, ttlSeconds = Infinity): Promise<string> {
  const p = `read/${cases++}/`;
  await client.transaction((txn) => Promise.all([..."bdf"].map((it) => txn.put(p + it, "1", { ttlSeconds }))));
  return p;
}

function suiteOf(mode: "V1" | "V2", stores: number) {
  const test = suite(`serializable, ${mode}`);
  const clock = new HeldClock();
  const run = onTxnCluster(test, {
    clock,
    stores,
    config: { ...KEY_MODES[mode], "gc.life-time": "100h" },
  });
  const config = { apiVersion: mode, isolation: "serializable" } as const;
  setUp(test, () => run(async ({ cluster }) => void (await cluster.splitAt(boundaryAt(mode, "txn", "seat")))));

  for (const pessimistic of [false, true]) {
    test(`pessimistic ${pessimistic}: exactly the changes of what was read are conflicts`, () =>
      run(async ({ connect }) => {
        const client = await connect(config);
        const check = async (read: Call, name: string, isRead: boolean): Promise<void> => {
          const p = await filled(client);
          const txn = await client.begin({ pessimistic });
          await read(txn, p);
          await client.transaction((it) => (name === "d" ? it.delete(p + name) : it.put(p + name, "2")));
          await txn.put(`write/${p}`, "1");
          assert.match(await rejection(txn.commit()), isRead ? CONFLICT : /^resolved/, `${read}: ${name}`);
          assert.is(await (await client.snapshot()).text.get(`write/${p}`), isRead ? undefined : "1");
        };
        for (const [read, names] of READS) {
          await Promise.all([..."abcdefg"].map((name) => check(read, name, names.includes(name))));
        }
      }));

    test(`pessimistic ${pessimistic}: the expiry of a value that was read is a conflict`, () =>
      run(async ({ connect }) => {
        const client = await connect(config);
        const calls: Call[] = [
          (txn, p) => txn.get(`${p}d`),
          (txn, p) => txn.get(`${p}b`),
          (txn, p) => txn.batchGet([`${p}b`]),
          (txn, p) => txn.getForUpdate(`${p}d`),
          (txn, p) => txn.expire(`${p}b`, null),
          (txn, prefix) => txn.scan({ prefix }).toArray(),
        ];
        const begun = [];
        for (const ttlSeconds of [1000, 5000]) {
          for (const call of calls) {
            const p = await filled(client, ttlSeconds);
            const txn = await client.begin({ pessimistic });
            await call(txn, p);
            await txn.put(`${p}b`, "2");
            begun.push({ txn, call, end: ttlSeconds === 1000 ? CONFLICT : /^resolved/ });
          }
        }
        await passSeconds(clock, client, 1001);
        for (const { call, end, txn } of begun) assert.match(await rejection(txn.commit()), end, `${call}`);
      }));

    test(`pessimistic ${pessimistic}: ten that book a seat if fewer than three are taken book three`, () =>
      run(async ({ connect }) => {
        const clients = [await connect(config), await connect(config)];
        const prefix = `seat/${pessimistic}/`;
        const book = async (txn: Transaction, i: number): Promise<boolean> => {
          const isFree = (await txn.scan({ prefix }).toArray()).length < 3;
          if (isFree) await Promise.all([txn.put(prefix + i, "1"), txn.put(`guest/${i}`, "1")]);
          return isFree;
        };
        const booked = await Promise.all(
          Array.from({ length: 10 }, (_, i) => clients[i % 2]?.transaction((txn) => book(txn, i), { pessimistic })),
        );
        assert.is(booked.filter(Boolean).length, 3);
      }));
  }

  test("a change that is still a lock is a conflict, also behind a page of locks that change nothing", () =>
    run(async ({ connect }) => {
      const wire = new Wire();
      const [client, rival] = [await connect(config), await connect(config, wire)];
      const reads = [
        (txn: Transaction, prefix: string) => txn.count({ prefix }),
        (txn: Transaction, prefix: string) => txn.get(`${prefix}z`),
      ];
      for (const [i, read] of reads.entries()) {
        const prefix = `unfinished/${i}/`;
        const [older, txn] = [await rival.begin(), await client.begin()];
        await read(txn, prefix);
        await txn.put("write/unfinished", "1");
        await older.batchDelete(Array.from({ length: 300 }, (_, n) => `${prefix}${n}`));
        await older.batchPut(["primary", `${prefix}z`].map((key) => ({ key, value: "1" })));
        // Only the primary's Region is committed, until the check has ended.
        const checked = Promise.withResolvers<void>();
        wire.before = (command, request) =>
          command === "Commit" && !text(Object(request).keys[0])?.endsWith("primary") ? checked.promise : undefined;
        await older.commit();
        const outcome = await rejection(txn.commit()).finally(checked.resolve);
        assert.match(outcome, CONFLICT);
        assert.match(outcome, `${prefix}z`);
      }
    }));

  test("a pessimistic insert tells of no key that the snapshot lacks", () =>
    run(async ({ connect }) => {
      const client = await connect(config);
      const p = await filled(client);
      let runs = 0;
      const look = async (txn: Transaction): Promise<unknown> => {
        const b = await txn.text.get(`${p}b`);
        if (runs++ === 0) {
          await elsewhere(() => client.transaction((it) => Promise.all([it.delete(`${p}b`), it.put(`${p}c`, "1")])));
        }
        const hasC = await txn.insert(`${p}c`, "2").then(
          () => false,
          (error: unknown) => error instanceof KeyExistsError || Promise.reject(error),
        );
        return { hasB: b !== undefined, hasC };
      };
      // The two keys never exist together.
      assert.equal(await client.transaction(look, { pessimistic: true }), {
        hasB: false,
        hasC: true,
      });
    }));

  test("only reads of keys that are not written cost requests, and only with this isolation", () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const client = await connect(config, wire);
      const p = await filled(client);
      const readsOf = async (written: string, options = {}): Promise<number> => {
        const txn = await client.begin(options);
        await txn.batchGet([`${p}b`, `${p}d`]);
        for (const name of written) await txn.put(p + name, "2");
        wire.log.length = 0;
        await txn.commit();
        return written === "" ? wire.log.length : wire.sent("Get") + wire.sent("BatchGet");
      };
      assert.equal([await readsOf(""), await readsOf("bd")], [0, 0]);
      assert.equal(wire.log, ["DirectPrewrite"]);
      assert.is(await readsOf("b", { isolation: "snapshot" }), 0);
      assert.ok((await readsOf("b")) > 0);
    }));

  return test;
}

suiteOf("V1", 1).run();
suiteOf("V2", 3).run();
