/** The bound of waiting calls, with given limits. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { Admission, type CallKind } from "../../../src/client/admission.js";
import { CLIENT_DEFAULTS } from "../../../src/client/options/client.js";

/** Enters calls until one is refused. */
function fill(admission: Admission, kind: CallKind, dataBytes = 0) {
  const leaves: (() => void)[] = [];
  try {
    for (;;) leaves.push(admission.enter(kind, 0, dataBytes));
  } catch (error) {
    return { leaves, error: error as Error & { code: string } };
  }
}

test("a crowd of locks leaves room for transactions, those for single calls, and those for steps", () => {
  const admission = new Admission(() => ({ heapBytes: 128 * MIB, memoryBytes: Infinity }));
  const crowds = (["lock", "transaction", "write", "step"] as const).map((kind) => fill(admission, kind));
  for (const { error, leaves } of crowds) {
    assert.ok(leaves.length > 500);
    assert.is(error.code, "RUTILE:Client:TooManyPending");
    assert.match(error.message, "a heap limit of 128 MiB");
  }
  for (const leave of crowds.flatMap(({ leaves }) => [...leaves, ...leaves])) leave();
  assert.is(fill(admission, "lock").leaves.length, crowds[0]?.leaves.length);
});

test("values count against the memory and the heap, and one call may have any size", () => {
  for (const [limit, heapBytes, memoryBytes] of [
    ["a memory of 512 MiB", Infinity, 512 * MIB],
    ["a heap limit of 256 MiB", 256 * MIB, Infinity],
  ] as const) {
    const admission = new Admission(() => ({ heapBytes, memoryBytes }));
    admission.enter("write", 0, 1024 * MIB)();
    const { error } = fill(admission, "write", 5 * MIB);
    assert.match(error.message, `22 calls are waiting and count as 110 MiB, which is the most for ${limit}`);
  }
});

test("one large call leaves room for calls of every kind, and two leave none for a third", () => {
  const admission = new Admission(() => ({ heapBytes: 256 * MIB, memoryBytes: 512 * MIB }));
  for (const [keysCount, dataBytes] of [
    [1e6, 0],
    [1, 1024 * MIB],
  ]) {
    const leaves = [admission.enter("write", keysCount, dataBytes)];
    for (const kind of ["lock", "transaction", "read"] as const) admission.enter(kind)();
    leaves.push(admission.enter("write", keysCount, dataBytes));
    assert.throws(() => admission.enter("write", keysCount, dataBytes), /2 calls are waiting/);
    for (const leave of leaves) leave();
  }
});

test("a call that fails no longer counts", async () => {
  const admission = new Admission(() => ({ heapBytes: Infinity, memoryBytes: 64 * MIB }));
  const fail = (): never => {
    throw new Error("expected");
  };
  assert.throws(() => admission.run("write", fail, 0, 64 * MIB), /expected/);
  await admission.run("write", () => Promise.reject(new Error()), 0, 64 * MIB).catch(() => {});
  assert.is(fill(admission, "write", 64 * MIB).leaves.length, 2);
});

test("Node's usual heap of 4 GiB admits as many writes as pendingMax does", () => {
  const admission = new Admission(() => ({ heapBytes: 4096 * MIB, memoryBytes: 16_384 * MIB }));
  assert.ok(fill(admission, "write", 100).leaves.length > CLIENT_DEFAULTS.pendingMax);
});

test.run();
