/**
 * One span for each operation, when the application has set up OpenTelemetry; nothing of the data is
 * in it.
 * @alone
 */
import { type Attributes, type Span, type SpanStatus, trace } from "@opentelemetry/api";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

interface Seen {
  readonly name: string;
  readonly attributes: Attributes;
  status?: SpanStatus;
  ends: number;
}

/** Registers a provider that remembers its spans. */
function collect(): Seen[] {
  const seen: Seen[] = [];
  const startSpan = (name: string, options: { attributes?: Attributes } = {}): Span => {
    const span: Seen = { name, attributes: { ...options.attributes }, ends: 0 };
    seen.push(span);
    return {
      setAttribute: (key: string, value: string) => {
        span.attributes[key] = value;
      },
      setStatus: (status: SpanStatus) => {
        span.status = status;
      },
      end: () => {
        span.ends++;
      },
    } as unknown as Span;
  };
  const tracer = { startSpan, startActiveSpan: () => assert.unreachable() };
  trace.setGlobalTracerProvider({ getTracer: () => tracer } as never);
  return seen;
}

test("operations have spans, with the code of an error and without keys", async () => {
  const config = { "storage.api-version": 2, "storage.enable-ttl": true };
  const { cluster, stop } = await startTxnCluster({ config });
  const silent = await connect(cluster.pdEndpoints, PATIENT);
  const seen = collect();
  const client = await connect(cluster.pdEndpoints, PATIENT);
  try {
    await silent.get("secret");
    assert.equal(seen, [], "a client from before has none");
    await client.put("secret", "secret");
    await client.increment("secret/n");
    for await (const _ of client.scan({ prefix: "secret", limit: 1 })) break;
    await rejection(client.increment("secret"));
    await client.transaction((txn) => txn.put("secret", "secret"));
    await (await client.snapshot()).get("secret");
    assert.equal(
      seen.map(({ attributes }) => attributes["db.operation.name"]),
      ["RawPut", "Increment", "RawScan", "Increment", "Transaction", "Commit", "Get"],
    );
    for (const { attributes, ends, name } of seen) {
      assert.is(ends, 1, name);
      assert.is(attributes["db.system.name"], "tikv");
    }
    assert.is(seen[3]?.attributes["error.type"], "RUTILE:Client:NotANumber");
    assert.is(seen[3]?.status?.code, 2);
    assert.is(seen[4]?.attributes["rutile.transaction.runs"], 1);
    assert.not.match(JSON.stringify(seen), /secret/);
  } finally {
    trace.disable();
    await client.close();
    await silent.close();
    await stop();
  }
});

test("each call of a collection has one span, whatever transactions and reads it takes", async () => {
  const seen = collect();
  using _provider = { [Symbol.dispose]: () => trace.disable() };
  await using db = await open(":memory:");
  const users = await db.json.collection("user", { key: "id", indexes: { name: { on: "name", unique: true } } });
  const name = users.index("name");
  await users.batchPut([{ id: 0, name: "secret" }]);
  for (let id = 1; id <= 32; id++) await users.put({ id });
  assert.equal([users.name, seen[0]?.name, seen.splice(0).length], ["user", "collection user", 34]);
  const calls = {
    // After so many new records, its first transaction fails.
    put: () => users.put({ id: 1 }),
    get: () => name.get("secret"),
    batchGet: () => users.batchGet([1]),
    scan: () => name.scan().toArray(),
    page: () => users.page(),
    count: () => users.count(),
    migrate: () => users.migrate("m", (old) => old, { onProgress: () => {} }),
    insert: () => rejection(users.insert({ id: 99, name: "secret" })),
    deleteRange: () => name.deleteRange({ equal: ["secret"] }),
    drop: () => users.drop(),
  };
  for (const call of Object.values(calls)) await call();
  assert.equal(
    seen.map(({ attributes, ends, name }) => [name, ends, attributes["error.type"]]),
    Object.keys(calls).map((call) => [`${call} user`, 1, call === "insert" ? "RUTILE:Client:UniqueIndex" : undefined]),
  );
  assert.equal(seen[1]?.attributes, {
    "db.system.name": "tikv",
    "db.collection.name": "user",
    "rutile.index.name": "name",
    "db.operation.name": "get",
  });
  assert.not.match(JSON.stringify(seen), /secret/);
});

test.run();
