/** raft_entry kernels: all builds against the twin, and both against protobufjs. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../src/base/index.js";
import { CORRUPT, ENTRY_BYTES, SLICE_BYTES } from "../../src/base/kernel/index.js";
import { eraftpb, toBigInt } from "../../src/format/pb/index.js";
import {
  entryBytes,
  entryField,
  type PlainEntry,
  placeEntries,
  placeSlices,
  readEntry,
  show,
} from "../support/raft/tables.js";
import { agree, bytesArbitrary, drive, forAll, placementArbitrary, slicesHex } from "./support.js";

const u64Arbitrary = fc.oneof(
  fc.constantFrom(0n, 1n, 127n, 128n, 0xffff_ffffn, 1n << 32n, (1n << 63n) - 1n, (1n << 64n) - 1n),
  fc.bigInt({ min: 0n, max: (1n << 64n) - 1n }),
  fc.bigInt({ min: 0n, max: 1n << 35n }),
);
const entryArbitrary: fc.Arbitrary<PlainEntry> = fc.record({
  entryType: fc.constantFrom(0, 1, 2, 127, 128, 0x7fff_ffff),
  term: u64Arbitrary,
  index: u64Arbitrary,
  data: bytesArbitrary,
  syncLog: fc.boolean(),
  context: fc.oneof(fc.constant(new Uint8Array(0)), bytesArbitrary),
});
const sizeOf = (all: readonly Uint8Array[]): number => all.reduce((sum, { length }) => sum + length, 0);

function entryOf(index: number, dataBytes: number): PlainEntry {
  return {
    entryType: 0,
    term: 7n,
    index: BigInt(index),
    data: new Uint8Array(dataBytes).fill(index),
    syncLog: false,
    context: new Uint8Array(0),
  };
}

test("entries encode to protobufjs' bytes, in any chunking and room", async () => {
  const arbitrary = fc.tuple(fc.array(entryArbitrary, { maxLength: 20 }), placementArbitrary);
  await forAll(arbitrary, ([entries, placement]) => {
    const want = entries.map(entryField);
    const seen = agree((functions, arena) => {
      const rows = placeEntries(arena, entries);
      const table = arena.scratch.reserve(entries.length * SLICE_BYTES + 8, 4);
      const result = drive(arena, entries.length, sizeOf(want), placement, (step) =>
        functions.raftEntryEncode(
          rows + step.first * ENTRY_BYTES,
          step.count,
          table + step.first * SLICE_BYTES,
          step.out,
          step.outEnd,
        ),
      );
      return { ...result, bytes: slicesHex(arena, table, result.done) };
    }) as { done: number; bytes: string[] };
    assert.equal(seen.bytes, want.slice(0, seen.done).map(toHex));
    if (placement.shortage <= 0) assert.is(seen.done, entries.length);
  });
});

test("entries of protobufjs decode to their fields, and encode to the same again", async () => {
  await forAll(fc.array(entryArbitrary, { maxLength: 20 }), (entries) => {
    const bytes = entries.map(entryBytes);
    const seen = agree((functions, arena) => {
      const table = placeSlices(arena, bytes);
      const rows = arena.scratch.reserve(entries.length * ENTRY_BYTES + 4, 4);
      assert.is(functions.raftEntryDecode(table, entries.length, rows), entries.length);
      const decoded = entries.map((_, i) => readEntry(arena, rows + i * ENTRY_BYTES));
      const { start, end } = arena.output;
      functions.raftEntryEncode(rows, entries.length, table, start, end);
      return { decoded: show(decoded), again: slicesHex(arena, table, entries.length) };
    });
    assert.equal(seen, { decoded: show(entries), again: entries.map(entryField).map(toHex) });
  });
});

test("1, 16 and 64 entries around varint steps, and none", () => {
  for (const count of [0, 1, 16, 64]) {
    const lengths = [0, 1, 126, 127, 128, 129, 255, 256, 1000];
    const entries = Array.from({ length: count }, (_, i) => entryOf(i + 120, lengths[i % lengths.length] as number));
    const want = entries.map(entryField);
    const seen = agree((functions, arena) => {
      const rows = placeEntries(arena, entries);
      const table = arena.scratch.reserve(count * SLICE_BYTES + 8, 4);
      const { start } = arena.output;
      const code = functions.raftEntryEncode(rows, count, table, start, start + sizeOf(want));
      return [code, ...slicesHex(arena, table, count)];
    });
    assert.equal(seen, [count, ...want.map(toHex)], `${count} entries`);
  }
  const big = entryOf(1, 16_384);
  const negative: PlainEntry = { ...entryOf(1, 0), entryType: 0xffff_ffff };
  for (const entry of [big, negative]) {
    const want = entryField({ ...entry, entryType: entry.entryType | 0 });
    agree((functions, arena) => {
      const table = arena.scratch.reserve(SLICE_BYTES, 4);
      const { start, end } = arena.output;
      functions.raftEntryEncode(placeEntries(arena, [entry]), 1, table, start, end);
      assert.equal(slicesHex(arena, table, 1), [toHex(want)]);
    });
  }
});

/** Damages `bytes` as `edits` say: overwrite, cut or insert. */
function damage(bytes: Uint8Array, edits: readonly (readonly [number, number, number])[]): Uint8Array {
  let out = bytes;
  for (const [kind, at, value] of edits) {
    const place = out.length === 0 ? 0 : at % out.length;
    const copy = [...out];
    if (kind === 0) copy[place] = value;
    else if (kind === 1) copy.splice(place);
    else copy.splice(place, 0, value);
    out = Uint8Array.from(copy);
  }
  return out;
}

