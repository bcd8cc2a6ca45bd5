/** Bytes that are written one by one survive the growth of the buffer. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ByteWriter } from "../../../../src/store/copr/datum/writer.js";

const BYTES = 1000;

test("every byte stays where the buffer grows", () => {
  const out = new ByteWriter();
  for (let i = 0; i < BYTES; i++) out.u8(1 + (i % 200));
  const written = out.finish();
  assert.is(written.length, BYTES);
  for (let i = 0; i < BYTES; i++) assert.is(written[i], 1 + (i % 200), `byte ${i}`);
});

test.run();
