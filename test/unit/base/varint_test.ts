/** The readers of varints, against protobufjs as the writer. */
import protobuf from "protobufjs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, U64_MAX, varintEnd, varintNumber, varintU64 } from "../../../src/base/index.js";
import { RecordReader } from "../../../src/format/codec/record_reader.js";

test("numbers of every length are read exactly, and no cut one is", () => {
  for (let shift = 0n; shift <= 64n; shift++) {
    for (const pattern of [U64_MAX, 1n << 63n, 0x9e37_79b9_7f4a_7c15n]) {
      const value = pattern >> shift;
      const bytes = protobuf.Writer.create().uint32(1).uint64(`${value}`).uint32(300).finish();
      const end = bytes.length - 2;
      assert.is(varintEnd(bytes, 1), end);
      assert.is(varintU64(bytes, 1, end), value);
      if (value < 2n ** 53n) assert.is(varintNumber(bytes, 1, end), Number(value));
      assert.is(varintEnd(bytes.subarray(0, end - 1), 1), 0);
      assert.is(varintEnd(bytes, 1, end - 2), 0);
    }
  }
});

test("a record refuses a number that is cut or exceeds 64 bits", () => {
  const read = (hex: string) => new RecordReader(fromHex(hex)).varU64();
  assert.is(read("ffffffffffffffffff01"), U64_MAX);
  for (const hex of ["", "ffff"]) assert.throws(() => read(hex), /is cut/);
  for (const hex of ["ffffffffffffffffff02", "8080808080808080808000"])
    assert.throws(() => read(hex), /exceeds 64 bits/);
});

test.run();
