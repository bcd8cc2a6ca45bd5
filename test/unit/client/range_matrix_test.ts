/**
 * Each mix of arrays, strings and bytes in a range selects what a model says, or is refused: in the client and in ctl.
 * The model knows no ranges. It looks at the parts of each key, and uses the encoding only for the order.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { Command } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  compareBytes,
  concatBytes,
  EMPTY_BYTES,
  type KeyRange,
  keyInRange,
  startsWith,
  toHex,
  utf8,
} from "../../../src/base/index.js";
import { addRangeFlags, keysOfFlags } from "../../../src/cli/backup/shared.js";
import { bytesOf, spelledKeyOf, spelledPrefixOf } from "../../../src/cli/ctl/arguments.js";
import { keysNamed } from "../../../src/cli/ctl/array_keys.js";
import { toReadRange } from "../../../src/client/arguments.js";
import { type KeyMode, keyModeOf } from "../../../src/client/key_mode.js";
import { toDeletedRange } from "../../../src/client/pairs/arguments.js";
import { toWatchCall } from "../../../src/client/watch/arguments.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import type { RangeSet } from "../../../src/tools/import_export/index.js";

type Key = string | Uint8Array | (string | number | Uint8Array)[];

interface Range {
  readonly prefix: Key;
  readonly startsWith?: string | Uint8Array;
  readonly start: Key;
  readonly end: Key;
}

const bytes = (key: Key): Uint8Array => {
  if (Array.isArray(key)) return encodeArrayKey(key);
  return typeof key === "string" ? utf8(key) : key;
};

const ARRAYS: Key[] = [
  ["a"],
  ["in"],
  ["in", "in"],
  ["in", "ink"],
  ["in", "z"],
  ["in", utf8("ink")],
  ["in", 1],
  ["in", 2],
  ["in\0"],
  ["ink"],
  [utf8("ink")],
  ["z"],
  [7],
];
const KEYS: Key[] = [...ARRAYS, "a", "in", "in2", "inin", "ink", "z"];
const PREFIXES: Key[] = ["", [], EMPTY_BYTES, "in", ["in"], utf8("in"), bytes(["in"])];
const BOUNDS: Key[] = [
  "",
  [],
  "a",
  "in2",
  "z",
  ["a"],
  ["in"],
  ["in", "j"],
  ["in", 2],
  ["ink"],
  [7],
  utf8("in2"),
  bytes(["in", 2]),
];

function matches(key: Key, { prefix, startsWith: stem }: Pick<Range, "prefix" | "startsWith">): boolean {
  if (!Array.isArray(prefix)) return startsWith(bytes(key), concatBytes(bytes(prefix), bytes(stem ?? "")));
  if (prefix.length === 0 && stem === undefined) return true;
  if (!Array.isArray(key) || !prefix.every((part, i) => isDeepStrictEqual(part, key[i]))) return false;
  const next = key[prefix.length];
  if (stem === undefined) return true;
  return typeof next === typeof stem && startsWith(bytes(next as Key), bytes(stem));
}

/** Whether a bound is not a whole key of the prefix. Bytes may be anything, and so may a string without an array. */
function isMistaken(range: Range): boolean {
  const { prefix } = range;
  return [range.start, range.end].some((bound) => {
    if (bound.length === 0 || bound instanceof Uint8Array) return false;
    if (Array.isArray(bound)) return !matches(bound, Array.isArray(prefix) ? { prefix } : range);
    return Array.isArray(prefix) && !matches(bound, range);
  });
}

function selected(range: Range, keys = KEYS): Key[] {
  return keys.filter((key) => matches(key, range) && keyInRange(bytes(key), bytes(range.start), bytes(range.end)));
}

function* ranges(stems: readonly Range["startsWith"][]): Generator<Range> {
  for (const prefix of PREFIXES)
    for (const stem of stems)
      for (const start of BOUNDS)
        for (const end of BOUNDS) yield { prefix, start, end, ...(stem !== undefined && { startsWith: stem }) };
}

/** `mayRefuse`: the errors that a call may throw for a range that is not mistaken. */
async function check(
  what: unknown,
  expected: Key[] | "refused",
  call: () => Key[] | Promise<Key[]>,
  mayRefuse?: RegExp,
): Promise<void> {
  let found: Key[] | "refused" | string;
  try {
    found = await call();
  } catch (error) {
    if (mayRefuse?.test(`${error}`)) return;
    found = /does not begin with/.test(`${error}`) ? "refused" : `${error}`;
  }
  if (!isDeepStrictEqual(found, expected)) assert.unreachable(inspect({ what, found, expected }, { depth: 4 }));
}

