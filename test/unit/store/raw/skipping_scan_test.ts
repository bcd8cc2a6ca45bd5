/** A scan past the data of transactions keeps every raw pair, however much that looks like such data. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, EMPTY_BYTES, keyInRange, nextKey, Prng, toHex, utf8 } from "../../../../src/base/index.js";
import { encodeWrite, keyAppendTs, keyFromRaw, newWrite, WRITE_TYPE } from "../../../../src/format/codec/index.js";
import { SkippingScan } from "../../../../src/store/raw/index.js";
import { seedsFrom } from "../../../support/seeds.js";

type Cf = "default" | "write";
type Stored = Record<Cf, { key: Uint8Array; value: Uint8Array; isRaw: boolean }[]>;

/** Unless `isOrdered`, transactions commit in another order than they began, as pessimistic ones may. */
function generate(prng: Prng, isOrdered: boolean): Stored {
  const stored: Stored = { default: [], write: [] };
  const [rawShare, longShare] = [prng.pick([0, 1, 10]), prng.pick([1, 10, 20])];
  const mayAddRaw = (cf: Cf, key: Uint8Array) =>
    prng.ratio(rawShare, 20) && stored[cf].push({ key, value: utf8("Pizza"), isRaw: true });
  for (let n = prng.below(40); n >= 0; n--) {
    const name = n === 0 ? EMPTY_BYTES : utf8(`${n}`.padEnd(prng.below(20), "k"));
    const key = keyFromRaw(name);
    for (const cf of ["default", "write"] as const) for (const raw of [name, key]) mayAddRaw(cf, raw);
    const starts = Array.from({ length: prng.pick([0, 1, 1, 3, 12]) }, (_, i) => BigInt(10 * i + 10));
    if (!isOrdered) prng.shuffle(starts);
    const lag = isOrdered ? prng.pick([10, 15]) : 995;
    for (const [i, startTs] of starts.entries()) {
      const isLong = prng.ratio(longShare, 20);
      const type = isLong ? WRITE_TYPE.put : prng.pick(Object.values(WRITE_TYPE));
      const shortValue = !isLong && type === WRITE_TYPE.put ? utf8("v") : undefined;
      const value = encodeWrite(newWrite({ type, startTs, shortValue }));
      stored.write.push({ key: keyAppendTs(key, BigInt(10 * i + lag)), value, isRaw: false });
      if (isLong) stored.default.push({ key: keyAppendTs(key, startTs), value: utf8("long"), isRaw: false });
      else mayAddRaw("default", keyAppendTs(key, startTs));
      mayAddRaw(prng.pick(["default", "write"]), keyAppendTs(key, startTs + 1n));
    }
  }
  for (const entries of Object.values(stored)) entries.sort((a, b) => compareBytes(a.key, b.key));
  return stored;
}

/** Reads page by page as a client does, with blocks of any size. */
function scanAll(prng: Prng, stored: Stored, cf: Cf, end: Uint8Array) {
  const work = { pages: 0, entries: 0 };
  const found: string[] = [];
  for (let start = EMPTY_BYTES; ;) {
    const limit = prng.pick([1, 3, 1000]);
    const scan = new SkippingScan(cf, { start, end }, limit, prng.pick([1, 300, 1e6]));
    for (let { wanted } = scan; wanted !== undefined; { wanted } = scan) {
      const range = wanted;
      const block = stored[range.cf as Cf]
        .filter(({ key }) => keyInRange(key, range.start, range.end))
        .slice(0, prng.pick([1, 2, 7, 256]));
      work.entries += block.length;
      scan.add({ keys: block.map(({ key }) => key), values: block.map(({ value }) => value) });
    }
    work.pages++;
    assert.ok(scan.pairs.length <= limit);
    found.push(...scan.pairs.map(({ key }) => toHex(key)));
    const last = scan.lastKey.length > 0 ? scan.lastKey : scan.pairs[limit - 1]?.key;
    if (last === undefined) return { found, ...work };
    start = nextKey(last);
  }
}

test("it finds each raw pair once, and at most one other a page where transactions do not overlap", () => {
  for (const seed of seedsFrom(0, 400)) {
    const prng = new Prng(BigInt(seed));
    const isOrdered = prng.ratio(2, 3);
    const stored = generate(prng, isOrdered);
    const end = prng.pick([EMPTY_BYTES, stored.default[prng.below(60)]?.key ?? EMPTY_BYTES]);
    for (const cf of ["default", "write"] as const) {
      const raw = stored[cf]
        .filter(({ isRaw, key }) => isRaw && keyInRange(key, EMPTY_BYTES, end))
        .map(({ key }) => toHex(key));
      const { found, pages } = scanAll(prng, stored, cf, end);
      assert.equal(
        found.filter((key) => raw.includes(key)),
        raw,
      );
      if (isOrdered) assert.ok(found.length - raw.length < pages);
    }
  }
});

test("the work of a page does not grow with the versions that earlier pages have passed", () => {
  const stored: Stored = { default: [], write: [] };
  const key = keyFromRaw(utf8("hot"));
  for (let startTs = 40_000n; startTs > 0n; startTs -= 10n) {
    const value = encodeWrite(newWrite({ type: WRITE_TYPE.put, startTs }));
    stored.write.push({ key: keyAppendTs(key, startTs + 5n), value, isRaw: false });
    stored.default.push({
      key: keyAppendTs(key, startTs),
      value: new Uint8Array(20_000),
      isRaw: false,
    });
  }
  const { entries, found, pages } = scanAll(new Prng(1n), stored, "default", EMPTY_BYTES);
  assert.equal(found, []);
  assert.ok(pages > 20 && entries < 1000 * pages, `${entries} entries in ${pages} pages`);
});

test.run();
