/**
 * The link on the ports of store and PD takes frames from strangers: its bounds, keyspaces, and damaged bytes.
 * @full
 * @alone
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KeyRange, MIB, Prng, utf8 } from "../../../../../src/base/index.js";
import { API_VERSION, TS_MAX } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, methodInfo, toBigInt } from "../../../../../src/format/pb/index.js";
import { callUnary } from "../../../../../src/pd_client/index.js";
import * as link from "../../../../../src/rpc/link/index.js";
import type { RaftTxnStorage } from "../../../../../src/store/storage/txn_storage.js";
import { plus } from "../../../../support/client/additions.js";
import { whileServed } from "../../../../support/client/control_client.js";
import { FRAME, FrameClient, grpcMessage } from "../../../../support/client/h2_frames.js";
import { eventually } from "../../../../support/eventually.js";
import { LogLines } from "../../../../support/log_lines.js";
import { MetricValues } from "../../../../support/metrics/values.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { startRutile } from "../../../../support/process/rutile_process.js";
import { seedOf } from "../../../../support/seeds.js";
import {
  checkedRequestOf,
  DIRECT_NAMES,
  type DirectName,
  damaged,
  LinkCalls,
  lockOf,
  requestOf,
} from "../../../../support/server/link_calls.js";
import { type Served, type ServedOptions, startServed, unary } from "../../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../../support/time/clocks.js";

const { DIRECT, LINK_MESSAGE, LINK_PATH } = link;
const KEYS = [utf8("a"), utf8("b")] as const;
/** SETTINGS_INITIAL_WINDOW_SIZE = 0: the server may send no byte of a body. */
const NO_WINDOW = Buffer.from([0, 4, 0, 0, 0, 0]);

/** The PD of the store that is running. */
let pd: FakePd;
function timestamps(count: number): bigint {
  pd.nextTs += BigInt(count);
  return pd.nextTs;
}

async function serving(options: ServedOptions, work: (served: Served, logs: LogLines) => Promise<void>) {
  const logger = new LogLines();
  pd = new FakePd();
  const given = {
    clock: REAL_CLOCK,
    enableRequestBatch: true,
    serverDeps: { timestamps },
    logger,
    pd,
  };
  const served = await startServed({ ...given, ...options });
  await work(served, logger).finally(() => served.stop());
}

const callOf = (served: Served, name: DirectName, keys: readonly [Uint8Array, Uint8Array] = KEYS) =>
  [DIRECT[name], requestOf(name, served.context, keys, timestamps(1))] as const;

/** Returns whether a call has read or written. */
function isServed(name: DirectName, { body, kind }: link.LinkFrame): boolean {
  if (kind !== link.FRAME.message) return false;
  if (link.isDirectWrite(DIRECT[name]) || name === "commit")
    return link.writeResponseOf(body).outcome.kind === "written";
  if (name === "check") return link.checkedPageOf(body) !== undefined;
  if (name === "countAdds") return link.addCountsOf(body) !== undefined;
  if (name === "lockRead")
    return link.readResponseOf(link.lockResponseOf(body)?.read ?? link.DECLINED, 1) !== undefined;
  if (name === "lock") {
    const response = link.lockResponseOf(body)?.response;
    return response !== undefined && kvrpcpb.PessimisticLockResponse.decode(response).notFounds.length === 2;
  }
  const read = name === "read" ? body : link.firstPageResponseOf(body)?.read;
  if (read === undefined) return false;
  if (name !== "scan") return link.readResponseOf(read, 2) !== undefined;
  const { error, regionError } = kvrpcpb.ScanResponse.decode(read);
  return error === null && regionError === null;
}