for (const version of ["V1", "V2"] as const) {
  test(`${version}: scans, counts, deletions and watches`, async () => {
    const mode: KeyMode = { findsArrays: true, ...keyModeOf(version, "txn", 1) };
    const wires = KEYS.map((key) => mode.toWire(bytes(key)));
    const keysIn = ({ end, start }: KeyRange) => KEYS.filter((_, i) => keyInRange(wires[i] ?? EMPTY_BYTES, start, end));
    for (const range of ranges([undefined, "", "in", utf8("in")])) {
      const expected = isMistaken(range) ? "refused" : selected(range);
      await check(range, expected, () => keysIn(toReadRange(mode, range)));
      await check(range, expected, () => keysIn(toDeletedRange(mode, range)));
      const mayRefuse = expected.length === 0 ? /the range is empty/ : undefined;
      await check(range, expected, () => keysIn(toWatchCall(mode, [range]).plan.range), mayRefuse);
      if (expected === "refused" || expected.length === 0) continue;
      for (const after of [["a"], ["in", 1], "in2", bytes(["in", "ink"])])
        for (const reverse of [false, true]) {
          const rest = expected.filter((key) => compareBytes(bytes(key), bytes(after)) * (reverse ? -1 : 1) > 0);
          await check({ ...range, after, reverse }, rest, () =>
            keysIn(toReadRange(mode, { ...range, after }, reverse)),
          );
        }
    }
  });
}

function word(key: Key): string {
  if (key.length === 0) return "";
  if (key instanceof Uint8Array) return `0x${toHex(key)}`;
  return typeof key === "string" ? key : JSON.stringify(key);
}

const keysOf = (set: RangeSet | undefined, keys = KEYS): Key[] => keys.filter((key) => set?.has(bytes(key)) ?? true);

function scanned({ end, prefix, start }: Range, keys: Key[], flags = {}): Key[] {
  const given = { start: bytesOf(word(start)), end: bytesOf(word(end)), prefix: [bytesOf(word(prefix))] };
  return keysOf(keysNamed(given, flags), keys);
}

function undone({ end, prefix, start }: Range): Key[] {
  const flags = {
    ...(prefix.length > 0 && { prefix: [{ word: word(prefix), range: spelledPrefixOf(word(prefix)) }] }),
    ...(start.length > 0 && { start: spelledKeyOf(word(start)) }),
    ...(end.length > 0 && { end: spelledKeyOf(word(end)) }),
  };
  return keysOf(keysOfFlags(flags));
}

test("ctl: scan, export, locks, watch, undo and restore", async () => {
  for (const range of ranges([undefined])) {
    const expected = isMistaken(range) ? "refused" : selected(range);
    // Hex may be read as the text or the array that it spells.
    const hasHex = [range.start, range.end].some((bound) => bound instanceof Uint8Array);
    const refusals = [...(hasHex ? ["does not begin with"] : []), ...(expected.length === 0 ? ["empty range"] : [])];
    const mayRefuse = refusals.length > 0 ? new RegExp(refusals.join("|")) : undefined;
    await check(range, expected, () => scanned(range, KEYS), mayRefuse);
    await check(range, expected, () => undone(range), mayRefuse);
  }
});

test("ctl: the spelling of an array means the array, and hex or --no-array the string", () => {
  const texts = ['["in"]', '["in"]x', '["in",2]'];
  const [range, keys] = [{ prefix: ["in"], start: "", end: "" }, [...KEYS, ...texts]];
  assert.equal(scanned(range, keys), selected(range));
  assert.equal(scanned(range, keys, { array: true }), selected(range));
  assert.equal(scanned(range, keys, { array: false }), texts.slice(0, 2));
  assert.equal(scanned({ ...range, prefix: utf8('["in"]') }, keys), texts.slice(0, 2));
  assert.equal(scanned({ ...range, start: '["in"]x' }, keys, { array: false }), ['["in"]x']);
  assert.throws(() => scanned({ ...range, start: '["in"]x' }, keys), /does not begin with/);
  assert.throws(() => undone({ ...range, end: '["in"]x' }), /does not begin with/);
});

test("ctl: a prefix whose range holds strings too is refused", async () => {
  const range = { prefix: [true] as never, start: "", end: "" };
  await check(range, "refused", () => scanned(range, KEYS), /the prefix \[true\]; .* 0x27$/);
  assert.throws(() => undone(range), /string keys lie among/);
});

test("undo and restore: a string prefix whose range holds arrays too needs hex", () => {
  const wordOf = (prefix: string) =>
    addRangeFlags(new Command().exitOverride().configureOutput({ writeErr: () => {} }))
      .parse(["--prefix", prefix], { from: "user" })
      .opts().prefix[0].word;
  assert.throws(() => wordOf("!"), /array keys lie among .* 0x21$/);
  assert.throws(() => wordOf("'"), /array keys lie among .* 0x27$/);
  assert.equal(["0x21", "'x", "a", '["a"]'].map(wordOf), ["0x21", "0x2778", "0x61", '["a"]']);
});

test.run();
