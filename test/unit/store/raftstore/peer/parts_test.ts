/** The parts of a peer, each alone: lease, reads, proposals, the barrier of epochs, Readies, the log. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadKernels } from "../../../../../src/base/kernel/index.js";
import { DiskReads, type Engine, openMemoryEngine, WriteBatchBuilder } from "../../../../../src/engine/index.js";
import { raftLogKey } from "../../../../../src/format/codec/index.js";
import type { Proposal, ReadCommand, RequestHeader, WriteCommand } from "../../../../../src/store/raftstore/index.js";
import { CacheReserve, LOAN_MAX_BYTES, RESERVE_BYTES } from "../../../../../src/store/raftstore/log/cache_reserve.js";
import { EntryFetches } from "../../../../../src/store/raftstore/log/entry_fetch.js";
import { ENTRY_CACHE_MAX_BYTES, EntryStorage } from "../../../../../src/store/raftstore/log/entry_storage.js";
import { takePersisted, type UnpersistedReady } from "../../../../../src/store/raftstore/log/ready.js";
import { EpochBarrier, HELD_MAX } from "../../../../../src/store/raftstore/peer/epoch_barrier.js";
import { PeerLease } from "../../../../../src/store/raftstore/peer/lease.js";
import { ProposalQueue, WriteBuffer } from "../../../../../src/store/raftstore/peer/proposal.js";
import { ReadQueue } from "../../../../../src/store/raftstore/peer/read_queue.js";
import { coldEngine } from "../../../../support/engine/cached_engine.js";
import { type Entry, EntryType, encodeEntryForTest } from "../../../../support/raft/entries.js";

const HEADER: RequestHeader = {
  ...{ regionId: 2, confVer: 1, version: 1 },
  ...{ peerId: 11, storeId: 1, term: 0n },
};

test("a lease counts from before its round left, and only confirmed rounds renew it", () => {
  const lease = new PeerLease(9000);
  assert.is(lease.isValid(0), false);
  lease.onRound(1, 100);
  lease.onRound(2, 2100);
  assert.is(lease.isValid(200), false);
  lease.onConfirmed(1, true);
  assert.is(lease.isValid(9099), true);
  assert.is(lease.isValid(9100), false);
  lease.onConfirmed(2, true);
  assert.is(lease.isValid(11_099), true);
  assert.is(lease.isValid(11_100), false);
});

test("a round that is confirmed while nothing renews is not made up for", () => {
  const lease = new PeerLease(9000);
  lease.onRound(1, 0);
  lease.onConfirmed(1, true);
  lease.onRound(2, 5000);
  lease.onConfirmed(2, false);
  assert.is(lease.isValid(9000), false);
  lease.onConfirmed(2, true);
  assert.is(lease.isValid(9000), false);
});

test("a lease ends at once, and rounds of the old term do not renew the new one", () => {
  const lease = new PeerLease(9000);
  lease.onRound(7, 0);
  lease.expire();
  lease.onConfirmed(7, true);
  assert.is(lease.isValid(1), false);
});

test("rounds beyond those that are remembered count from the newest that is", () => {
  const lease = new PeerLease(9000);
  for (let round = 1; round <= 100; round++) lease.onRound(round, round * 10);
  lease.onConfirmed(100, true);
  assert.is(lease.isValid(9000 + 639), true);
  assert.is(lease.isValid(9000 + 640), false);
});

function reads(count: number): ReadCommand[] {
  return Array.from({ length: count }, () => ({
    header: HEADER,
    replicaRead: true,
    done: () => {},
  }));
}

test("reads wait for their index to be confirmed and applied", () => {
  const queue = new ReadQueue(9n);
  const first = queue.add(reads(2), 0);
  const second = queue.add(reads(1), 0);
  assert.is(queue.length, 3);
  queue.onConfirmed(second.context, 8);
  queue.onConfirmed(second.context, 99);
  assert.is(queue.takeReady(7).length, 0);
  assert.equal(queue.takeReady(8), [second]);
  queue.onConfirmed(first.context, 9);
  assert.is(queue.takeUnconfirmed().length, 0);
  assert.equal(queue.takeReady(9), [first]);
  assert.is(queue.length, 0);
});

test("an answer to an earlier life of the peer confirms nothing", () => {
  const before = new ReadQueue(1n).add(reads(1), 0);
  const queue = new ReadQueue(2n);
  queue.add(reads(1), 0);
  queue.onConfirmed(before.context, 5);
  queue.onConfirmed(queue.unusedContext(), 5);
  queue.onConfirmed(new Uint8Array(3), 5);
  assert.is(queue.takeReady(100).length, 0);
});

test("reads are asked for again after some ticks, and dropped when the leader changes", () => {
  const queue = new ReadQueue(1n);
  const asked = queue.add(reads(1), 10);
  const confirmed = queue.add(reads(1), 10);
  queue.onConfirmed(confirmed.context, 5);
  assert.is(queue.overdue(13, 4).length, 0);
  assert.equal(queue.overdue(14, 4), [asked]);
  assert.equal(queue.takeUnconfirmed(), [asked]);
  assert.equal(queue.takeReady(5), [confirmed]);
});

function proposal(term: number, index: number): Proposal {
  return { term, index, done: () => {} };
}

test("a committed entry takes the proposals up to it, and those that an older term left behind", () => {
  const queue = new ProposalQueue();
  for (const [term, index] of [
    [5, 7],
    [5, 8],
    [5, 12],
    [6, 10],
    [6, 11],
  ] as const) {
    queue.push(proposal(term, index));
  }
  const indexes = (taken: readonly Proposal[]): number[] => taken.map(({ index }) => index);
  assert.equal(indexes(queue.takeUpTo(5, 7)), [7]);
  assert.equal(indexes(queue.takeUpTo(6, 9)), [8, 12]);
  assert.equal(indexes(queue.takeUpTo(6, 10)), [10]);
  assert.throws(() => queue.push(proposal(6, 11)), /order of the log/);
  assert.is(queue.drain().length, 1);
  assert.is(queue.length, 0);
});

test("writes share an entry up to its size; a large one stands alone", () => {
  const buffer = new WriteBuffer();
  const write = (bytes: number): WriteCommand => {
    return { header: HEADER, data: new Uint8Array(bytes), frees: false, done: () => {} };
  };
  assert.ok(buffer.hasRoom(10_000_000));
  buffer.add(write(200_000));
  assert.ok(buffer.hasRoom(60_000));
  assert.not(buffer.hasRoom(70_000));
  assert.is(buffer.take().length, 1);
  assert.ok(buffer.isEmpty);
});

test("the barrier holds what compares an epoch that is about to change", () => {
  const barrier = new EpochBarrier();
  const outcomes: string[] = [];
  barrier.onProposed("changePeer", 6, 10);
  assert.not(barrier.conflicts("normal", 6));
  assert.ok(barrier.conflicts("changePeer", 6));
  assert.ok(barrier.conflicts("split", 6));
  barrier.onProposed("compactLog", 6, 11);
  barrier.onProposed("split", 6, 12);
  assert.ok(barrier.conflicts("normal", 6));
  assert.ok(barrier.hold("normal", (outcome) => outcomes.push(`write ${outcome}`)));
  assert.ok(barrier.hold("changePeer", (outcome) => outcomes.push(`change ${outcome}`)));
  barrier.onApplied(11);
  assert.equal(outcomes, ["change epochNotMatch"]);
  assert.ok(barrier.conflicts("normal", 6));
  assert.not(barrier.conflicts("compactLog", 6));
  barrier.enterTerm(7);
  assert.equal(outcomes, ["change epochNotMatch", "write staleCommand"]);
  assert.not(barrier.conflicts("normal", 7));
});

test("the barrier holds a bounded number of commands", () => {
  const barrier = new EpochBarrier();
  barrier.onProposed("split", 6, 10);
  for (let i = 0; i < HELD_MAX; i++)
    assert.ok(
      barrier.hold("normal", () => {}),
      `${i}`,
    );
  assert.not(barrier.hold("normal", () => {}));
  barrier.onApplied(10);
  barrier.onProposed("split", 6, 11);
  assert.ok(barrier.hold("normal", () => {}));
});

test("what has nothing to write is durable when all before it is", () => {
  const ready = (number: number, writes: boolean): UnpersistedReady => ({
    number,
    write: writes ? { entries: [], hardState: { term: 1, vote: 0, commit: 0 }, snapshot: null } : undefined,
    messages: [],
  });
  const queue = [ready(1, true), ready(2, false), ready(3, true), ready(4, false), ready(5, true)];
  const numbers = (taken: readonly UnpersistedReady[]): number[] => taken.map((unpersisted) => unpersisted.number);
  assert.equal(numbers(takePersisted(queue, 1)), [1, 2]);
  assert.equal(numbers(takePersisted(queue, 2)), []);
  assert.equal(numbers(takePersisted(queue, 3)), [3, 4]);
  assert.equal(numbers(queue), [5]);
});

function entry(index: number, term: number, bytes = 10): Entry {
  const data = new Uint8Array(bytes).fill(index);
  return { type: EntryType.Normal, term, index, data, context: new Uint8Array(0) };
}

const KERNELS = loadKernels({ memoryBytes: 1 << 20, poison: true });

/** A log after (5, 5) whose entries are in the engine as well. */
async function storedLog(
  entries: readonly Entry[],
  encode = encodeEntryForTest,
  engine: Engine = openMemoryEngine(() => assert.unreachable()),
): Promise<EntryStorage> {
  const batch = new WriteBatchBuilder();
  for (const stored of entries) {
    batch.put("raft", raftLogKey(2, BigInt(stored.index)), encode(stored));
  }
  await engine.write(batch, { sync: true });
  const lastIndex = entries[entries.length - 1]?.index ?? 5;
  const extent = { truncatedIndex: 5, truncatedTerm: 5, lastIndex };
  return new EntryStorage(2, engine, KERNELS, extent, new CacheReserve());
}