/** Runs `ask` as a new transaction, which has the locks that a commit needs, and leaves none behind. */
async function asTransaction(
  served: Served,
  name: DirectName,
  keys: Keys,
  ask: (startTs: bigint) => Promise<boolean>,
): Promise<boolean> {
  const startTs = timestamps(2);
  const client = served.connect();
  const own = { context: served.context, startVersion: fromBigInt(startTs) };
  const mutations = keys.map((key) => ({ key, value: utf8("1") }));
  const ignore = (): void => {};
  if (name === "commit") await unary(client, "KvPrewrite", { ...own, mutations, primaryLock: keys[0] }).catch(ignore);
  const isDone = await ask(startTs);
  await unary(client, "KvBatchRollback", { ...own, keys: [...keys] }).catch(ignore);
  await unary(client, "KVPessimisticRollback", {
    ...own,
    forUpdateTs: fromBigInt(timestamps(2)),
    keys: [...keys],
  }).catch(ignore);
  return isDone;
}

const routeServes = (served: Served, calls: LinkCalls, name: DirectName, keys: Keys, context = served.context) =>
  asTransaction(served, name, keys, async (id) => {
    const answers = await calls.call([DIRECT[name], requestOf(name, context, keys, id)]);
    return answers.every((answer) => isServed(name, answer));
  });

/** Writes are declined until the store has seen a timestamp, and has agreed on expiries. */
async function servesAll(served: Served, calls: LinkCalls, keys: readonly [Uint8Array, Uint8Array] = KEYS) {
  for (const name of DIRECT_NAMES) await eventually(name, () => routeServes(served, calls, name, keys));
}

test("each route keeps to the transactional keys of API V2, and to its cluster", () =>
  serving({ storage: { apiVersion: API_VERSION.V2 } }, async (served) => {
    const calls = new LinkCalls(served.connect());
    const within = (prefix: string) => [utf8(`${prefix}a`), utf8(`${prefix}b`)] as const;
    await servesAll(served, calls, within("x\0\0\x01"));
    const v1 = { ...served.context, apiVersion: API_VERSION.V1 };
    const foreign = { ...served.context, clusterId: fromBigInt(12345n) };
    for (const name of DIRECT_NAMES) {
      const answers = await calls.call(
        callOf(served, name, within("r\0\0\x01")),
        callOf(served, name, within("")),
        ...[v1, foreign].map((it) => [DIRECT[name], requestOf(name, it, within("x\0\0\x01"))] as const),
      );
      assert.equal(
        answers.map((answer) => isServed(name, answer)),
        [false, false, false, false],
        name,
      );
    }
  }));

test("an update does not commit after a read has found its value expired", () =>
  serving({}, async (served) => {
    const [client, key] = [served.connect(), utf8("lease")];
    const calls = new LinkCalls(client);
    await servesAll(served, calls);
    const { context } = served;
    const expiresTs = timestamps(1) + 1000n;
    const mutations = [{ op: kvrpcpb.Op.PutExpiring, key, value: key, expiresTs: fromBigInt(expiresTs) }];
    const startVersion = fromBigInt(timestamps(2));
    await unary(client, "KvPrewrite", {
      context,
      mutations,
      primaryLock: key,
      startVersion,
      tryOnePc: true,
    });
    const update = async (life: bigint | undefined) => {
      const request = {
        context: kvrpcpb.Context.encode(context).finish(),
        key,
        kind: link.UPDATE.renew,
      };
      const body = link.packUpdate(timestamps(2), {
        ...request,
        operand: undefined,
        value: undefined,
        life,
      });
      const [answer] = await calls.call([DIRECT.update, body]);
      return link.writeResponseOf(answer?.body as Uint8Array).outcome.kind;
    };
    const isGone = async () => {
      const answer = await unary(client, "KvGet", {
        context,
        key,
        version: fromBigInt(expiresTs + 10n),
      });
      return [answer.error, answer.notFound];
    };
    assert.is(await update(undefined), "written");
    // This read has a later timestamp than the update will get, and overtakes it.
    assert.equal(await isGone(), [null, true]);
    assert.is(await update(0n), "declined");
    assert.equal(await isGone(), [null, true]);
  }));

async function putLarge(served: Served, key: Uint8Array): Promise<void> {
  const mutations = [{ key, value: Buffer.alloc(MIB) }];
  const request = { context: served.context, startVersion: fromBigInt(timestamps(1)) };
  const writer = served.connect();
  await unary(writer, "KvPrewrite", { ...request, mutations, primaryLock: key });
  await unary(writer, "KvCommit", {
    ...request,
    keys: [key],
    commitVersion: fromBigInt(timestamps(1)),
  });
}

