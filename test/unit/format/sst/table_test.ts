/**
 * Table files of random shapes come back as they were written. A damaged one is refused by its name, also
 * when its checksums fit the damage.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, keyInRange, nextKey, Prng, TikvError } from "../../../../src/base/index.js";
import { crc32c, loadBackupTables, maskedCrc, type Span, TableReader } from "../../../../src/format/sst/index.js";
import {
  COMPRESSIONS,
  type Entry,
  FILE_NAME,
  randomBytes,
  randomEntries,
  readTable,
  tableOf,
  textOf,
} from "../../../support/backup/tables.js";
import { seedsFrom, testPrng } from "../../../support/seeds.js";

const FUZZ_ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 1500);

/** Returns the entries, or undefined after a refusal that names the file. */
async function entriesOrRefusal(file: Uint8Array): Promise<Entry[] | undefined> {
  try {
    return (await readTable(file)).entries;
  } catch (error) {
    if (error instanceof TikvError && error.message.includes(FILE_NAME)) return undefined;
    throw error;
  }
}

test("a table gives back its entries, all of them or those of a range", async () => {
  for (const seed of seedsFrom(1, 30)) {
    const prng = new Prng(BigInt(seed));
    const entries = randomEntries(prng);
    const file = await tableOf(entries, prng.pick(COMPRESSIONS));
    assert.ok(textOf((await readTable(file)).entries) === textOf(entries), "all entries");
    const bound = (): Uint8Array => {
      const [key] = prng.pick(entries);
      return prng.pick([key, key, nextKey(key), key.subarray(0, -1), EMPTY_BYTES]);
    };
    for (const isEndExclusive of [true, false, true, false]) {
      const range = { start: bound(), end: bound() };
      const end = isEndExclusive || range.end.length === 0 ? range.end : nextKey(range.end);
      const wanted = entries.filter(([key]) => keyInRange(key, range.start, end));
      const read = await readTable(file, { range, isEndExclusive });
      assert.ok(textOf(read.entries) === textOf(wanted), "the entries of a range");
    }
  }
});

test("of a large table, only the index and the blocks of the range are fetched", async () => {
  const prng = testPrng(1);
  const entries = Array.from(
    { length: 1000 },
    (_, i): Entry => [Buffer.from(`k${1000 + i}`), randomBytes(prng, 1000, 256)],
  );
  const file = await tableOf(entries);
  const range = { start: Buffer.from("k1500"), end: Buffer.from("k1510") };
  const { entries: found, fetched } = await readTable(file, { range });
  assert.is(found.length, 11);
  assert.ok(fetched < file.length / 10, `${fetched} of ${file.length} bytes`);
});

test("each flipped byte and each cut is refused, or changes nothing", async () => {
  const entries = Array.from(
    { length: 20 },
    (_, i): Entry => [Buffer.from(`key${10 + i}`), Buffer.from("value".repeat(i))],
  );
  const file = await tableOf(entries);
  let harmless = 0;
  for (let at = 0; at < file.length; at++) {
    assert.is(await entriesOrRefusal(file.subarray(0, at)), undefined, `cut at ${at}`);
    const flipped = Buffer.from(file);
    flipped[at] = (flipped[at] as number) ^ (1 << (at % 8));
    const read = await entriesOrRefusal(flipped);
    if (read === undefined) continue;
    assert.is(textOf(read), textOf(entries), `byte ${at}`);
    harmless++;
  }
  assert.ok(harmless < 40, "only the padding of the footer has no checksum");
});

/** Returns the places of all blocks of a file. */
async function spansOf(file: Buffer): Promise<Span[]> {
  const spans: Span[] = [];
  const table = new TableReader(FILE_NAME, file.length, await loadBackupTables());
  const { blocks } = table.index((span) => {
    spans.push(span);
    return file.subarray(span.offset, span.offset + span.length);
  });
  // The first span is the footer.
  return [...spans.slice(1), ...blocks.map((block) => table.spanOf(block))];
}

test("damage below correct checksums is refused or read, and never crashes or hangs", async () => {
  const prng = testPrng(2);
  let refused = 0;
  for (let round = 0; round < FUZZ_ROUNDS;) {
    const entries = randomEntries(prng, 40).map(([key, value]): Entry => [key, value.subarray(0, 2000)]);
    const whole = await tableOf(entries, prng.pick(COMPRESSIONS));
    const spans = await spansOf(whole);
    for (const end = round + 50; round < end; round++) {
      const file = Buffer.from(whole);
      const { length, offset } = prng.pick(spans);
      const checked = length - 4;
      for (let changes = prng.range(1, 5); changes > 0; changes--) {
        // Lengths and counts lie at both ends of a block.
        const near = Math.min(checked, 16);
        const at = prng.pick([prng.below(checked), prng.below(near), checked - 1 - prng.below(near)]);
        const run = Math.min(checked - at, prng.pick([1, 1, 2, 5]));
        file.fill(prng.pick([0, 1, 0x7f, 0x80, 0xff, prng.below(256)]), offset + at, offset + at + run);
      }
      file.writeUInt32LE(maskedCrc(crc32c(file, offset, offset + checked)), offset + checked);
      if ((await entriesOrRefusal(file)) === undefined) refused++;
    }
    assert.ok(textOf((await readTable(whole)).entries) === textOf(entries), "the libraries still work");
  }
  assert.ok(refused > FUZZ_ROUNDS / 4, `${refused} were refused`);
});

test.run();