function indexesOf(result: readonly Entry[] | string): unknown {
  return typeof result === "string" ? result : result.map(({ index }) => index);
}

test("a log reads what it does not hold in memory from the engine, and limits by bytes", async () => {
  const stored = [6, 7, 8, 9].map((index) => entry(index, index < 8 ? 6 : 7));
  const log = await storedLog(stored);
  log.append([entry(10, 7), entry(11, 8)]);
  assert.equal(indexesOf(log.entries(6, 12, Number.MAX_SAFE_INTEGER)), [6, 7, 8, 9]);
  assert.equal(indexesOf(log.entries(8, 9, 1)), [8]);
  assert.equal(indexesOf(log.entries(6, 9, 70)), [6, 7]);
  assert.equal(indexesOf(log.entries(10, 12, 34)), [10]);
  assert.equal(indexesOf(log.entries(5, 6, 1)), "Compacted");
  assert.equal(
    [4, 5, 6, 7, 8, 9, 10, 11, 12].map((index) => log.term(index)),
    [...[undefined, 5, 6, 6, 7, 7, 7, 8, undefined]],
  );
});

test("stored entries are decoded by one call of the kernel; a damaged one is named", async () => {
  const stored = [6, 7, 8, 9].map((index) => entry(index, 6));
  const before = KERNELS.calls.raftEntryDecode;
  assert.equal((await storedLog(stored)).entries(6, 10, 1000), stored);
  assert.is(KERNELS.calls.raftEntryDecode - before, 1);
  const damages = [
    Uint8Array.of(0x22, 0x7f),
    new Uint8Array(0),
    encodeEntryForTest(entry(9, 6)),
    encodeEntryForTest({ ...entry(8, 6), type: 3 as EntryType }),
  ];
  for (const damage of damages) {
    const log = await storedLog(stored, (e) => (e.index === 8 ? damage : encodeEntryForTest(e)));
    assert.throws(() => log.entries(6, 10, 1000), /entry 8 of region 2 is missing or damaged/);
    assert.throws(() => log.term(8), /entry 8 of region 2 is missing or damaged/);
    assert.equal(indexesOf(log.entries(6, 8, 1000)), [6, 7]);
  }
});