type Keys = readonly [Uint8Array, Uint8Array];
/** Brings a guard into force, and returns what a request must have to meet it. */
type Guard = (served: Served, disk: { isLeftOut: boolean }) => Promise<{ context?: kvrpcpb.IContext; keys?: Keys }>;

const GUARDS: Record<string, Guard> = {
  "another cluster": async () => ({ context: { clusterId: 12345 } }),
  "another API version": async () => ({ context: { apiVersion: API_VERSION.V2 } }),
  "another store": async ({ context }) => ({
    context: { peer: { ...context.peer, storeId: 999 } },
  }),
  "another Region": async () => ({ context: { regionId: 999 } }),
  "another epoch": async () => ({ context: { regionEpoch: { confVer: 1, version: 999 } } }),
  "an old term": async () => ({ context: { term: 1 } }),
  "long keys": async () => ({ keys: [Buffer.alloc(9000, "a"), Buffer.alloc(9000, "b")] }),
  "a long log entry": async () => ({ keys: [Buffer.alloc(3000, "a"), Buffer.alloc(3000, "b")] }),
  "a stalled disk": async (_, disk) => {
    disk.isLeftOut = true;
    return {};
  },
  "a flashback": async (served) => {
    const [startKey, endKey] = KEYS;
    const times = { version: fromBigInt(timestamps(1)), startTs: fromBigInt(timestamps(1)) };
    await unary(served.connect(), "KvPrepareFlashbackToVersion", {
      context: served.context,
      startKey,
      endKey,
      ...times,
    });
    return {};
  },
};

/** Returns whether TiKV's method for the work of a route serves a request. */
async function methodServes(
  name: DirectName,
  client: Client,
  context: kvrpcpb.IContext,
  keys: Keys,
  ts: bigint,
): Promise<boolean> {
  const version = fromBigInt(ts);
  const [startKey, endKey] = keys;
  const mutations = keys.map((key) => ({ key, value: utf8("1") }));
  const answer: Promise<{ regionError: unknown; error?: unknown; errors?: unknown[] }> = link.isDirectWrite(
    DIRECT[name],
  )
    ? unary(client, "KvPrewrite", {
        context,
        mutations,
        primaryLock: startKey,
        startVersion: version,
        tryOnePc: true,
      })
    : name === "commit"
      ? unary(client, "KvCommit", {
          context,
          keys: [...keys],
          startVersion: version,
          commitVersion: fromBigInt(ts + 1n),
        })
      : name === "lock" || name === "lockRead"
        ? unary(client, "KvPessimisticLock", {
            context,
            startVersion: version,
            ...lockOf(keys, ts),
          })
        : name === "scan"
          ? unary(client, "KvScan", { context, startKey, endKey, version, limit: 9 })
          : unary(client, "KvBatchGet", { context, keys: [...keys], version });
  return answer.then(
    ({ error, errors, regionError }) => !(regionError ?? error ?? errors?.[0]),
    () => false,
  );
}

for (const [what, guard] of Object.entries(GUARDS)) {
  test(`at ${what}, each route refuses what TiKV's method refuses`, () => {
    const disk = { isLeftOut: false, watch: () => {} };
    const storage = what === "a long log entry" ? { raftEntryMaxSizeBytes: 2048 } : {};
    return serving({ serverDeps: { timestamps, disk: disk as never }, storage }, async (served) => {
      const client = served.connect();
      const calls = new LinkCalls(client);
      await servesAll(served, calls);
      const { context: wrong, keys = KEYS } = await guard(served, disk);
      const context = { ...served.context, ...wrong };
      let refused = 0;
      for (const name of DIRECT_NAMES) {
        const expected = await asTransaction(served, name, keys, (ts) => methodServes(name, client, context, keys, ts));
        assert.is(await routeServes(served, calls, name, keys, context), expected, name);
        refused += Number(!expected);
      }
      assert.ok(refused >= 3, "the guard is in force");
    });
  });
}

