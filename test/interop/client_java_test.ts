/**
 * The unmodified CDCClient of tikv-client-java 3.2.0, on which Flink CDC is built, reads a range of
 * three regions while transactions of every kind write to it. Its RawKVClient makes a bulk load.
 * @full
 * @registry
 * @timeout 900
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../src/base/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { NO_DEADLINES } from "../support/client/cluster.js";
import { finite } from "../support/client/ttl.js";
import { eventually } from "../support/eventually.js";
import { fetchJavaClient, hasJava, ROOT } from "../support/interop.js";
import { KEY_MODES } from "../support/key_modes.js";
import { runAsync } from "../support/process/run_async.js";
import { Subprocess } from "../support/process/subprocess.js";
import { requires } from "../support/requires.js";
import { startTxnCluster, Wire, wiredClient } from "../support/txn/cluster.js";

const present = requires("javac and mvn", hasJava);
const classPath = present ? await fetchJavaClient() : "";
const PROGRAM = join(ROOT, "test/interop/java/Feed.java");
const LONG = "L".repeat(1000);

/** Joins commits to their prewrites, as Flink CDC does. Returns the changes in the order of commit. */
function changesOf(lines: readonly string[]): string[] {
  const prewrites = new Map<string, string>();
  const changes: { readonly commitTs: bigint; readonly text: string }[] = [];
  let resolvedTs = 0n;
  for (const line of lines) {
    if (line.startsWith("RESOLVED ")) resolvedTs = BigInt(line.slice("RESOLVED ".length));
    if (!line.startsWith("ROW ")) continue;
    const [type, op, key, value, old, startTs, commitTs = "0"] = line.slice("ROW ".length).split(",");
    const [name, own] = [`${key} ${startTs}`, `${op} ${key}: ${old} -> ${value}`];
    if (type === "PREWRITE") prewrites.set(name, own);
    if (commitTs === "0") continue;
    assert.ok(BigInt(commitTs) > resolvedTs, `${line} follows the resolved ${resolvedTs}`);
    const text = type === "COMMITTED" ? own : (prewrites.get(name) ?? `no prewrite of ${name}`);
    changes.push({ commitTs: BigInt(commitTs), text });
  }
  const ordered = changes.sort((a, b) => Number(a.commitTs - b.commitTs) || (a.text < b.text ? -1 : 1));
  return ordered.map(({ text }) => text);
}

(present ? test : test.skip)("CDCClient gets what it has missed, then each change", async () => {
  const { cluster, stop } = await startTxnCluster({ config: { "cdc.min-ts-interval": "100ms" } });
  const client = await wiredClient(cluster, new Wire(), NO_DEADLINES);
  const nowTs = async (): Promise<bigint> => (await client.begin()).startTs;
  const write = (changes: Record<string, string | null>, options = {}) =>
    client.transaction(async (txn) => {
      for (const [key, value] of Object.entries(changes)) {
        await (value === null ? txn.delete(key) : txn.put(key, value));
      }
    }, options);
  // This release subscribes to nothing in the first region, and fails at the last.
  for (const key of ["b", "f", "m", "x"]) await cluster.splitAt(keyFromRaw(utf8(key)));
  await write({ c: "0", g: "0" });
  const checkpointTs = await nowTs();
  await write({ c: "1", n: LONG });
  const args = [cluster.pdEndpoints[0] as string, "c", "t", `${checkpointTs}`];
  const java = new Subprocess(["java", "-XX:TieredStopAtLevel=1", "-cp", classPath, PROGRAM, ...args]);
  const catchUp = async (): Promise<void> => {
    const ts = await nowTs();
    await eventually("the client is resolved", () => {
      assert.is(java.child.exitCode, null, java.stdout + java.stderr);
      return java.lines.some((line) => BigInt(/^RESOLVED (\d+)/.exec(line)?.[1] ?? 0) >= ts);
    });
  };
  try {
    await catchUp();
    await write({ c: "2" });
    await write({ c: LONG, g: null, n: "3" }, { asyncCommit: false, onePc: false });
    await write({ d: "4", p: "4", u: "outside of the range" });
    await write({ g: "5" }, { pessimistic: true });
    await catchUp();
    assert.equal(changesOf(java.lines), [
      "PUT c: 0 -> 1",
      `PUT n:  -> ${LONG}`,
      "PUT c: 1 -> 2",
      "DELETE g: 0 -> ",
      `PUT c: 2 -> ${LONG}`,
      `PUT n: ${LONG} -> 3`,
      "PUT d:  -> 4",
      "PUT p:  -> 4",
      "PUT g:  -> 5",
    ]);
    assert.ok(
      java.lines.some((line) => line.startsWith("ROW COMMIT,")),
      "two phases were among them",
    );
  } finally {
    java.child.stdin?.end();
    await java.exited;
    await client.close();
    await stop();
  }
});

function loadWithTtl(pd: string) {
  const args = [join(ROOT, "test/interop/java/Load.java"), pd, "2000", "100000"];
  return runAsync("java", ["-XX:TieredStopAtLevel=1", "-cp", classPath, ...args], process.env, 0);
}

(present ? test : test.skip)("RawKVClient hears of a load that was refused", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 1, config: KEY_MODES.V1 });
  try {
    const ran = await loadWithTtl(cluster.pdEndpoints[0] as string);
    assert.is(ran.code, 1);
    assert.match(ran.stderr, "ttl is not enabled");
  } finally {
    await stop();
  }
});

(present ? test : test.skip)("RawKVClient loads pairs with a TTL into two regions of three stores", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, config: KEY_MODES.V1TTL });
  const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
  try {
    await cluster.splitAt("k11000");
    await cluster.ready();
    const ran = await loadWithTtl(cluster.pdEndpoints[0] as string);
    assert.is(ran.code, 0, ran.stderr);
    const pairs = await client.text.scan({}).toArray();
    const wanted = Array.from({ length: 2000 }, (_, i) => `k${10_000 + i}=v${i}`);
    assert.equal(
      pairs.map(({ key, value }) => `${key}=${value}`),
      wanted,
    );
    assert.ok(finite(await client.ttl("k11999")) > 90_000);
  } finally {
    await stop();
  }
});

test.run();
