/**
 * The txn kernels against the rules of src/store/txn. Whenever a kernel does not decline, batch, answer, locks in
 * memory and counts are those of the rules; when it declines, it leaves no trace.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, MIB, type Prng, toHex, utf8 } from "../../src/base/index.js";
import { type Kernels, loadKernels } from "../../src/base/kernel/index.js";
import { type Engine, Miss, openMemoryEngine } from "../../src/engine/index.js";
import { encodeLock, LAST_CHANGE_UNKNOWN, type Lock } from "../../src/format/codec/index.js";
import { kvrpcpb } from "../../src/format/pb/index.js";
import { requestBytes } from "../../src/store/storage/txn/check.js";
import { commandOf, type ProcessContext, raisedMaxTs, type WriteResult } from "../../src/store/txn/index.js";
import { CachedEngine } from "../support/engine/cached_engine.js";
import { testPrng } from "../support/seeds.js";
import {
  attemptKernels,
  batchOf,
  byKernels,
  byRules,
  contextOn,
  decoded,
  type Message,
  packed,
} from "../support/txn/both_ways.js";
import { RandomWrite } from "../support/txn/random_writes.js";

const BUILDS = (["debug", "release"] as const).map((build) => loadKernels({ build, memoryBytes: 4 * MIB }));

const plainEngine = (): Engine => openMemoryEngine((error) => assert.unreachable(error.message));

function tracesIn({ concurrencyManager, statistics }: ProcessContext) {
  const locks: string[] = [];
  concurrencyManager.readRangeCheck(EMPTY_BYTES, EMPTY_BYTES, (key, lock: Lock) => {
    locks.push(`${toHex(key)} ${lock.useOnePc} ${toHex(encodeLock({ ...lock, lastChange: LAST_CHANGE_UNKNOWN }))}`);
  });
  return {
    locks,
    maxTs: concurrencyManager.maxTs,
    minLockTs: concurrencyManager.minLockTs(),
    statistics,
  };
}

function effectsOf({ guards, modifies, records, released, ...answer }: WriteResult<unknown>, context: ProcessContext) {
  const traces = tracesIn(context);
  for (const guard of guards) guard.release();
  assert.is(context.concurrencyManager.size, 0);
  const locks = modifies.filter(({ cf }) => cf === "lock");
  const replaced =
    records?.replaced ?? locks.map(({ key }) => key).filter((key) => context.snapshot.memoryLocks?.get(key));
  const acquired = records?.acquired().map(({ key, lock }) => ({ key, value: encodeLock(lock) })) ?? locks;
  return {
    answer,
    traces,
    batch: toHex(records?.batch ?? batchOf(modifies)),
    count: records?.count ?? modifies.length,
    released: (records?.released() ?? released).map((lock) => ({ ...lock, key: toHex(lock.key) })),
    acquired: acquired.flatMap(({ key, value }) => (value === undefined ? [] : [toHex(key), toHex(value)])),
    replaced: replaced.map(toHex),
  };
}

/** Returns a snapshot that notes its reads, and those of its iterators. */
function noting<T extends object>(target: T, reads: string[]): T {
  return new Proxy(target, {
    get(_, name: string) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => {
        if (name !== "close") reads.push(typeof args[0] === "string" ? `${name} ${args[0]}` : name);
        const result = member.apply(target, args);
        return name.startsWith("iter") ? noting(result, reads) : result;
      };
    },
  });
}

/** What admission reads of a request. */
function admissionOf(request: ReturnType<typeof decoded>) {
  const keys = commandOf(request.kind).latchKeys({ request });
  return [keys.map(toHex), raisedMaxTs(request)];
}

/** Returns whether the kernels have run the message. */
async function compare(
  kernels: Kernels,
  drawn: RandomWrite,
  message: Message,
  engine = plainEngine(),
): Promise<boolean> {
  const request = packed(kernels, message);
  if (request === undefined) return false;
  assert.equal(admissionOf(request), admissionOf(decoded(message)));
  const keys = request.block?.keys ?? [];
  assert.ok(requestBytes(request, keys) >= requestBytes(decoded(message), keys));
  await engine.writeBytes(batchOf(drawn.stored.modifies), { sync: false });
  const snapshot = engine.snapshot();
  const plain = engine instanceof CachedEngine ? engine.inner.snapshot() : snapshot;
  const [ofKernels, ofRules] = [contextOn(snapshot, drawn.state), contextOn(plain, drawn.state)];
  let outcome = attemptKernels(kernels, message, ofKernels);
  for (; outcome instanceof Miss; outcome = attemptKernels(kernels, message, ofKernels)) {
    assert.equal(tracesIn(ofKernels), tracesIn(ofRules), "a run that misses leaves nothing");
    await outcome.fetch();
  }
  if (outcome === undefined) assert.equal(tracesIn(ofKernels), tracesIn(ofRules));
  else assert.equal(effectsOf(outcome, ofKernels), effectsOf(byRules(message, ofRules), ofRules), drawn.shape);
  snapshot.close();
  return outcome !== undefined;
}