const range = (start: string, end: string): KeyRange => ({ start: utf8(start), end: utf8(end) });

async function outcomeOf(calls: LinkCalls, path: string, body: Uint8Array): Promise<string> {
  const [answer] = await calls.call([path, body]);
  assert.is(answer?.kind, link.FRAME.message, `${answer?.body}`);
  return link.writeResponseOf(answer?.body as Uint8Array).outcome.kind;
}

test("a read of the newest data gets through rounds of adds that leave no gap", () => {
  const slow = (count: number) => sleep(20).then(() => timestamps(count));
  return serving({ serverDeps: { timestamps: slow } }, async (served) => {
    const [client, { context }, key] = [served.connect(), served, utf8("hot")];
    const calls = new LinkCalls(client);
    await servesAll(served, calls);
    let [added, isOver] = [0, false];
    const adder = async (i: number) => {
      await sleep(5 * i);
      while (!isOver) {
        const body = requestOf("add", context, [utf8(`own${i}`), key], timestamps(2));
        if ((await outcomeOf(calls, DIRECT.add, body)) === "written") added++;
      }
    };
    const adders = Promise.all(Array.from({ length: 8 }, (_, i) => adder(i)));
    try {
      await eventually("some rounds", () => added > 16);
      const before = added;
      const read = () => unary(client, "KvGet", { context, key, version: fromBigInt(TS_MAX) });
      let answer = await read();
      // On a slow machine, a round may outlast the store's wait.
      for (let left = 10; left > 0 && answer.error !== null; left--) answer = await read();
      assert.is(answer.error, null);
      assert.ok(Number(Buffer.from(answer.value).toString()) >= before);
    } finally {
      isOver = true;
      await adders;
    }
  });
});

test("a round of adds keeps no watch behind the start of its transactions", () => {
  let onAsked = (): void => {};
  const noting = (count: number) => {
    onAsked();
    return timestamps(count);
  };
  return serving({ serverDeps: { timestamps: noting } }, async (served) => {
    const [client, { context }] = [served.connect(), served];
    const calls = new LinkCalls(client);
    await servesAll(served, calls);
    const [startTs, readTs] = [timestamps(2), timestamps(2)];
    await unary(client, "KvGet", { context, key: KEYS[0], version: fromBigInt(readTs) });
    let leastTs: bigint | undefined;
    onAsked = () => {
      leastTs = (served.fixture.store.storage.txn as RaftTxnStorage).concurrencyManager.minLockTs();
    };
    assert.is(
      await outcomeOf(calls, DIRECT.add, requestOf("add", context, [utf8("c"), utf8("d")], startTs)),
      "written",
    );
    assert.is(leastTs, readTs);
  });
});

test("a call with too many additions is refused", () =>
  serving({}, async (served) => {
    const calls = new LinkCalls(served.connect());
    await servesAll(served, calls);
    const callWith = (count: number) => {
      const call = link.addingWriteOf(requestOf("add", served.context, KEYS, timestamps(2)));
      return link.packAddingWrite({ ...call, additions: new Map([[1, Array(count).fill(plus(1))]]) });
    };
    assert.is(await outcomeOf(calls, DIRECT.add, callWith(link.ADDITIONS_MAX)), "written");
    const [answer] = await calls.call([DIRECT.add, callWith(link.ADDITIONS_MAX + 1)]);
    assert.match(`${answer?.body}`, /more than 4096 additions/);
  }));

