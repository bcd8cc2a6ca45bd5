/** The bytes of direct calls, on which an owner and its guests of other versions agree. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import * as direct from "../../../../src/rpc/link/direct.js";

const one = (byte: number) => Uint8Array.of(byte);
const [C, K, V] = [one(0xcc), one(0xaa), one(0xbb)];
const u64 = (digit: number) => `090${digit}00000000000000`;

function both<M>(message: M, hex: string, pack: (it: M) => Uint8Array, parse: (bytes: Uint8Array) => M | undefined) {
  const bytes = Buffer.from(hex.replaceAll(" ", ""), "hex");
  assert.is(Buffer.from(pack(message)).toString("hex"), bytes.toString("hex"));
  assert.equal(parse(bytes), message);
}

test("reads", () => {
  both({ context: C, ts: 5n, keys: [K, V] }, `00 02cc ${u64(5)} 02aa 02bb`, direct.packRead, direct.readOf);
  const answerOf = (bytes: Uint8Array) => direct.readResponseOf(bytes, 2);
  both({ values: [undefined, V], expiries: [] }, "00 00 02bb", direct.packReadResponse, answerOf);
  both({ values: [K, V], expiries: [0n, 7n] }, `00 02aa 02bb 00 ${u64(7)}`, direct.packReadResponse, answerOf);
});

test("writes and updates", () => {
  const write = (it: direct.Started<direct.WriteRequest>) => direct.packWrite(it.startTs, it);
  both(
    { startTs: undefined, prewrite: V, hasExpiries: false, isBlind: false, mustNotWait: false },
    "00 00 02bb 00",
    write,
    direct.writeOf,
  );
  both(
    { startTs: 3n, prewrite: V, hasExpiries: true, isBlind: false, mustNotWait: false },
    `00 ${u64(3)} 02bb 01`,
    write,
    direct.writeOf,
  );
  both(
    {
      startTs: 3n,
      context: C,
      key: K,
      kind: direct.UPDATE.swap,
      operand: undefined,
      value: V,
      life: 0n,
    },
    `00 ${u64(3)} 02cc 02aa 0201 00 02bb ${u64(0)}`,
    (it: direct.Started<direct.UpdateRequest>) => direct.packUpdate(it.startTs, it),
    direct.updateOf,
  );
  const answer = (it: direct.WriteResponse, hex: string) =>
    both(it, hex, direct.packWriteResponse, direct.writeResponseOf);
  const seen = { value: V, expiresTs: 0n, ts: 6n };
  answer({ outcome: { kind: "declined" }, prefetchedTs: 4n }, `00 ${u64(0)} ${u64(4)}`);
  answer({ outcome: { kind: "unchanged", seen }, prefetchedTs: undefined }, `00 00 00 02bb ${u64(0)} ${u64(6)}`);
  answer({ outcome: { kind: "written", commitTs: 7n, seen: undefined }, prefetchedTs: 4n }, `00 ${u64(7)} ${u64(4)}`);
  answer({ outcome: { kind: "conflict", error: V }, prefetchedTs: undefined }, `00 ${u64(0)} 00 00 00 00 02bb`);
  answer({ outcome: { kind: "locked", error: V }, prefetchedTs: undefined }, `00 ${u64(0)} 00 00 00 00 00 02bb`);
  both(
    { startTs: 3n, prewrite: V, hasExpiries: false, isBlind: false, mustNotWait: true },
    `00 ${u64(3)} 02bb 00 00 01`,
    write,
    direct.writeOf,
  );
});

test("first reads, pages, blind writes and stamped pairs", () => {
  both({ ts: 5n, read: V }, `00 ${u64(5)} 02bb`, direct.packFirstPageResponse, direct.firstPageResponseOf);
  both(
    { context: C, startKey: K, endKey: V, limit: 9, keyOnly: false, needSum: true, reverse: true },
    `00 02cc 02aa 02bb ${u64(9)} 00 01 01`,
    direct.packPage,
    direct.pageRequestOf,
  );
  both(
    { ts: 5n, read: V, found: K },
    `00 ${u64(5)} 02bb 02aa`,
    direct.packFirstPageResponse,
    direct.firstPageResponseOf,
  );
  const lookups = { key: K, records: { recordPrefix: V, count: 8, after: { bytes: 7, parts: 2 } } };
  both(
    { context: C, startKey: K, endKey: V, limit: 9, keyOnly: false, needSum: false, reverse: false, lookups },
    `00 02cc 02aa 02bb ${u64(9)} 00 00 00 00 02aa 02bb ${u64(8)} ${u64(7)} ${u64(2)}`,
    direct.packPage,
    direct.pageRequestOf,
  );
  const ofOlderClient = Buffer.from(`00 02cc 02aa 02bb ${u64(9)} 00 01`.replaceAll(" ", ""), "hex");
  assert.is(direct.pageRequestOf(ofOlderClient).needSum, false);
  both(
    { startTs: 3n, prewrite: V, hasExpiries: false, isBlind: true, mustNotWait: false },
    `00 ${u64(3)} 02bb 00 01`,
    (it: direct.Started<direct.WriteRequest>) => direct.packWrite(it.startTs, it),
    direct.writeOf,
  );
  both(
    {
      startTs: 3n,
      context: C,
      fenceKey: K,
      delayMs: 4n,
      pairs: [{ prefix: K, suffix: C, head: undefined, tail: V }],
    },
    `00 ${u64(3)} 02cc 02aa ${u64(4)} 02aa 02cc 00 02bb`,
    (it: direct.Started<direct.StampRequest>) => direct.packStamp(it.startTs, it),
    direct.stampRequestOf,
  );
});

test("another answer declines a call, and a request without its parts is refused", () => {
  assert.is(direct.readResponseOf(new Uint8Array(), 1), undefined);
  assert.is(direct.writeResponseOf(one(0x0a)).outcome.kind, "declined");
  for (const parse of [direct.readOf, direct.writeOf, direct.updateOf, direct.pageRequestOf, direct.stampRequestOf])
    assert.throws(() => parse(one(0)), /lacks a part/);
});

test.run();