/**
 * What protobufjs makes of bytes; undefined: refused. One known difference, which the fixed seed does
 * not meet: a tag beyond 32 bits is refused by the kernels and cut to 32 bits by protobufjs.
 */
function plainDecode<T>(type: { decode(bytes: Uint8Array): T }, bytes: Uint8Array): T | undefined {
  try {
    return type.decode(bytes);
  } catch {
    return undefined;
  }
}

const editsArbitrary = fc.array(fc.tuple(fc.nat(2), fc.nat(2000), fc.nat(255)), {
  minLength: 1,
  maxLength: 4,
});

test("damaged entries: accepted with protobufjs' values or refused, views inside the item", async () => {
  let refused = 0;
  let accepted = 0;
  await forAll(
    fc.tuple(entryArbitrary, editsArbitrary),
    ([entry, edits]) => {
      const bytes = damage(entryBytes(entry), edits);
      const seen = agree((functions, arena) => {
        const table = placeSlices(arena, [bytes]);
        const rows = arena.scratch.reserve(ENTRY_BYTES, 4);
        const code = functions.raftEntryDecode(table, 1, rows);
        if (code === CORRUPT) return undefined;
        const from = arena.u32[table >> 2] as number;
        for (const at of [rows + 24, rows + 32]) {
          const ptr = arena.u32[at >> 2] as number;
          const length = arena.u32[(at >> 2) + 1] as number;
          assert.ok(length === 0 || ptr >= from, "a view starts inside");
          assert.ok(length === 0 || ptr + length <= from + bytes.length, "a view ends inside");
        }
        return readEntry(arena, rows);
      }) as PlainEntry | undefined;
      if (seen === undefined) refused++;
      else accepted++;
      const plain = plainDecode(eraftpb.Entry, bytes);
      assert.is(seen !== undefined, plain !== undefined, `protobufjs on ${toHex(bytes)}`);
      if (plain === undefined || seen === undefined) return;
      assert.is(toBigInt(plain.term), seen.term);
      assert.is(toBigInt(plain.index), seen.index);
      assert.is(toHex(plain.data), toHex(seen.data));
      assert.is(toHex(plain.context), toHex(seen.context));
      assert.is(plain.syncLog, seen.syncLog);
    },
    800,
  );
  assert.ok(refused > 100 && accepted > 100, `${refused} refused, ${accepted} accepted`);
});

test.run();
