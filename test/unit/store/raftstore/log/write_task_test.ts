/** @variants KERNEL=debug,wasm */
/** A round's rows as one write batch: its records, the twin's bytes, rounds that are too large. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, toHex } from "../../../../../src/base/index.js";
import { type KernelOptions, loadKernels } from "../../../../../src/base/kernel/index.js";
import { cfKey } from "../../../../../src/engine/index.js";
import { raftLogKey, raftStateKey, regionStateKey } from "../../../../../src/format/codec/index.js";
import { eraftpb } from "../../../../../src/format/pb/index.js";
import { entryFromWire } from "../../../../../src/store/raft/index.js";
import type { PeerMsg } from "../../../../../src/store/raftstore/index.js";
import { RoundBatch } from "../../../../../src/store/raftstore/log/round_batch.js";
import { encodeRound, RoundWriter, type WriteRow } from "../../../../../src/store/raftstore/log/write_task.js";
import { decodeRaftLocalState } from "../../../../../src/store/raftstore/types/local_state.js";
import { TWINS } from "../../../../diff/twins/index.js";
import { writeRecords } from "../../../../support/engine/records.js";

function row(regionId: number, first: number, count: number, bytes = 20): WriteRow {
  const entries = Array.from({ length: count }, (_, i) => ({
    type: 0 as const,
    term: 7,
    index: first + i,
    data: new Uint8Array(bytes).fill(i + 1),
    context: i % 2 === 0 ? new Uint8Array(0) : Uint8Array.of(2),
  }));
  const lastIndex = first + count - 1;
  const raftState = { term: 7, vote: 3, commit: first, lastIndex };
  return { regionId, cutFrom: first, cutTo: first, entries, raftState, snapshot: undefined };
}

function encoded(rows: readonly WriteRow[], memoryBytes = MIB, options: KernelOptions = {}): Uint8Array {
  const kernels = loadKernels({ ...options, memoryBytes });
  let bytes: Uint8Array | undefined;
  encodeRound(kernels, rows, (view) => {
    bytes = view.slice();
  });
  assert.ok(bytes);
  return bytes as Uint8Array;
}

/** Decodes an entry; its bytes become plain arrays, which compare by value. */
function plainEntry(bytes: Uint8Array): unknown {
  const entry = entryFromWire(eraftpb.Entry.decode(bytes));
  assert.ok(entry);
  const { data, context } = entry as NonNullable<typeof entry>;
  return { ...entry, data: Uint8Array.from(data), context: Uint8Array.from(context) };
}

test("a row is its entries and its raft state", () => {
  const records = [...writeRecords(encoded([row(2, 6, 2)]))];
  const keys = records.map((record) => (record.kind === "put" ? toHex(record.key) : record.kind));
  assert.equal(keys, [
    toHex(cfKey("raft", raftLogKey(2, 6n))),
    toHex(cfKey("raft", raftLogKey(2, 7n))),
    toHex(cfKey("raft", raftStateKey(2))),
  ]);
  const [first, second, state] = records.map((record) =>
    record.kind === "put" ? record.value : new Uint8Array(0),
  ) as [Uint8Array, Uint8Array, Uint8Array];
  assert.equal([first, second].map(plainEntry), row(2, 6, 2).entries);
  const expected = { term: 7, vote: 3, commit: 6, lastIndex: 7 };
  assert.equal(decodeRaftLocalState(state), expected);
});

test("a snapshot cuts the old log and leaves its three states", () => {
  const snapshot = {
    regionState: Uint8Array.of(1),
    applyState: Uint8Array.of(2, 2),
    snapshotRaftState: Uint8Array.of(3, 3, 3),
  };
  const ready = { ...row(2, 9, 1), cutFrom: 6, cutTo: 9, snapshot };
  const records = [...writeRecords(encoded([ready]))];
  assert.equal(
    records.map(({ kind }) => kind),
    ["delete", "delete", "delete", "put", "put", "put", "put", "put"],
  );
  const state = records[5];
  assert.ok(state?.kind === "put");
  assert.equal(state.key, cfKey("raft", regionStateKey(2)));
  assert.equal(state.value, snapshot.regionState);
});

test("the twin makes the same bytes, and so does a round that does not fit", () => {
  const rows = [row(2, 6, 100), row(300, 2 ** 40, 50, 333), row(2 ** 45, 77, 3, 0)];
  const bytes = encoded(rows);
  assert.ok(Buffer.compare(encoded(rows, MIB, { backend: TWINS }), bytes) === 0);
  const large = [row(2, 6, 8, 200_000), row(3, 6, 1, MIB)];
  assert.ok(Buffer.compare(encoded(large), encoded(large, 64 * MIB)) === 0);
});

test("a round in parts keeps the order of cuts, entries and states", () => {
  const state = Uint8Array.of(1, 2, 3);
  const snapshot = { regionState: state, applyState: state, snapshotRaftState: state };
  const rounds = [
    [{ ...row(2, 9, 3, MIB), cutFrom: 6, cutTo: 9, snapshot }, row(2, 12, 0)],
    [row(3, 6, 20_000, 0), { ...row(3, 100, 5, 100_000), cutTo: 20_006 }],
    Array.from({ length: 5000 }, (_, i) => row(2 + i, 6, i % 3)),
  ];
  for (const rows of rounds) {
    assert.ok(Buffer.compare(encoded(rows), encoded(rows, 64 * MIB)) === 0);
  }
});

test("a round is one synced write; its regions hear of it when it is done, and rounds are bounded", () => {
  const done: (() => void)[] = [];
  const notices: { regionId: number; message: PeerMsg }[] = [];
  const resumed: number[] = [];
  const writer = new RoundWriter({
    round: new RoundBatch({
      write: (_bytes, sync, onDone) => {
        assert.ok(sync);
        done.push(onDone);
      },
    }),
    kernels: loadKernels({ memoryBytes: MIB }),
    clock: { turnMs: () => 0 },
    notify: (regionId, message) => notices.push({ regionId, message }),
    resume: (regionId) => resumed.push(regionId),
  });
  writer.submit();
  assert.is(done.length, 0);
  writer.addReady(row(2, 6, 1), 41, 1);
  writer.addReady(row(3, 6, 1), 42, 5);
  writer.addReady(row(2, 7, 1), 41, 2);
  writer.submit();
  assert.is(done.length, 1);
  assert.is(notices.length, 0);
  for (let i = 1; i < 16; i++) {
    assert.not(writer.isFull);
    writer.addReady(row(2, 7 + i, 1), 41, 2 + i);
    writer.submit();
  }
  assert.ok(writer.isFull);
  writer.waitForRoom(9);
  done.shift()?.();
  assert.equal(notices, [
    { regionId: 2, message: { kind: "persisted", incarnation: 41, ready: 1, omittedTo: 0 } },
    { regionId: 3, message: { kind: "persisted", incarnation: 42, ready: 5, omittedTo: 0 } },
    { regionId: 2, message: { kind: "persisted", incarnation: 41, ready: 2, omittedTo: 0 } },
  ]);
  assert.equal(resumed, [9]);
});

test.run();
