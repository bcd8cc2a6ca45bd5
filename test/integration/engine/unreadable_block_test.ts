/**
 * Blocks of a table that rot while the engine is open: every read gives what was written or says that
 * it cannot read. Never "no such key", never the end of a range that goes on, never another value.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */

import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, TikvError, utf8 } from "../../../src/base/index.js";
import { type Engine, openEngine, readThrough, type Snapshot } from "../../../src/engine/index.js";
import { NO_BOUNDS } from "../../conformance/engine_case.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDirInMemory } from "../../support/tmp.js";

const KEYS = 600;
const VALUE_BYTES = 400;
/** More than a block: it loses its structure too, which also readers without checksums notice. */
const BLOCKS_BYTES = 8192;
/** Entries on each side of the damage that scans read. */
const NEIGHBOURS = 30;
const binding = bindingOfEnvironment();

interface Fixture {
  readonly engine: Engine;
  readonly path: string;
  readonly values: readonly Uint8Array[];
}

const key = (i: number): Uint8Array => utf8(`key${String(i).padStart(6, "0")}`);

/** Opens tables in the last CF, so that their last block is the database's; nothing is in a cache. */
async function openFixture(): Promise<Fixture> {
  const path = tmpDirInMemory("rot");
  const open = (): Promise<Engine> =>
    openEngine({
      path,
      binding,
      blockCacheBytes: 1,
      writeBufferBytes: 1 << 20,
      onFatal: (error) => {
        throw error;
      },
    });
  const writer = await open();
  // Random values do not compress: they are stored in the table as they are, and can be found there.
  const prng = testPrng(1);
  const values = Array.from({ length: KEYS }, () => Uint8Array.from({ length: VALUE_BYTES }, () => prng.below(256)));
  const batch = writer.newWriteBatch();
  values.forEach((value, i) => {
    batch.put("write", key(i), value);
  });
  await writer.write(batch, { sync: true });
  await writer.compact();
  await writer.close();
  return { engine: await open(), path, values };
}

/** Changes what lies around the value of key `i` on the disk; returns what undoes it. */
function damage({ path, values }: Fixture, i: number, bytes: number): () => void {
  for (const name of readdirSync(path).filter((file) => file.endsWith(".sst"))) {
    const content = readFileSync(join(path, name));
    const at = content.indexOf(values[i] as Uint8Array);
    if (at < 0) continue;
    const write = (part: Uint8Array): void => {
      const file = openSync(join(path, name), "r+");
      writeSync(file, part, 0, part.length, at);
      closeSync(file);
    };
    const before = content.subarray(at, at + bytes);
    write(before.map((byte) => byte ^ 0xff));
    return () => write(before);
  }
  throw new Error(`no table holds key ${i}`);
}

/** The keys and values that one way of reading around key `i` gives, with the index of the first. */
type Read = (snapshot: Snapshot, i: number) => readonly [number, readonly Uint8Array[][]];

function around(reverse: boolean): Read {
  return (snapshot, i) => {
    const iter = snapshot.iterate("write", NO_BOUNDS);
    try {
      const first = Math.max(0, i - NEIGHBOURS);
      const last = Math.min(KEYS - 1, i + NEIGHBOURS);
      const found: Uint8Array[][] = [];
      const step = reverse ? () => iter.prev() : () => iter.next();
      let on = reverse ? iter.seekForPrev(key(last)) : iter.seek(key(first));
      for (; on && found.length <= last - first; on = step()) {
        found.push([iter.key(), iter.value()]);
      }
      assert.is(found.length, last - first + 1, "the range does not end early");
      return [first, reverse ? found.reverse() : found];
    } finally {
      iter.close();
    }
  };
}

/** One entry, found by a seek to it or to a key that is not there, just before or after it. */
function seeking(target: (i: number) => Uint8Array, reverse: boolean): Read {
  return (snapshot, i) => {
    const iter = snapshot.iterate("write", NO_BOUNDS);
    try {
      const on = reverse ? iter.seekForPrev(target(i)) : iter.seek(target(i));
      assert.ok(on, "the entry is there");
      return [i, [[iter.key(), iter.value()]]];
    } finally {
      iter.close();
    }
  };
}