test("a checked write that is not written leaves nothing, whatever it asks the store to check", () =>
  serving({}, async (served, logs) => {
    const client = served.connect();
    const calls = new LinkCalls(client);
    const { context } = served;
    const earlyTs = timestamps(1);
    await servesAll(served, calls);
    const [changed, absent, long] = [KEYS[0], utf8("absent"), Buffer.alloc(MIB, "x")];
    const many = (length: number) => Array.from({ length }, (_, i) => utf8(`many${i}`));
    const cases: [string, Partial<link.CheckedReads>, kvrpcpb.IPrewriteRequest?][] = [
      ["written", {}],
      ["written", { keys: [changed, changed], ranges: [range("", "")] }],
      ["conflict", { keys: [absent, changed], readTs: earlyTs }],
      ["conflict", { ranges: [range("", "")], readTs: earlyTs }],
      ["conflict", { keys: [changed], readTs: 0n }],
      ["written", { ranges: [range("a", "a"), range("b", "a")], readTs: earlyTs }],
      ["written", { keys: [utf8(""), long], ranges: [{ start: long, end: utf8("") }] }],
      ["written", { keys: [changed], readTs: 2n ** 64n - 1n }],
      ["written", { keys: many(link.CHECKED_READS_MAX) }],
      ["declined", { keys: many(link.CHECKED_READS_MAX), ranges: [range("c", "d")] }],
      ["written", { held: { key: changed, value: utf8("1") } }],
      ["declined", { held: { key: changed, value: utf8("2") } }],
      ["declined", { held: { key: absent, value: utf8("") } }],
      ["declined", { keys: [changed], readTs: earlyTs }, { tryOnePc: false }],
      ["declined", { keys: [changed], readTs: earlyTs }, { tryOnePc: false, useAsyncCommit: true }],
    ];
    for (const [i, [expected, reads, fields]] of cases.entries()) {
      const key = utf8(`out${i}`);
      const request = checkedRequestOf(context, key, reads, timestamps(2), fields);
      const outcome = await outcomeOf(calls, DIRECT.checkedWrite, request);
      const { error, notFound } = await unary(client, "KvGet", { context, key, version: fromBigInt(timestamps(9)) });
      assert.equal([outcome, error, notFound], [expected, null, expected !== "written"], `case ${i}`);
    }
    assert.equal(
      logs.lines.filter(({ level }) => level === "error"),
      [],
    );
  }));

for (const enableRequestBatch of [true, false]) {
  test(`each route that reads waits for the budget, and no answer is huge; kernels: ${enableRequestBatch}`, () => {
    const metrics = new MetricValues();
    // As from a PD on another host.
    const serverDeps = {
      metrics: metrics.registry,
      timestamps: async (count: number) => timestamps(count),
    };
    return serving(
      { serverDeps, server: { streamBufferedMaxBytes: MIB }, storage: { enableRequestBatch } },
      async (served) => {
        const delayed = () => metrics.scrape()["rutile_read_budget_reads_total delayed"] as number;
        const calls = new LinkCalls(served.connect());
        // The lanes learn to expect small answers.
        await servesAll(served, calls);
        for (const key of KEYS) await putLarge(served, key);
        // As KvScan, a scan is bounded by the read pool until its lane has seen a large answer.
        await calls.call(callOf(served, "scan"));
        for (const name of ["read", "scan", "update"] as const) {
          const before = delayed();
          const answers = await calls.call(...Array.from({ length: 20 }, () => callOf(served, name)));
          assert.ok(
            answers.every(({ body }) => body.length > MIB),
            name,
          );
          assert.ok(delayed() - before >= 10, `${name}: ${delayed() - before} waited`);
        }
        const context = kvrpcpb.Context.encode(served.context).finish();
        const group = link.packRead({ context, ts: undefined, keys: Array(64).fill(KEYS[0]) });
        const [answer] = await calls.call([DIRECT.read, group]);
        assert.equal([...(answer?.body ?? [])], [...link.TOO_LARGE]);

        const noChange = { operand: undefined, value: undefined, life: undefined };
        const look = link.packUpdate(undefined, { context, key: KEYS[0], kind: link.UPDATE.look, ...noChange });
        const [looked] = await calls.call([DIRECT.update, look]);
        const { outcome } = link.writeResponseOf(looked?.body as Uint8Array);
        assert.is(outcome.kind === "unchanged" && outcome.seen.value?.length, 0, "a TTL is read without its value");

        const ts = timestamps(1);
        const fields = { context: served.context, startVersion: fromBigInt(ts), ...lockOf([KEYS[0]], ts) };
        const lock = [
          DIRECT.lock,
          kvrpcpb.PessimisticLockRequest.encode({ ...fields, returnValues: true }).finish(),
        ] as const;
        await calls.call(lock);
        const before = delayed();
        const locks = await calls.call(...Array(20).fill(lock));
        assert.ok(locks.every(({ body }) => body.length > MIB));
        assert.ok(delayed() - before >= 10, `lock: ${delayed() - before} waited`);

        const rivals = Array.from({ length: 20 }, () => {
          const rivalTs = timestamps(1);
          const own = { startVersion: fromBigInt(rivalTs), ...lockOf([KEYS[0]], rivalTs), returnValues: true };
          const request = { context: served.context, ...own, waitTimeout: 800, isFirstLock: true };
          return [DIRECT.lock, kvrpcpb.PessimisticLockRequest.encode(request).finish()] as const;
        });
        await eventually("calls that wait for a lock hold no part of the budget", async () => {
          const waits = calls.call(...rivals);
          await sleep(400);
          const now = metrics.scrape();
          await waits;
          return Number(now["rutile_read_budget_bytes held"]) < MIB;
        });
      },
    );
  });
}

