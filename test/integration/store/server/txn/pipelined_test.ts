/**
 * A pipelined transaction over gRPC, unary and in a batch: flushes, reads of its own writes, its
 * heartbeat, the commit of its primary, and the end of its other locks region by region.
 * @variants REQUEST_BATCH=on,off
 */
import type { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import { composeTs } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, type tikvpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";

const { Op } = kvrpcpb;
const START = composeTs(1n, 0n);
const LONG = "x".repeat(70_000);

type Mutations = kvrpcpb.IMutation[];
type Command = tikvpb.BatchCommandsRequest.IRequest;

/** The calls of one client, by one way. */
class PipelinedTxn {
  constructor(
    private readonly served: Served,
    private readonly client: Client,
    private readonly batch: BatchClient | undefined,
  ) {}

  async flush(generation: number, mutations: Mutations, startTs = START): Promise<kvrpcpb.KeyError[]> {
    const request = {
      context: this.served.context,
      mutations,
      primaryKey: utf8("p"),
      startTs: fromBigInt(startTs),
      generation,
      lockTtl: 20_000,
    };
    const answer = await this.call("KvFlush", "Flush", request);
    assert.is(answer.regionError, null);
    return answer.errors;
  }

  async read(...keys: string[]): Promise<string[]> {
    const { context } = this.served;
    const request = { context, keys: keys.map(utf8), version: fromBigInt(START) };
    const answer = await this.call("KvBufferBatchGet", "BufferBatchGet", request);
    assert.equal([answer.regionError, answer.error], [null, null]);
    return answer.pairs.map(({ key, value }) => `${utf8Decode(key)}=${utf8Decode(value)}`);
  }

  private async call(
    method: "KvFlush" | "KvBufferBatchGet",
    command: keyof Command,
    request: object,
  ): Promise<kvrpcpb.FlushResponse & kvrpcpb.BufferBatchGetResponse> {
    if (this.batch === undefined) return unary(this.client, method, request) as Promise<never>;
    const [answer] = await this.batch.call({ [command]: request });
    return answer?.[command] as never;
  }
}

const put = (key: string, value: string): kvrpcpb.IMutation => ({
  op: Op.Put,
  key: utf8(key),
  value: utf8(value),
});

for (const way of ["unary", "batched"] as const) {
  test(`${way}: flushed, read, committed, resolved`, async () => {
    const served = await startServed();
    const client = served.connect();
    const batch = way === "batched" ? new BatchClient(client) : undefined;
    const txn = new PipelinedTxn(served, client, batch);
    const { context } = served;
    assert.equal(await txn.flush(1, [put("p", "1"), put("a", LONG), put("b", "1")]), []);
    assert.equal(await txn.flush(2, [put("p", "2"), { op: Op.Del, key: utf8("b") }]), []);
    assert.equal(await txn.flush(1, [put("p", "late")]), []);
    assert.equal(await txn.read("a", "b", "none", "p"), [`a=${LONG}`, "b=", "p=2"]);

    const version = fromBigInt(START + 5n);
    const met = await unary(client, "KvGet", { context, key: utf8("a"), version });
    assert.is(toBigInt(met.error?.locked?.lockVersion ?? 0), START);
    const checked = await unary(client, "KvCheckTxnStatus", {
      ...{ context, primaryKey: utf8("p"), lockTs: fromBigInt(START) },
      ...{ callerStartTs: version, currentTs: version },
    });
    assert.is(checked.action, kvrpcpb.Action.MinCommitTSPushed);
    const passing = { ...context, resolvedLocks: [fromBigInt(START)] };
    const passed = await unary(client, "KvGet", { context: passing, key: utf8("a"), version });
    assert.ok(passed.notFound);

    const beat = { context, primaryLock: utf8("p"), startVersion: fromBigInt(START) };
    const minCommitTs = fromBigInt(START + 9n);
    const alive = await unary(client, "KvTxnHeartBeat", {
      ...{ ...beat, adviseLockTtl: 60_000, minCommitTs },
    });
    assert.is(toBigInt(alive.lockTtl), 60_000n);
    const commit = { context, keys: [utf8("p")], startVersion: fromBigInt(START) };
    const early = await unary(client, "KvCommit", { ...commit, commitVersion: version });
    assert.is(toBigInt(early.error?.commitTsExpired?.minCommitTs ?? 0), START + 9n);
    const commitVersion = fromBigInt(START + 20n);
    assert.is((await unary(client, "KvCommit", { ...commit, commitVersion })).error, null);
    const resolve = { context, startVersion: fromBigInt(START), commitVersion };
    assert.is((await unary(client, "KvResolveLock", resolve)).error, null);
    const scan = { context, limit: 10, version: commitVersion };
    const { pairs } = await unary(client, "KvScan", scan);
    assert.equal(
      pairs.map(({ key, value }) => [utf8Decode(key), value.length]),
      [
        ["a", LONG.length],
        ["p", 1],
      ],
    );
    assert.equal(await txn.read("a", "b", "p"), [], "no lock is left");
    await served.stop();
  });

  test(`${way}: what is refused, and what others have locked`, async () => {
    const served = await startServed();
    const client = served.connect();
    const batch = way === "batched" ? new BatchClient(client) : undefined;
    const txn = new PipelinedTxn(served, client, batch);
    const [none] = await txn.flush(0, [put("a", "1")]);
    assert.match(none?.abort ?? "", "generation should be greater than 0");
    const [wrong] = await txn.flush(1, [{ op: Op.Rollback, key: utf8("a") }]);
    assert.is(wrong?.abort, "mismatch Op in flush mutations: 3");
    assert.equal(await txn.flush(1, [put("a", "1")], START - 5n), []);
    const [locked] = await txn.flush(1, [put("a", "1"), put("b", "1")]);
    assert.is(toBigInt(locked?.locked?.lockVersion ?? 0), START - 5n);
    assert.equal(await txn.read("a", "b"), ["b=1"]);
    await served.stop();
  });
}

test.run();