const READS: Record<string, Read> = {
  get: (snapshot, i) => [i, [[key(i), snapshot.get("write", key(i)) ?? utf8("nothing")]]],
  seek: seeking(key, false),
  "seek before": seeking((i) => utf8(`key${String(i - 1).padStart(6, "0")}x`), false),
  "seekForPrev after": seeking((i) => utf8(`key${String(i).padStart(6, "0")}x`), true),
  next: around(false),
  prev: around(true),
};

/** Returns whether the read says that it cannot read; fails when it answers wrongly. */
function refuses({ values }: Fixture, read: Read, snapshot: Snapshot, i: number): boolean {
  try {
    const [first, found] = read(snapshot, i);
    found.forEach(([foundKey, value], n) => {
      assert.is(compareBytes(foundKey as Uint8Array, key(first + n)), 0, `key ${first + n}`);
      const right = compareBytes(value as Uint8Array, values[first + n] as Uint8Array) === 0;
      assert.ok(right, `value ${first + n}`);
    });
    return false;
  } catch (error) {
    if (!(error instanceof TikvError)) throw error;
    assert.is(error.code, "RUTILE:Engine:Corruption", error.message);
    return true;
  }
}

function writeOther(engine: Engine): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.put("default", utf8("other"), utf8("x"));
  return engine.write(batch, { sync: false });
}

/** Reads key `i` in every way, on the newest state and on one that a write has made old. */
async function checkDamaged(i: number, bytes: number): Promise<void> {
  const fixture = await openFixture();
  const { engine } = fixture;
  const old = engine.snapshot();
  await writeOther(engine);
  const newest = engine.snapshot();
  const reads = Object.entries(READS).flatMap(([name, read]) => [
    { name: `${name} of key ${i}`, read, snapshot: newest },
    { name: `${name} of key ${i} in an old state`, read, snapshot: old },
  ]);
  const undo = damage(fixture, i, bytes);
  for (const { name, read, snapshot } of reads) {
    assert.ok(refuses(fixture, read, snapshot, i), `${name}: the damage is found`);
  }
  undo();
  // On Windows an iterator reads ahead into a buffer of its own, which keeps the damaged bytes.
  if (process.platform === "win32") await writeOther(engine);
  const later = process.platform === "win32" ? engine.snapshot() : undefined;
  for (const { name, read, snapshot } of reads) {
    assert.not.ok(refuses(fixture, read, later ?? snapshot, i), `${name} works again`);
  }
  later?.close();
  newest.close();
  old.close();
  await engine.close();
}

/** Seeks many keys in one fetch. They descend, so that the bundled engine may share its iterators among them. */
async function checkFetched(): Promise<void> {
  const fixture = await openFixture();
  const { engine, values } = fixture;
  const seekAll = async (from: number): Promise<string> => {
    const snapshot = engine.snapshot();
    const numbers = Array.from({ length: 100 }, (_, i) => from - i);
    const read = () => {
      const iter = snapshot.iterate("write", NO_BOUNDS);
      using _open = { [Symbol.dispose]: () => iter.close() };
      return numbers.map((i) => iter.seek(key(i)) && iter.value());
    };
    try {
      assert.equal(
        await readThrough(snapshot, read, 1),
        numbers.map((i) => values[i]),
      );
      return "whole";
    } catch (error) {
      if (!(error instanceof TikvError)) throw error;
      return error.code;
    } finally {
      snapshot.close();
    }
  };
  damage(fixture, 450, 1);
  for (let round = 0; round < 20; round++)
    assert.equal([await seekAll(200), await seekAll(500)], ["whole", "RUTILE:Engine:Corruption"]);
  await engine.close();
}

function rotTests(): void {
  test("a fetch of many seeks says so too", checkFetched);
  test("one byte rots: every way to read it says so", () => checkDamaged(KEYS >> 1, 1));
  test("some blocks rot in the middle", () => checkDamaged(KEYS >> 1, BLOCKS_BYTES));
  test("the first blocks rot", () => checkDamaged(0, BLOCKS_BYTES));
  test("the last block rots", () => checkDamaged(KEYS - 1, VALUE_BYTES));
}

if (bindingPresent(binding)) rotTests();
else test.skip("the library is missing", () => {});

test.run();