test("the port serves no other route of a directory's link, and opens no stream", () =>
  serving({}, async (served) => {
    const calls = new LinkCalls(served.connect());
    const body = new Uint8Array();
    calls.stream.write(
      link.batchOf(
        [2, 3, 4, 5, 200].map((kind) => ({
          kind,
          id: 1,
          label: "/rutilepb.ChangeFeed/Watch",
          body,
        })),
      ),
    );
    const paths = ["/tikvpb.Tikv/KvGet", "/rutilepb.ChangeFeed/Watch", link.TIMESTAMPS_PATH, "", "constructor"];
    const answers = await calls.call(...paths.map((path) => [path, body] as const));
    assert.equal(
      answers.map(({ label }) => Number(label)),
      paths.map(() => status.UNIMPLEMENTED),
    );
  }));

test("each damaged request gets an answer, none is the store's fault, and the stream goes on", () =>
  serving({}, async (served, logs) => {
    const seed = seedOf(1);
    const prng = new Prng(BigInt(seed));
    const calls = new LinkCalls(served.connect());
    await servesAll(served, calls);
    const codes = new Set<string>();
    for (let round = 0; round < 150; round++) {
      const sent = Array.from({ length: 40 }, (_, i) => {
        const [path, body] = callOf(served, prng.pick(DIRECT_NAMES), [utf8(`k${i}`), utf8(`l${i}`)]);
        return [prng.ratio(1, 20) ? DIRECT[prng.pick(DIRECT_NAMES)] : path, damaged(body, prng)] as const;
      });
      for (const [i, { body, label }] of (await calls.call(...sent)).entries()) {
        const what = `SEED=${seed} ${sent[i]?.[0]} ${sent[i]?.[1].toString("hex")}: ${body}`;
        // A write that has lost its flag for one phase is still valid, and this is its answer.
        if (`${body}` === "the keys are locked for two phases") continue;
        assert.ok(label === "" || Number(label) === status.INVALID_ARGUMENT, what);
        codes.add(label);
      }
    }
    assert.is(codes.size, 2);
    assert.equal(
      logs.lines.filter(({ level }) => level === "error"),
      [],
      `SEED=${seed}`,
    );
    // A damaged read may have raised max_ts a little beyond PD's clock. A real clock would pass it by itself.
    const { maxTs } = (served.fixture.store.storage.txn as RaftTxnStorage).concurrencyManager;
    if (maxTs > pd.nextTs) pd.nextTs = maxTs;
    await servesAll(served, calls, [utf8("y"), utf8("z")]);
  }));