test("appending replaces the later entries; terms and cache follow", async () => {
  const log = await storedLog([6, 7, 8].map((index) => entry(index, 6)));
  log.append([entry(9, 6), entry(10, 6)]);
  log.append([entry(8, 7)]);
  assert.is(log.lastIndex, 8);
  assert.equal(
    [7, 8, 9].map((index) => log.term(index)),
    [6, 7, undefined],
  );
  assert.equal(indexesOf(log.entries(8, 9, 1000)), [8]);
  assert.throws(() => log.append([entry(10, 7)]), /no gap/);
});

test("after the start no term is read from the engine", async () => {
  const stored = Array.from({ length: 1000 }, (_, i) => entry(6 + i, 6 + Math.floor(i / 333)));
  const log = await storedLog(stored);
  log.loadTerms();
  assert.ok(stored.every(({ index, term }) => log.term(index) === term));
  assert.ok(log.misses <= 32, `${log.misses} reads`);
});

test("old entries are fetched off the loop, and not used once the log has replaced them", async () => {
  const engine = coldEngine({ hitPercent: 0 });
  const log = await storedLog(
    [6, 7, 8, 9].map((index) => entry(index, 6)),
    encodeEntryForTest,
    engine,
  );
  log.loadTerms();
  const reads = new DiskReads(engine);
  let told = 0;
  const fetches = new EntryFetches(log, { reads, onFetched: () => void told++ });
  const ask = (to: number, start = 6) => indexesOf(fetches.entries(start, 9, 1000, { kind: "append", to }));
  // More followers than reads that may hold a snapshot.
  for (let to = 1; to <= 40; to++) assert.equal([ask(to), ask(to)], Array(2).fill("LogTemporarilyUnavailable"));
  while (told < 40) await new Promise(setImmediate);
  assert.equal(ask(40), [6, 7, 8]);
  assert.is(ask(1, 7), "LogTemporarilyUnavailable", "the follower wants others");
  log.append([entry(8, 7)]);
  assert.is(ask(2), "LogTemporarilyUnavailable", "entry 8 is another");
  assert.is(engine.disk?.counts.blocking, 0);
  reads.stop();
  await engine.close();
  assert.is(told, 40);
});

