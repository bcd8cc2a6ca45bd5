/**
 * A Cluster leaves nothing behind: no file, process, port or timer, whether it was never started, did
 * not start, was stopped on the way or twice. Typing errors in what it is told are refused by name.
 * @full
 * @variants CLUSTER_MODE=processes,inProcess
 */
import type { AddressInfo } from "node:net";
import { createServer } from "node:net";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { Cluster, ClusterError, type ClusterOptions } from "../../../src/testing/index.js";
import { eventually } from "../../support/eventually.js";
import { leftIn, tmpDir } from "../../support/tmp.js";

const mode = process.env.CLUSTER_MODE === "inProcess" ? "inProcess" : "processes";
const test = suite(`leftovers ${mode}`);

// Where everything temporary goes from here on.
const dir = tmpDir();
process.env.TMPDIR = dir;

/** What keeps this process alive, but for timers of the test itself. */
function open(): string {
  const names = process.getActiveResourcesInfo().filter((name) => /TCP|Process|Http2/.test(name));
  return names.sort().join();
}
const before = open();

async function nothingIsLeft(): Promise<void> {
  assert.equal(leftIn(dir), []);
  await eventually("everything is closed", () => open() === before);
}

async function thrown(work: () => unknown): Promise<Error> {
  try {
    await work();
  } catch (error) {
    return error as Error;
  }
  throw new Error("it was expected to fail");
}

const small: ClusterOptions = { mode, stores: 1, config: { "replication.max-replicas": 1 } };

test("a cluster that was never started", async () => {
  const cluster = new Cluster({ mode });
  await nothingIsLeft();
  assert.match((await thrown(() => cluster.client())).message, "was not started");
  await cluster.http();
  await Promise.all([cluster.stop(), cluster.stop()]);
  await cluster.stop();
  await nothingIsLeft();
  assert.match((await thrown(() => cluster.start())).message, "was stopped");
  assert.match((await thrown(() => cluster.http())).message, "was stopped");
  await nothingIsLeft();
});

test("a cluster whose options make no sense", async () => {
  const error = await thrown(() => new Cluster({ mode, config: { "log.levle": "info" } }));
  assert.instance(error, ClusterError);
  assert.match(error.message, "unknown keys: log.levle (did you mean log.level?)");
  await nothingIsLeft();
});

test("a cluster that cannot start", async () => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, "127.0.0.1", resolve));
  const { port } = taken.address() as AddressInfo;
  for (const ports of [
    { pd: port, store: () => 0 },
    { pd: 0, store: () => port },
  ]) {
    const cluster = new Cluster({ ...small, ports });
    assert.match((await thrown(() => cluster.start())).message, /EADDRINUSE/);
  }
  await new Promise((resolve) => taken.close(resolve));
  await nothingIsLeft();
});

test("a cluster that is stopped while it starts, and again", async () => {
  const cluster = new Cluster(small);
  const starting = thrown(() => cluster.start());
  await new Promise((resolve) => setImmediate(resolve));
  await cluster.stop();
  assert.instance(await starting, Error);
  await cluster.stop();
  await nothingIsLeft();
});

test("a cluster that has served, and is stopped twice", async () => {
  const cluster = new Cluster(small);
  await cluster.start();
  assert.match((await thrown(() => cluster.start())).message, "was started before");
  assert.is(await cluster.http(), await cluster.http());
  await (await cluster.client()).put("k", "v");
  const wrong: readonly (readonly [() => unknown, RegExp])[] = [
    [() => cluster.kill(1), /^no store 1$/],
    [() => cluster.leaderOf(5 as never), /^the key: given the number 5/],
    [() => cluster.splitAt({} as never), /^the key: given an object/],
    [() => cluster.transferLeader(2n as never, 0), /^regionId: given the bigint 2/],
    [() => cluster.injectRegionError(0, "notleader" as never), /^error: given the string "notleader"/],
    [() => cluster.delayRequests("5" as never), /^ms: given the string "5"/],
    [() => cluster.delayRequests(5, { methd: "RawGet" } as never), /did you mean method\?/],
    [() => cluster.dropRequests(50), /^fraction: given the number 50, expected a number from 0 to 1/],
    [() => cluster.dropRequests(1, { store: 7 }), /^no store 7$/],
    [() => cluster.cut(0 as never), /^the filter: given the number 0, expected an object/],
    [() => cluster.cut({ form: 0 } as never), /did you mean from\?/],
    [() => cluster.cut({ from: "PD" } as never), /^from: given the string "PD"/],
    [() => cluster.addStore("zone"), /^labels: given the string "zone"/],
    [() => cluster.client({ timeout: 5 } as never), /did you mean timeoutMs\?/],
  ];
  for (const [call, expected] of wrong) {
    assert.match((await thrown(call)).message, expected, String(call));
  }
  assert.is(cluster.faultsHit, 0);
  await Promise.all([cluster.stop(), cluster.stop()]);
  await nothingIsLeft();
});

test("options that do not exist, or are of the wrong kind", async () => {
  const wrong: readonly (readonly [unknown, RegExp])[] = [
    [{ store: 3 }, /did you mean stores\?/],
    [{ mode: "inprocess" }, /^mode: given the string "inprocess", expected "processes" or "inProcess"/],
    [{ stores: "3" }, /^stores: given the string "3"/],
    [{ seed: 1 }, /^seed: given the number 1, expected a bigint/],
    [{ labels: "zone=z1" }, /^labels: given the string "zone=z1", expected an array/],
    [{ dataDir: "" }, /^dataDir is empty; memory: true/],
    [3, /^the options of a Cluster: given the number 3/],
  ];
  for (const [options, expected] of wrong) {
    assert.match((await thrown(() => new Cluster(options as never))).message, expected);
  }
});

test.run();
