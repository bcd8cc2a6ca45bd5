/** Order, round trips and damage of numbers. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, fromHex, TikvError, U64_MAX } from "../../../../src/base/index.js";
import { decodeU64, encodeU64 } from "../../../../src/format/codec/index.js";
import { decodeI64, encodeI64 } from "../../../support/copr/i64.js";

const UNSIGNED = [0n, 1n, 127n, 128n, 2n ** 32n - 1n, 2n ** 32n, 2n ** 53n, 2n ** 63n, U64_MAX];
const SIGNED = [-(2n ** 63n), -(2n ** 32n), -129n, -1n, 0n, 1n, 63n, 64n, 2n ** 53n, 2n ** 63n - 1n];

function inOrder(encoded: readonly Uint8Array[], what: string): void {
  for (let i = 1; i < encoded.length; i++) {
    const order = compareBytes(encoded[i - 1] as Uint8Array, encoded[i] as Uint8Array);
    assert.is(Math.sign(order), -1, `${what}, element ${i}`);
  }
}

function isCut(error: unknown): boolean {
  return error instanceof TikvError && error.code === "KV:Codec:Io";
}

test("comparable numbers sort as the numbers", () => {
  inOrder(UNSIGNED.map(encodeU64), "u64");
  inOrder(SIGNED.map(encodeI64), "i64");
});

test("numbers survive a round trip", () => {
  for (const value of UNSIGNED) {
    assert.is(decodeU64(encodeU64(value)), value, `u64 ${value}`);
  }
  for (const value of SIGNED) {
    assert.is(decodeI64(encodeI64(value)), value, `i64 ${value}`);
  }
});

test("cut bytes are refused", () => {
  assert.throws(() => decodeU64(fromHex("00000000000000")), isCut);
  assert.throws(() => decodeU64(new Uint8Array(9), 2), isCut);
});

test("values outside of 64 bits are bugs", () => {
  assert.throws(() => encodeU64(-1n), /64 bits/);
  assert.throws(() => encodeU64(U64_MAX + 1n), /64 bits/);
  assert.throws(() => encodeI64(2n ** 63n), /64 bits/);
});

test.run();
