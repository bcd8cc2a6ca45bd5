/** exportBlock kernel: all builds against the twin, and the blocks against the encoder of single pairs. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, KIB, MIB, toHex, utf8 } from "../../src/base/index.js";
import {
  CORRUPT,
  crc64,
  EXPORT_PAIR_HEAD_BYTES,
  EXPORT_RESULT_BYTES,
  EXPORT_RESULT_LAST_PAIR,
  EXPORT_RESULT_NEXT,
  exportBlock,
  loadKernels,
  OUT_FULL,
} from "../../src/base/kernel/index.js";
import { composeTs, TS_MAX } from "../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb } from "../../src/format/pb/index.js";
import { FORMATS } from "../../src/tools/import_export/format/index.js";
import { batchesOfPage, secondsOfTs } from "../../src/tools/import_export/sides.js";
import { seedOf } from "../support/seeds.js";
import { agree, assertUntouched, bytesArbitrary, forAll, placementArbitrary } from "./support.js";
import { TWINS } from "./twins/index.js";

interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresTs: bigint;
}

const expiryArbitrary = fc.oneof(
  fc.constantFrom(0n, 0n, 1n, TS_MAX, ...[999n, 1000n, 1001n].map((ms) => composeTs(ms, 1n))),
  fc.bigInt(0n, TS_MAX),
);
const pairsArbitrary = fc.array(
  fc.record({ key: bytesArbitrary.filter((key) => key.length > 0), value: bytesArbitrary, expiresTs: expiryArbitrary }),
  { maxLength: 40 },
);
const PREFIX = Uint8Array.of(0x78, 0, 0, 1);
const ROOMY = 100_000;
const BOTH = [loadKernels({ build: "debug" }), loadKernels({ backend: TWINS })];

function encoded(pairs: readonly Pair[], prefix: Uint8Array = new Uint8Array(0)): Uint8Array {
  const messages = pairs.map(({ expiresTs, key, value }) => ({
    key: concatBytes(prefix, key),
    ...(value.length > 0 && { value }),
    ...(expiresTs > 0n && { expiresTs: fromBigInt(expiresTs) }),
  }));
  return kvrpcpb.ScanResponse.encode({ pairs: messages }).finish();
}

function call(input: Uint8Array, room: number, { inputOffset = 0, outputOffset = 0, prefixLength = 0 } = {}): unknown {
  return agree((functions, arena) => {
    const [from, out] = [arena.input.start + inputOffset, arena.output.start + outputOffset];
    const result = arena.scratch.reserve(EXPORT_RESULT_BYTES);
    arena.u8.set(input, from);
    const code = functions.exportBlock(from, from + input.length, prefixLength, out, out + room, result);
    assertUntouched(arena, out + room);
    if (code === CORRUPT) return { damaged: arena.errItem };
    if (code === OUT_FULL) return "full";
    const [next, last] = [EXPORT_RESULT_NEXT, EXPORT_RESULT_LAST_PAIR].map((at) => arena.u32[(result + at) >> 2]);
    const written = [arena.u8.subarray(out, arena.outEnd), arena.u8.subarray(result, result + EXPORT_RESULT_BYTES)];
    return { code, next, last, written: written.map((bytes) => toHex(bytes)) };
  });
}

async function checkBlocks(pairs: readonly Pair[], prefix: Uint8Array): Promise<void> {
  const batches = batchesOfPage(pairs.map((pair) => ({ ...pair, expires: secondsOfTs(pair.expiresTs) })));
  for (const kernels of BOTH) {
    const blocks = exportBlock(kernels, encoded(pairs, prefix), prefix.length);
    assert.ok(blocks);
    assert.is(blocks.length, batches.length);
    for (const [i, block] of blocks.entries()) {
      const batch = batches[i] ?? [];
      const { content: _, ...facts } = block;
      assert.equal(facts, {
        pairs: batch.length,
        bytes: batch.reduce((sum, { key, value }) => sum + key.length + value.length, 0),
        checksum: batch.reduce((sum, { key, value }) => sum ^ crc64(key, value), 0n),
        firstKey: Uint8Array.from(batch.at(0)?.key ?? []),
        lastKey: Uint8Array.from(batch.at(-1)?.key ?? []),
      });
      assert.is(
        Buffer.compare(
          await FORMATS.binary.txnEncoder.encodeBlock(block),
          await FORMATS.binary.txnEncoder.encode(batch),
        ),
        0,
      );
    }
  }
}

const alike = (count: number, bytes: number): Pair[] =>
  Array.from({ length: count }, (_, i) => ({ key: utf8(`${1e7 + i}`), value: Buffer.alloc(bytes, i), expiresTs: 0n }));

test("blocks have the bytes and the sums that single pairs give", async () => {
  const property = fc.property(pairsArbitrary, fc.nat(PREFIX.length), (pairs, prefixLength) =>
    checkBlocks(pairs, PREFIX.subarray(0, prefixLength)),
  );
  await fc.assert(property, { seed: seedOf(87), numRuns: 100 });
});

test("blocks end where batches do", async () => {
  for (const pairs of [alike(1024, 1), alike(2049, 1), alike(9, 256 * KIB - 8), alike(9, 256 * KIB - 9), alike(2, MIB)])
    await checkBlocks(pairs, PREFIX);
});

test("a block is written whole, or the output is said to be full", async () => {
  await forAll(fc.tuple(pairsArbitrary, placementArbitrary), ([pairs, placement]) => {
    const needed = pairs.reduce((sum, { key, value }) => sum + EXPORT_PAIR_HEAD_BYTES + key.length + value.length, 0);
    const room = Math.max(0, needed - placement.shortage);
    assert.is(call(encoded(pairs), room, placement) === "full", room < needed);
  });
});

test("an error, an empty key and a cut pair are named", () => {
  const good = encoded(alike(1, 3), PREFIX);
  const damaged = [
    kvrpcpb.ScanResponse.encode({ pairs: [{ key: utf8("a long key"), error: { abort: "no" } }] }).finish(),
    kvrpcpb.ScanResponse.encode({ pairs: [{ key: PREFIX }] }).finish(),
    kvrpcpb.ScanResponse.encode({ isCut: true }).finish(),
    good.subarray(0, -1),
  ];
  for (const bytes of damaged)
    assert.equal(call(concatBytes(good, bytes), ROOMY, { prefixLength: PREFIX.length }), { damaged: 1 }, toHex(bytes));
});

test("pairs with a changed byte get the same answer from all builds", async () => {
  await forAll(fc.tuple(pairsArbitrary, fc.nat(), fc.nat(255)), ([pairs, at, byte]) => {
    const input = encoded(pairs);
    if (input.length > 0) input[at % input.length] = byte;
    call(input, ROOMY);
  });
});

test("pairs that exceed the input or the output give no blocks", () => {
  const kernels = loadKernels({ memoryBytes: MIB, inputShare: 0.5, outputShare: 0.1 });
  for (const bytes of [MIB, 200 * KIB]) assert.is(exportBlock(kernels, encoded(alike(1, bytes)), 0), undefined);
  assert.is(exportBlock(kernels, encoded(alike(1, KIB)), 0)?.length, 1);
});

test.run();
