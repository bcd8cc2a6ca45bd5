/** exportBlock: the answer of a scan, with keys of 16 bytes and values of 100, becomes a block with its checksum. */

import { assert } from "../../src/base/index.js";
import { crc64, EXPORT_RESULT_BYTES, exportBlock } from "../../src/base/kernel/index.js";
import { kvrpcpb } from "../../src/format/pb/index.js";
import { contentOf } from "../../src/tools/import_export/format/binary.js";
import { type BenchContext, type Report, randomBytes, seededU32 } from "../harness.js";
import { benchKernel, type KernelWork } from "./support.js";

/** The last is a whole block. */
const SIZES = [1, 16, 256, 1024];

function blockWork(items: number): KernelWork {
  const next = seededU32();
  const pairs = Array.from({ length: items }, () => ({ key: randomBytes(next, 16), value: randomBytes(next, 100) }));
  const input = kvrpcpb.ScanResponse.encode({ pairs }).finish();
  return {
    place({ arena, functions }) {
      const [inputAt, result] = [arena.input.reserve(input.length), arena.scratch.reserve(EXPORT_RESULT_BYTES)];
      const { end, start } = arena.output;
      arena.u8.set(input, inputAt);
      return {
        inputAt,
        input,
        call: () => void functions.exportBlock(inputAt, inputAt + input.length, 0, start, end, result),
        output: () => arena.u8.subarray(start, arena.outEnd),
      };
    },
    copied: (kernels) => (exportBlock(kernels, input, 0) ?? []).map(({ content }) => content),
    plain() {
      const decoded = kvrpcpb.ScanResponse.decode(input).pairs.map(({ key, value }) => ({ key, value, expires: 0 }));
      assert(decoded.reduce((sum, { key, value }) => sum ^ crc64(key, value), 0n) !== 0n, "the checksum is computed");
      return [contentOf(decoded, false)];
    },
  };
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return benchKernel(context, "block of an export", blockWork, SIZES);
}