test("what is cut off is Compacted, its last term stays known", async () => {
  const log = await storedLog([]);
  log.append([6, 7, 8, 9].map((index) => entry(index, index)));
  log.compact(8, 8);
  assert.is(log.firstIndex, 9);
  assert.equal(
    [7, 8, 9].map((index) => log.term(index)),
    [undefined, 8, 9],
  );
  assert.is(log.entries(8, 9, 1), "Compacted");
  log.reset(20, 10);
  assert.equal([log.firstIndex, log.lastIndex, log.term(20)], [21, 20, 10]);
});

test("caches borrow for what is not applied yet, within the bounds of a peer and of the store", async () => {
  const [engine, reserve] = [openMemoryEngine(() => assert.unreachable()), new CacheReserve()];
  const large = entry(0, 6, ENTRY_CACHE_MAX_BYTES / 4);
  let regionId = 0;
  /** Returns a new log that has got more than any cache holds, and checks its loan. */
  const filled = (loanBytes: number): EntryStorage => {
    const extent = { truncatedIndex: 5, truncatedTerm: 5, lastIndex: 5 };
    const log = new EntryStorage(++regionId, engine, KERNELS, extent, reserve);
    for (let index = 6; index <= 100; index++) log.append([{ ...large, index }]);
    const unused = ENTRY_CACHE_MAX_BYTES + loanBytes - log.cachedBytes;
    assert.ok(unused >= 0 && unused <= large.data.length, `region ${regionId}: ${unused}`);
    return log;
  };
  const [applied, replaced] = [filled(LOAN_MAX_BYTES), filled(LOAN_MAX_BYTES)];
  assert.equal([indexesOf(applied.entries(50, 52, Infinity)), applied.misses], [[50, 51], 0]);
  while (regionId < RESERVE_BYTES / LOAN_MAX_BYTES) filled(LOAN_MAX_BYTES);
  filled(0);
  applied.trimCache(100);
  assert.equal([applied.cachedCount, applied.cachedBytes], [0, 0]);
  filled(LOAN_MAX_BYTES);
  replaced.reset(200, 6);
  filled(LOAN_MAX_BYTES);
  filled(0);
});

test.run();
