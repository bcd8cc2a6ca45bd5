/** pairs kernel: all builds against the twin, and the twin against protobufjs. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../src/base/index.js";
import { CORRUPT, OUT_FULL, PAIR_SPARE_BYTES } from "../../src/base/kernel/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { kvrpcpb } from "../../src/format/pb/index.js";
import { placeRows, type StoredPair } from "../support/scan_rows.js";
import { agree, assertUntouched, bytesArbitrary, forAll, placementArbitrary } from "./support.js";

const pairsArbitrary = fc.array(fc.record({ key: bytesArbitrary, value: bytesArbitrary }), {
  maxLength: 40,
});
const ROOMY = 200_000;

function encode(pairs: readonly StoredPair[], room: number, offset = 0): unknown {
  return agree((functions, arena) => {
    arena.input.reserve(offset, 1);
    const out = arena.output.start + offset;
    const code = functions.pairsEncode(placeRows(arena, pairs), pairs.length, out, out + room);
    assertUntouched(arena, out + room);
    if (code === CORRUPT) return { damaged: arena.errItem };
    return code === OUT_FULL ? "full" : toHex(arena.u8.subarray(out, arena.outEnd));
  });
}

const stored = ({ key, value }: StoredPair): StoredPair => ({ key: keyFromRaw(key), value });

function expected(pairs: readonly StoredPair[]): string {
  const present = pairs.map(({ key, value }) => ({
    ...(key.length > 0 && { key }),
    ...(value.length > 0 && { value }),
  }));
  return toHex(kvrpcpb.ScanResponse.encode({ pairs: present }).finish());
}

test("rows become the bytes that protobufjs writes", async () => {
  await forAll(fc.tuple(pairsArbitrary, fc.nat(17)), ([pairs, offset]) => {
    assert.is(encode(pairs.map(stored), ROOMY, offset), expected(pairs));
  });
});

test("lengths of three bytes", () => {
  const pairs = [{ key: new Uint8Array(16_384).fill(1), value: new Uint8Array(70_000).fill(2) }];
  assert.is(encode(pairs.map(stored), ROOMY), expected(pairs));
});

test("with little room it writes all rows or says that it is full", async () => {
  await forAll(fc.tuple(pairsArbitrary, placementArbitrary), ([pairs, { shortage }]) => {
    const whole = expected(pairs);
    const room = Math.max(0, whole.length / 2 + PAIR_SPARE_BYTES - shortage);
    const answer = encode(pairs.map(stored), room);
    if (answer !== "full") assert.is(answer, whole);
    if (room < whole.length / 2) assert.is(answer, "full");
  });
});

test("a key that is not memcomparable is named", () => {
  const good = stored({ key: Uint8Array.of(1, 2, 3), value: Uint8Array.of(4) });
  const damaged = [
    new Uint8Array(0),
    good.key.subarray(0, 8),
    good.key.with(8, 0xff),
    good.key.with(8, 0x10),
    good.key.with(5, 1),
    Uint8Array.of(...good.key, ...good.key),
  ];
  for (const key of damaged) {
    assert.equal(encode([good, { ...good, key }], ROOMY), { damaged: 1 }, toHex(key));
  }
});

test("any bytes as keys get the same answer from all builds", async () => {
  await forAll(pairsArbitrary, (pairs) => void encode(pairs, ROOMY));
});

test.run();