test("a batch that is cut short, too long or too large ends its stream, and only that", () =>
  serving({}, (served) =>
    whileServed(served, async () => {
      const [label, body] = callOf(served, "read");
      const frame = { kind: link.FRAME.call, id: 1, label, body };
      const client = served.connect();
      const full = Array.from({ length: LINK_MESSAGE.framesMax }, () => [label, body] as const);
      assert.is((await new LinkCalls(client).call(...full)).length, full.length);
      for (const [batch, code] of [
        [link.batchOf([frame]).subarray(0, -1), status.INVALID_ARGUMENT],
        [Buffer.alloc(9), status.INVALID_ARGUMENT],
        [Buffer.alloc(20, 0xff), status.INVALID_ARGUMENT],
        [link.batchOf([frame, ...full.map(() => frame)]), status.INVALID_ARGUMENT],
        [Buffer.alloc(LINK_MESSAGE.bytesMax + 1), status.RESOURCE_EXHAUSTED],
      ] as const) {
        const calls = new LinkCalls(client);
        calls.stream.write(batch);
        assert.is((await calls.ended).code, code);
      }
    }),
  ));

test("at the bounds of calls, a stream is not read until calls are answered", async () => {
  const held: (() => void)[] = [];
  const holding = (count: number) => new Promise<bigint>((give) => held.push(() => give(timestamps(count))));
  const server = { batchStreamInflightMax: 4, batchTotalInflightMax: 6 };
  await serving({ server, serverDeps: { timestamps: holding } }, async (served) => {
    const answers: Promise<unknown>[] = [];
    for (const most of [4, 6]) {
      const calls = new LinkCalls(served.connect());
      for (let i = 0; i < 10; i++) answers.push(calls.call(callOf(served, "read")));
      await eventually(`${most} calls`, () => held.length >= most);
      await sleep(200);
      // The first stream has asked for no further message, and the second stops at the bound of all.
      assert.is(held.length, most);
    }
    const giving = setInterval(() => held.shift()?.(), 1);
    await Promise.all(answers).finally(() => clearInterval(giving));
  });
});

test("a client that asks for much and reads nothing loses its stream", () =>
  serving({ server: { streamBufferedMaxBytes: MIB, slowReaderTimeoutMs: 500 } }, async (served, logs) => {
    await putLarge(served, utf8("a"));
    await whileServed(served, async () => {
      const client = await FrameClient.open(served.server.port, { settings: NO_WINDOW });
      await client.request(1, LINK_PATH);
      const [label, body] = callOf(served, "read");
      const frames = Array.from({ length: 100 }, (_, id) => ({
        kind: link.FRAME.call,
        id,
        label,
        body,
      }));
      // A thousand answers of 1 MiB are far more than whileServed() lets the process grow.
      for (let i = 0; i < 10; i++) await client.send(FRAME.DATA, 0, 1, grpcMessage(link.batchOf(frames)));
      await eventually("the store gives up", () => logs.lines.some(({ message }) => /does not read/.test(message)));
      client.destroy();
    });
  }));

test("PD gives rising timestamps over the link, and refuses all that is damaged", async () => {
  const node = await startRutile();
  const client = new Client(node.ready.pd, credentials.createInsecure());
  try {
    const members = await callUnary(client, methodInfo("pdpb.PD", "GetMembers"), {}, 30_000);
    assert.ok(members.ok);
    const clusterId = toBigInt(members.value.header?.clusterId ?? 0);
    const asking = (count: bigint, id = clusterId) =>
      [link.TIMESTAMPS_PATH, Buffer.concat([link.u64Bytes(count), link.u64Bytes(id)])] as const;
    const calls = new LinkCalls(client);
    const next = async () => link.leadingU64(((await calls.call(asking(5n)))[0] as link.LinkFrame).body);
    const before = await next();
    const bad = [asking(0n), asking(1n << 18n), asking(2n ** 32n + 1n), asking(2n ** 64n - 1n), asking(1n, 7n)];
    for (const { kind, body } of await calls.call(...bad, [DIRECT.read, Uint8Array.of(0)]))
      assert.is(kind, link.FRAME.end, `${body}`);
    const prng = new Prng(BigInt(seedOf(1)));
    await calls.call(
      ...Array.from({ length: 500 }, () => [link.TIMESTAMPS_PATH, damaged(asking(1n)[1], prng)] as const),
    );
    assert.ok((await next()) >= before + 5n);
    calls.stream.write(Buffer.alloc(9));
    assert.is((await calls.ended).code, status.INVALID_ARGUMENT);
  } finally {
    client.close();
    assert.is(await node.stop(), 0);
  }
});

test.run();
