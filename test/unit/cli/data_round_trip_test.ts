/**
 * Whatever is exported can be imported: random pairs, and pairs at every limit, in all formats.
 * @alone
 */
import { gzipSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, LIMITS, MIB, type Prng } from "../../../src/base/index.js";
import {
  type DataPair,
  EXPIRES_MAX,
  FORMAT_NAMES,
  FORMATS,
  type FormatName,
} from "../../../src/tools/import_export/format/index.js";
import { chunksOf, NOW, readFileAs } from "../../support/client/files.js";
import { testPrng } from "../../support/seeds.js";

/** What means something to one of the formats, or to the search for the kind of a file. */
const PIECES = [
  ...[...`"',;|\t\r\n \\=+-@{}[]:\0\x1b\x7f\x85\xa0\u2028\ufeff\u3000＝é😀`],
  ...["key", "value", "ttl", "key,value", "null", "sep=;", "-1", "txn", "ustar ", "\\u0041"],
].map((text) => Buffer.from(text));
const EXPIRIES = [0, 0, 1, NOW, 253_402_300_799, 253_402_300_800, 1e15, EXPIRES_MAX];

function pick<T>(prng: Prng, list: readonly T[]): T {
  return list[prng.below(list.length)] as T;
}

function randomBytes(prng: Prng, least: number): Buffer {
  const piece = (): Buffer => (prng.below(20) > 0 ? pick(prng, PIECES) : Buffer.of(prng.below(256)));
  return Buffer.concat(Array.from({ length: least + prng.below(4) }, piece));
}

interface Way {
  readonly isTxn?: boolean;
  readonly isPacked?: boolean;
  readonly chunkBytes?: number;
}

async function assertComesBack(format: FormatName, pairs: readonly DataPair[], way: Way = {}) {
  const encoder = FORMATS[format][way.isTxn === true ? "txnEncoder" : "encoder"];
  const parts = [encoder.head];
  for (let at = 0; at < pairs.length; at += 7) parts.push(await encoder.encode(pairs.slice(at, at + 7)));
  parts.push(await encoder.end({ pairs: pairs.length, bytes: 0, checksum: 0n }));
  const file = way.isPacked === true ? gzipSync(Buffer.concat(parts)) : Buffer.concat(parts);
  const found = await readFileAs("-", chunksOf(file, way.chunkBytes ?? 1 << 18));
  assert.equal([found.refusal, found.notes, found.pairs.length], [undefined, [], pairs.length]);
  for (const [i, { expires, isTxn = false, key, value }] of found.pairs.entries()) {
    const given = pairs[i] as DataPair;
    assert.equal(
      [compareBytes(key, given.key), Buffer.compare(value, given.value), expires, isTxn],
      [0, 0, given.expires, way.isTxn === true],
      `pair ${i}, key ${Buffer.from(given.key).toString("hex", 0, 40)}`,
    );
  }
}

for (const format of FORMAT_NAMES) {
  test(`${format}: random pairs come back, packed or not, of either kind`, async () => {
    const prng = testPrng(24);
    for (let round = 0; round < 60; round++) {
      const pairs = Array.from({ length: round === 0 ? 0 : prng.below(100) }, () => ({
        key: randomBytes(prng, 1),
        value: randomBytes(prng, 0),
        expires: pick(prng, EXPIRIES),
      }));
      const [isTxn, isPacked] = [prng.below(2) === 0, prng.below(4) === 0];
      await assertComesBack(format, pairs, { isTxn, isPacked, chunkBytes: 1 + prng.below(999) });
    }
  });

  test(`${format}: the longest key and the largest value come back, whatever they hold`, async () => {
    // Base64, the longest escapes of JSON, doubled quotes, and what patterns of CSV run over.
    const fills = { jsonl: [0xff, 0x01], csv: [0xff, '"', "'", " "], binary: [0xff] }[format];
    for (const fill of fills) {
      const key = Buffer.alloc(64 << 10, fill);
      const value = Buffer.alloc(LIMITS.raftEntrySizeMaxBytes, fill);
      await assertComesBack(format, [{ key, value, expires: EXPIRES_MAX }]);
    }
  });
}

test("with a raised limit of the stores, an export writes only what an import reads", async () => {
  const pairOf = (bytes: number): DataPair => ({
    key: Buffer.of(1),
    value: Buffer.alloc(bytes),
    expires: 0,
  });
  await assertComesBack("jsonl", [pairOf(11 * MIB)]);
  await assertComesBack("csv", [pairOf(47 * MIB - 1)]);
  await assertComesBack("binary", [pairOf(126 * MIB)]);
  for (const [format, mib] of [
    ["jsonl", 47],
    ["csv", 47],
  ] as const) {
    const encode = async () => FORMATS[format].encoder.encode([pairOf(mib * MIB)]);
    const outcome = await encode().then(() => "written", String);
    assert.match(outcome, `at most ${mib} MiB`);
  }
});

test.run();
