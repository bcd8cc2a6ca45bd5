/** The bound of waiting calls, with given limits. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { Admission, type CallKind } from "../../../src/client/admission.js";

/** Enters calls until one is refused. */
function fill(admission: Admission, kind: CallKind, dataBytes = 0) {
  const leaves: (() => void)[] = [];
  try {
    for (;;) leaves.push(admission.enter(kind, 0, dataBytes));
  } catch (error) {
    return { leaves, error: error as Error & { code: string } };
  }
}

test("a crowd of locks leaves room for single calls, and those for the steps of transactions", () => {
  const admission = new Admission(() => ({ heapBytes: 128 * MIB, memoryBytes: Infinity }));
  const crowds = (["lock", "write", "step"] as const).map((kind) => fill(admission, kind));
  for (const { error, leaves } of crowds) {
    assert.ok(leaves.length > 1000);
    assert.is(error.code, "RUTILE:Client:TooManyPending");
    assert.match(error.message, "a heap limit of 128 MiB");
  }
  for (const leave of crowds.flatMap(({ leaves }) => [...leaves, ...leaves])) leave();
  assert.is(fill(admission, "lock").leaves.length, crowds[0]?.leaves.length);
});

test("values count against the memory but not the heap, and one call may have any size", () => {
  const admission = new Admission(() => ({ heapBytes: 16 * MIB, memoryBytes: 512 * MIB }));
  admission.enter("write", 0, 1024 * MIB)();
  const { error, leaves } = fill(admission, "write", 5 * MIB);
  assert.is(leaves.length, 22);
  assert.match(error.message, /^22 calls of about 110 MiB are waiting, which is the most for a memory of 512 MiB/);
});

test("a call that fails no longer counts", async () => {
  const admission = new Admission(() => ({ heapBytes: Infinity, memoryBytes: 64 * MIB }));
  const fail = (): never => {
    throw new Error("expected");
  };
  assert.throws(() => admission.run("write", fail, 0, 64 * MIB), /expected/);
  await admission.run("write", () => Promise.reject(new Error()), 0, 64 * MIB).catch(() => {});
  admission.enter("write")();
});

test.run();