/** Runs cases, of which the kernels must take at least `shareMin`. Returns the shapes of those. */
async function forCases(
  seed: number,
  count: number,
  shareMin: number,
  run: (drawn: RandomWrite, prng: Prng) => Promise<boolean>,
) {
  const prng = testPrng(seed);
  const shapes: string[] = [];
  for (let i = 0; i < count; i++) {
    const drawn = new RandomWrite(prng);
    if (await run(drawn, prng)) shapes.push(drawn.shape);
  }
  assert.ok(shapes.length >= shareMin * count, `the kernels took ${shapes.length} of ${count} requests`);
  return new Set(shapes);
}

test("the kernels write what the rules write, for every way to commit", async () => {
  const shapes = await forCases(1, 3000, 0.4, (drawn, prng) => compare(prng.pick(BUILDS), drawn, drawn.message));
  assert.is(shapes.size, 18);
});

test("so they do behind a small cache, when their reads miss", async () => {
  const limits = { capacityBytes: 16 * 1024, pageBytes: 512, missesPerLoad: 2 };
  await forCases(2, 400, 0.4, (drawn, prng) => {
    const engine = new CachedEngine(plainEngine(), limits, {
      prng,
      hitPercent: prng.pick([0, 70]),
      cutsShort: true,
      delay: async () => {},
    });
    return compare(prng.pick(BUILDS), drawn, drawn.message, engine);
  });
});

test("sorted keys in an empty range take one check of locks and one of versions, both ways", async () => {
  const engine = plainEngine();
  const prewrite = (keys: string[]): Message => {
    const mutations = keys.map((key) => ({ key: utf8(key), value: utf8("v") }));
    const fields = { mutations, primaryLock: utf8("k1000"), startVersion: 10, tryOnePc: true };
    return { bytes: kvrpcpb.PrewriteRequest.encode(fields).finish(), isCommit: false };
  };
  const empty = engine.snapshot();
  const neighbours = byRules(prewrite(["a", "z"]), contextOn(empty)) as WriteResult<unknown>;
  await engine.writeBytes(batchOf(neighbours.modifies), { sync: false });
  const message = prewrite(Array.from({ length: 1000 }, (_, i) => `k${1000 + i}`));
  for (const run of [byKernels.bind(undefined, BUILDS[0] as Kernels), byRules]) {
    const reads: string[] = [];
    assert.is(run(message, contextOn(noting(engine.snapshot(), reads)))?.type, "write");
    assert.equal(reads, ["provenEmpty lock", "iterate write", "seekToFirst"]);
  }
});

test("a damaged or repeated field is declined, or means what it means to protobuf", async () => {
  await forCases(3, 2000, 0.05, (drawn, prng) => {
    const bytes = [...drawn.message.bytes];
    // The single fields lie at both ends.
    const at = prng.pick([prng.below(bytes.length), prng.below(16), bytes.length - prng.below(30)]);
    const field = [(prng.below(16) << 3) | prng.pick([0, 0, 2]), prng.below(3)];
    if (prng.ratio(1, 3)) bytes.push(...field);
    else bytes.splice(at, prng.below(2), ...prng.pick([[], [prng.below(256)], field]));
    return compare(prng.pick(BUILDS), drawn, { ...drawn.message, bytes: Uint8Array.from(bytes) });
  });
});

test("what does not fit into the arena is declined", async () => {
  const shares = [
    [0.01, 0.5],
    [0.1, 0.5],
    [0.5, 0.006],
    [0.5, 0.03],
    [0.5, 0.497],
    [0.5, 0.48],
  ] as const;
  const tight = shares.map(([inputShare, outputShare]) =>
    loadKernels({ build: "debug", memoryBytes: MIB / 4, inputShare, outputShare }),
  );
  await forCases(4, 800, 0.2, async (drawn, prng) => {
    const kernels = prng.pick(tight);
    const isRun = await compare(kernels, drawn, drawn.message);
    assert.ok(kernels.arena.outEnd <= kernels.arena.output.end);
    return isRun;
  });
});

test.run();
