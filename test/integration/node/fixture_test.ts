/**
 * What version 0.2.0 stored stays readable: the directory of `rutile start` with API V2, whose Regions were
 * split and merged, so that it has marks of ids and capabilities; and the exports of its pairs. So does
 * a directory of version 0.3.0 whose transactional values expire, one of `--stores 2`, and a binary export of format 2.
 * @variants ENGINE=rocksdb,librocksdb
 */
import { createReadStream } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8Decode } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { librocksdbPresent } from "../../../src/engine/index.js";
import { FORMATS, type FormatName, formatOf } from "../../../src/tools/import_export/format/index.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { requires } from "../../support/requires.js";

const FIXTURES = fileURLToPath(new URL("../../../../../test/fixtures", import.meta.url));
const binding = process.env.ENGINE === "librocksdb" ? "librocksdb" : "rocksdb";
const PAIRS = ["apple 726564", "pear ff00"];

type Pair = { key: Uint8Array; value: Uint8Array };

const shown = ({ key, value }: Pair): string => `${utf8Decode(key)} ${toHex(value)}`;

async function allOf(scan: AsyncIterable<Pair>): Promise<string[]> {
  const pairs: string[] = [];
  for await (const pair of scan) pairs.push(shown(pair));
  return pairs;
}

test("exports of both kinds give their pairs and their kind", async () => {
  for (const kind of ["raw", "txn"]) {
    for (const ending of ["jsonl", "csv", "bin"]) {
      const path = join(FIXTURES, "exports", `${kind}.${ending}`);
      const decode = FORMATS[formatOf(path) as FormatName].decoder(0);
      const read: string[] = [];
      for await (const pairs of decode(createReadStream(path))) {
        read.push(...pairs.map((pair) => `${pair.isTxn} ${shown(pair)}`));
      }
      // Such JSON Lines look like a user's own.
      const isTxn = kind === "raw" && ending === "jsonl" ? undefined : kind === "txn";
      const expected = PAIRS.map((pair) => `${isTxn} ${pair}`);
      assert.equal(read, expected, path);
    }
  }
});

test("an export of both kinds names the kind of each pair", async () => {
  for (const ending of ["jsonl", "csv", "bin", "2.bin"]) {
    const path = join(FIXTURES, "exports", `both.${ending}`);
    const read: string[] = [];
    for await (const pairs of FORMATS[formatOf(path) as FormatName].decoder(0)(createReadStream(path))) {
      read.push(...pairs.map((pair) => `${pair.isTxn} ${shown(pair)}`));
    }
    const expected = [false, true].flatMap((isTxn) => PAIRS.map((pair) => `${isTxn} ${pair}`));
    assert.equal(read, expected, path);
  }
});

if (binding === "rocksdb" || requires("librocksdb", librocksdbPresent)) {
  test(`the directory opens with ${binding}, and serves its raw and transactional pairs`, async () => {
    const dataDir = copyFixture("start_0_2");
    const node = await startRutile({ dataDir, config: `engine.binding = "${binding}"` });
    try {
      const client = await connect(node.ready.pd, { connectTimeoutMs: 60_000 });
      try {
        assert.equal(await allOf(client.scan({})), PAIRS);
        assert.equal(await client.transaction((txn) => allOf(txn.scan({}))), PAIRS);
        await client.text.put("apple", "green");
        assert.is(await client.text.get("apple"), "green");
      } finally {
        await client.close();
      }
    } finally {
      await node.stop();
    }
  });

  test(`a directory with values that expire opens with ${binding}, and keeps their expiry`, async () => {
    const dataDir = copyFixture("start_0_3");
    const node = await startRutile({ dataDir, config: `engine.binding = "${binding}"` });
    try {
      const client = await connect(node.ready.pd, { connectTimeoutMs: 60_000 });
      try {
        // "gone" has expired above a lasting value. "locked" is committed, but still has its lock.
        const read = await client.text.transaction(async (txn) => {
          const found: [string, number, boolean][] = [];
          for await (const { key, value } of txn.scan({}))
            found.push([key, value.length, (await txn.ttl(key)) !== Infinity]);
          return found;
        });
        assert.equal(read, [
          ["k", 3, true],
          ["locked", 4, true],
          ["long", 300, true],
          ["stays", 3, false],
        ]);
      } finally {
        await client.close();
      }
    } finally {
      await node.stop();
    }
  });

  test(`a directory with a key on each of two stores opens with ${binding}`, async () => {
    const node = await startRutile({ dataDir: copyFixture("start_stores"), config: `engine.binding = "${binding}"` });
    try {
      await using client = await connect(node.ready.pd, { connectTimeoutMs: 60_000 });
      assert.equal(await client.transaction((txn) => allOf(txn.scan({}))), PAIRS);
    } finally {
      await node.stop();
    }
  });
}

test.run();
