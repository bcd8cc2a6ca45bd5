/**
 * A binary export that moves blocks through the kernel is the file that single pairs give, whatever the pages hold.
 * @full
 */

import { createReadStream } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, MIB, toHex, utf8 } from "../../../src/base/index.js";
import type { Client, KeyRange, Snapshot } from "../../../src/client/index.js";
import { kvrpcpb } from "../../../src/format/pb/index.js";
import { isBlock } from "../../../src/tools/import_export/batch.js";
import { type Batch, exportPairs, type Reader, txnReader } from "../../../src/tools/import_export/index.js";
import { readFileAs } from "../../support/client/files.js";
import { boundaryAt, KEY_MODES } from "../../support/key_modes.js";
import { tmpDir } from "../../support/tmp.js";
import { DirectWire, failure, onTxnCluster, Wire } from "../../support/txn/cluster.js";

const pairsOf = (prefix: string, count: number, bytes: number, ttlSeconds?: number) =>
  Array.from({ length: count }, (_, i) => ({
    key: utf8(`${prefix}${10_000 + i}`),
    value: Buffer.alloc(bytes, `${i},`),
    ttlSeconds: i % 3 === 1 ? ttlSeconds : undefined,
  }));

async function exported(reader: Reader<Batch>, range: KeyRange<Uint8Array>) {
  const path = join(tmpDir("blocks"), "pairs.bin");
  const quiet = { progress: { show() {} }, shareBefore: () => undefined, onResume() {} };
  const plan = { path, format: "binary", isTxn: true, range, identity: "", saveMs: Infinity } as const;
  const done = await exportPairs({ ...plan, ...quiet, open: async () => reader });
  const { pairs, refusal } = await readFileAs(path, createReadStream(path));
  assert.is(refusal, undefined);
  return { ...done, pairs: pairs.map(({ expires, key, value }) => `${toHex(key)} ${expires} ${Buffer.from(value)}`) };
}

/** Compares both ways, and returns the export with the number of pairs that came in blocks. */
async function compared(snapshot: Snapshot, range: KeyRange<Uint8Array>, keepsExpiry = true) {
  const { inBlocks, ...single } = txnReader(snapshot, keepsExpiry);
  assert.ok(inBlocks);
  let packed = 0;
  const read = async function* (part: KeyRange<Uint8Array>) {
    for await (const batch of inBlocks.read(part)) {
      if (isBlock(batch)) packed += batch.pairs;
      yield batch;
    }
  };
  const { pairs, ...done } = await exported({ ...single, inBlocks: { ...inBlocks, read } }, range);
  const { pairs: expectedPairs, ...expected } = await exported(single, range);
  assert.equal(done, expected);
  assert.ok(pairs.join() === expectedPairs.join(), "the files have the same pairs");
  return { ...done, packed };
}

const prefixed = (text: string) => ({ prefix: utf8(text) });
const write = (client: Client, pairs: ReturnType<typeof pairsOf>) => client.transaction((txn) => txn.batchPut(pairs));

function suiteOf(mode: "V1" | "V2") {
  const test = suite(`blocks of exports, ${mode}`);
  const on = onTxnCluster(test, { config: { ...KEY_MODES[mode], "raftstore.raft-entry-max-size": "32MiB" } });
  const config = { apiVersion: mode, requestBytesMax: 32 * MIB, entryBytesMax: 32 * MIB };

  test("all pairs come in blocks: short, empty, long and expiring ones, in several pages and Regions", () =>
    on(async ({ cluster, connect }) => {
      const client = await connect(config);
      const parts = [
        pairsOf("a1", 3000, 20),
        pairsOf("a2", 5, 0),
        pairsOf("a3", 30, 300_000),
        pairsOf("a4", 50, 9, 3600),
      ];
      for (const pairs of parts) await write(client, pairs);
      await cluster.splitAt(boundaryAt(mode, "txn", "a111500"));
      const snapshot = await client.snapshot();
      await write(client, pairsOf("a1", 10, 1));
      const all = await compared(snapshot, prefixed("a"));
      assert.equal([all.totals.pairs, all.packed], [3085, 3085]);
      const timeless = await compared(snapshot, prefixed("a4"), false);
      assert.is(timeless.packed, 50);
      assert.is((await compared(snapshot, prefixed("none"))).totals.pairs, 0);
    }));

  test("a page with a lock, or with a value beyond the kernel's memory, comes as pairs", () =>
    on(async ({ connect }) => {
      const [wire, client] = [new DirectWire(), await connect(config)];
      await write(client, pairsOf("b", 20, 5));
      await write(client, pairsOf("c", 1, 13 * MIB));
      // The commit is decided, but its secondary lock stays.
      const writer = await connect({ ...config, onePc: false }, wire);
      wire.lost.add("Commit");
      await write(writer, pairsOf("b", 2, 7));
      const locked = await compared(await client.snapshot(), prefixed("b"));
      assert.equal([locked.totals.pairs, locked.totals.bytes, locked.packed], [20, 20 * (6 + 5) + 2 * 2, 0]);
      const large = await compared(await client.snapshot(), prefixed("c"));
      assert.equal([large.totals.pairs, large.packed], [1, 0]);
      wire.lost.clear();
    }));

  test("a store that ignores the request for encoded pairs gives the same file", () =>
    on(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect(config, wire);
      await write(client, pairsOf("d", 2000, 5));
      wire.before = (_, request) => void Reflect.deleteProperty(request, "needEncoded");
      const { packed, totals } = await compared(await client.snapshot(), prefixed("d"));
      assert.equal([totals.pairs, packed], [2000, 0]);
    }));

  test("pairs that are cut, hide an error or leave the range are refused", () =>
    on(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect(config, wire);
      await write(client, pairsOf("e", 3, 5));
      const only = (pair: kvrpcpb.IKvPair) => kvrpcpb.ScanResponse.encode({ pairs: [pair] }).finish();
      for (const damage of [
        (bytes: Uint8Array) => bytes.subarray(0, -1),
        (bytes: Uint8Array) => Buffer.concat([bytes, only({ error: { abort: "no" } }), bytes]),
        (bytes: Uint8Array) => Buffer.concat([bytes, only({ key: utf8("z") })]),
        (bytes: Uint8Array) => Buffer.concat([only({ key: EMPTY_BYTES }), bytes]),
      ]) {
        wire.answer("Scan", (response) => Object.assign(response, { encodedPairs: damage(response.encodedPairs) }));
        const { code } = await failure(exported(txnReader(await client.snapshot()), prefixed("e")));
        assert.is(code, "RUTILE:Client:Protocol");
      }
    }));

  return test;
}

suiteOf("V1").run();
suiteOf("V2").run();
