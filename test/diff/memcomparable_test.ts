/** memcomparable kernels: all builds against the twin; the twin against its inverse. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../src/base/index.js";
import { memcomparableLength, SLICE_BYTES } from "../../src/base/kernel/index.js";
import { decodeBytes } from "../../src/format/codec/index.js";
import {
  agree,
  bytesArbitrary,
  drive,
  forAll,
  type Placement,
  place,
  placementArbitrary,
  slicesHex,
} from "./support.js";

const casesArbitrary = fc.record({
  items: fc.array(bytesArbitrary, { maxLength: 40 }),
  placement: placementArbitrary,
  desc: fc.constantFrom(0, 1),
});

/** Runs the kernel over all items; returns the results in hex. */
function encodeAll(items: readonly Uint8Array[], placement: Placement, desc: number): string[] {
  let bytes = 0;
  for (const item of items) bytes += memcomparableLength(item.length);
  const seen = agree((functions, arena) => {
    const table = place(arena, items, placement.inputOffset);
    const outTable = arena.scratch.reserve(items.length * SLICE_BYTES);
    const result = drive(arena, items.length, bytes, placement, ({ first, count, out, outEnd }) =>
      functions.memcomparableEncode(
        table + first * SLICE_BYTES,
        count,
        outTable + first * SLICE_BYTES,
        out,
        outEnd,
        desc,
      ),
    );
    return { ...result, slices: slicesHex(arena, outTable, result.done) };
  });
  return (seen as { slices: string[] }).slices;
}

const ROOMY: Placement = { inputOffset: 3, outputOffset: 5, chunk: 10_000, shortage: -64 };
const fromHexRows = (rows: string[]): Uint8Array[] => rows.map((row) => Uint8Array.from(Buffer.from(row, "hex")));

test("encode agrees on any input, alignment, chunking and room", async () => {
  await forAll(casesArbitrary, ({ items, placement, desc }) => {
    encodeAll(items, placement, desc);
  });
});

test("the codec decodes what the kernel encodes", async () => {
  await forAll(casesArbitrary, ({ items, desc }) => {
    const encoded = fromHexRows(encodeAll(items, ROOMY, desc));
    assert.equal(
      encoded.map((each) => toHex(decodeBytes(each, desc === 1))),
      items.map(toHex),
    );
  });
});

test("order of encodings is the order of the strings, descending reversed", async () => {
  await forAll(fc.tuple(bytesArbitrary, bytesArbitrary), ([a, b]) => {
    const expected = Math.sign(Buffer.compare(a, b));
    const [ascA, ascB] = encodeAll([a, b], ROOMY, 0) as [string, string];
    const [descA, descB] = encodeAll([a, b], ROOMY, 1) as [string, string];
    assert.is(ascA < ascB ? -1 : ascA > ascB ? 1 : 0, expected, "ascending");
    assert.is(descA < descB ? 1 : descA > descB ? -1 : 0, expected, "descending");
  });
});

test("zero items and the maximum of a small arena", () => {
  assert.equal(encodeAll([], ROOMY, 0), []);
  const many = Array.from({ length: 4096 }, (_, i) => Uint8Array.of(i & 0xff, i >> 8));
  const encoded = encodeAll(many, ROOMY, 1);
  assert.is(encoded.length, 4096);
});

test("the string may end with the arena: reading ahead stays in the slack", () => {
  agree((functions, arena) => {
    const at = arena.scratch.end - 3;
    arena.u8.set([1, 2, 3], at);
    const table = arena.input.reserve(16);
    arena.u32[table >> 2] = at;
    arena.u32[(table >> 2) + 1] = 3;
    const { start, end } = arena.output;
    const code = functions.memcomparableEncode(table, 1, table + 8, start, end, 0);
    assert.equal(slicesHex(arena, table + 8, 1), ["0102030000000000fa"]);
    return code;
  });
});

test.run();
