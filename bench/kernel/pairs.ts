/** pairs: rows of a scan, with keys of 16 bytes and values of 100, become a response. */

import { type Kernels, pairsEncode } from "../../src/base/kernel/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { encodePairs } from "../../src/store/server/pairs_wire.js";
import { placeRows } from "../../test/support/scan_rows.js";
import { type BenchContext, type Report, randomBytes, seededU32 } from "../harness.js";
import { benchKernel, type KernelWork } from "./support.js";

function encodeWork(items: number): KernelWork {
  const next = seededU32();
  const pairs = Array.from({ length: items }, () => ({
    key: keyFromRaw(randomBytes(next, 16)),
    value: randomBytes(next, 100),
    commitTs: 0n,
  }));
  const encode = (kernels: Kernels, rows: number): Uint8Array => pairsEncode(kernels, rows, items) as Uint8Array;
  return {
    place(kernels) {
      const { input, u8 } = kernels.arena;
      const rows = placeRows(kernels.arena, pairs);
      let encoded = encode(kernels, rows);
      return {
        inputAt: input.start,
        input: u8.slice(input.start, input.next),
        call: () => {
          encoded = encode(kernels, rows);
        },
        output: () => encoded,
      };
    },
    copied: (kernels) => [encode(kernels, placeRows(kernels.arena, pairs)).slice()],
    plain: () => [encodePairs(pairs, false)],
  };
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return benchKernel(context, "pairs of a scan", encodeWork);
}
