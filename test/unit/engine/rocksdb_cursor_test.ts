/**
 * How a cursor of the npm RocksDB binding tells the end of the keys from a block it cannot read, and
 * how point reads on a pin avoid seeks, each of which passes all deleted entries ahead.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError, utf8, utf8Decode } from "../../../src/base/index.js";
import { MARKER_KEY } from "../../../src/engine/rocksdb/markers.js";
import type { NativeChunk } from "../../../src/engine/rocksdb/native.js";
import { Cursor, Pins } from "../../../src/engine/rocksdb/pins.js";

const NOTHING: NativeChunk = { reversedPairs: [], finished: true };

function chunk(finished: boolean, ...keys: string[]): NativeChunk {
  const reversedPairs = keys.reverse().flatMap((key) => [utf8("value"), utf8(key)]);
  return { reversedPairs, finished };
}

/** A cursor over answers of the binding, and what it asked; asked for more, the binding aborts. */
function cursorOver(...answers: (NativeChunk | Error)[]): { cursor: Cursor; calls: string[] } {
  const calls: string[] = [];
  const native = {
    seek: (target: Uint8Array) => void calls.push(`seek ${utf8Decode(target)}`),
    async next(): Promise<NativeChunk> {
      calls.push("next");
      const answer = answers.shift();
      if (answer === undefined) throw new Error("the binding aborts");
      if (answer instanceof Error) throw answer;
      return answer;
    },
    end: async () => {},
  };
  return { cursor: new Cursor(native, false), calls };
}

async function errorOf(work: () => Promise<unknown>): Promise<unknown> {
  return work().then(
    () => undefined,
    (error: unknown) => error,
  );
}

test("a seek that finds nothing has not read a block: the markers lie after all keys", async () => {
  const { cursor } = cursorOver(NOTHING);
  await cursor.seek(utf8("k"), true);
  const error = await errorOf(() => cursor.peek());
  assert.instance(error, TikvError);
  assert.is((error as TikvError).code, "RUTILE:Engine:Corruption");
  assert.match((error as TikvError).message, "cannot be read");
});

test("the end after an entry is the end", async () => {
  const { cursor } = cursorOver(chunk(false, "k"), NOTHING);
  await cursor.seek(utf8("k"), true);
  assert.is(utf8Decode((await cursor.peek()) ?? utf8("-")), "k");
  cursor.take();
  assert.is(await cursor.peek(), undefined);
  assert.is(await cursor.peek(), undefined, "and it stays the end");
});

test("after an error the iterator is not moved on, but sought anew", async () => {
  const { cursor, calls } = cursorOver(chunk(false, "k"), new Error("block"), chunk(true, "k", "l"));
  await cursor.seek(utf8("k"), true);
  await cursor.peek();
  cursor.take();
  assert.match(String(await errorOf(() => cursor.peek())), "block");
  assert.match(String(await errorOf(() => cursor.peek())), "block");
  assert.equal(calls, ["seek k", "next", "next"]);
  await cursor.seek(utf8("k"), false);
  assert.is(utf8Decode((await cursor.peek()) ?? utf8("-")), "l");
  assert.equal(calls, ["seek k", "next", "next", "seek k", "next"]);
});

/** Returns a pin of the keys "b" and "y", whose values are "value", and the seeks that it makes. */
function pinWith(newestMarker: string, changed = /./) {
  const seeks: string[] = [];
  const newest = new Map([[utf8Decode(MARKER_KEY), newestMarker]]).set("b", "newest");
  const pins = new Pins(
    {
      getMany: async (keys) => keys.map((key) => newest.get(utf8Decode(key))).map((it) => (it ? utf8(it) : undefined)),
      iterator: () => ({
        seek: (target) => void seeks.push(utf8Decode(target)),
        next: async () => chunk(false, ["b", "y", "~"].find((key) => key >= `${seeks.at(-1)}`) ?? ""),
        end: async () => {},
      }),
    },
    (key) => changed.test(utf8Decode(key)),
  );
  pins.pin(1, utf8("pinned"));
  const get = async (keys: string): Promise<string> => {
    const values = await pins.getMany(1, [...keys].map(utf8));
    return values.map((value) => (value === undefined ? "-" : utf8Decode(value))).join(" ");
  };
  return { get, seeks };
}

test("a pin whose state is still the newest one is read without a seek", async () => {
  const { get, seeks } = pinWith("pinned");
  assert.is(await get("abc"), "- newest -");
  assert.equal(seeks, []);
});

test("an older pin is read by seeks, one for all ascending keys in a gap", async () => {
  const { get, seeks } = pinWith("later");
  assert.is(await get("bcdeyzcb"), "value - - - value - - value");
  assert.equal(seeks, ["b", "c", "z", "c", "b"]);
});

test("an older pin seeks only the keys that were written since", async () => {
  const { get, seeks } = pinWith("later", /b/);
  assert.is(await get("abc"), "- value -");
  assert.equal(seeks, ["b"]);
});

test.run();
