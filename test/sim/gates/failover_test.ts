/**
 * How long writes stop when the host with the leaders of the Region and of PD is lost, and how long writes and watches
 * stop when the Region's leader is sick: in simulated time, with the default settings of stores and PD.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { EMPTY_BYTES, MIB, utf8Decode } from "../../../src/base/index.js";
import { assembleParts } from "../../../src/client/connect.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { Watches } from "../../../src/client/watch/watches.js";
import { seedsFrom } from "../../support/seeds.js";
import { SingleCalls } from "../calls/single_worker.js";
import { SimCluster, type SimStore } from "../cluster/cluster.js";
import type { SimStoreProcess } from "../cluster/store.js";
import { withOpenFeed } from "../feed/watchers.js";
import type { SimHost } from "../machine/host.js";
import { SimLoop } from "../machine/loop.js";
import { useVirtualTimers } from "../machine/timers.js";
import { SICKEN } from "../nemesis/sickness.js";
import { optionsOf, type SimOptions, streamsOf } from "../options.js";
import { SimTrace } from "../trace.js";
import { clientPorts } from "../txn/ports.js";
import { PRODUCTION } from "../vopr.js";

/** The manual's 2.4 s, and two timeouts of the simulator's line to PD. No setting moves this bound. */
const GAP_MAX_MS = 3400;
/** Simulated connections have no pings, so a timeout stands in. unit/pd_client/silence_test.ts bounds the real one. */
const SILENCE_MS = 500;
const SICK_MAX_MS = 10_000;
const SETTLE_MS = 60_000;
const WATCH_MS = 30_000;
const STEP_MS = 100;

type Fault = (cluster: SimCluster, leader: SimStore) => void;

const FAULTS: Record<string, Fault> = {
  freezes: ({ pd }, leader) => {
    for (const { host } of [pd, leader]) host.pause(1000 * WATCH_MS);
  },
  dies: ({ pd }, leader) => {
    for (const member of [pd, leader]) member.crash();
  },
};

/** These last for the whole run. */
const SICK_FAULTS: Record<string, Fault> = {
  "has a full disk": (cluster, leader) => SICKEN.lowDisk(cluster, [leader]),
  "cannot reach PD": (cluster, leader) => SICKEN.cutFromPd(cluster, [leader]),
  "has a stalled disk": (_, { disk }) => disk.hang(),
};

type Pass = (ms: number) => Promise<unknown>;
/** Resolves at the moment of the fault. */
type Prelude = (cluster: SimCluster, pass: Pass) => Promise<unknown>;

/** Waits until each store is ready, and has a voter of each of its Regions. */
const untilReady: Prelude = async ({ stores }, pass) => {
  const isReady = ({ peers, process }: SimStore): boolean =>
    (process as SimStoreProcess | undefined)?.canVote === true &&
    peers[0]?.region?.members.filter(({ role }) => role === "voter").length === stores.length;
  for (let ms = 0; !stores.every(isReady); ms += 10) {
    assert.ok(ms < SETTLE_MS, "the stores become ready");
    await pass(10);
  }
};

const MOMENTS: Record<string, Prelude> = {
  "in a settled cluster": (_, pass) => pass(SETTLE_MS),
  "as soon as a new cluster has three voters": untilReady,
  "as soon as a restarted store is ready": async (cluster, pass) => {
    await pass(SETTLE_MS);
    const follower = cluster.stores.find(({ peers }) => !peers[0]?.isLeader) as SimStore;
    follower.crash();
    await pass(cluster.deps.streams.workload.pick([100, 5000]));
    follower.restart();
    await untilReady(cluster, pass);
  },
};

function newCluster(seed: bigint, loop: SimLoop): SimCluster {
  const settings = { lease: defaultsOf(PD_FIELDS).lease };
  const options: SimOptions = {
    ...optionsOf(seed),
    ...{ stores: 3, replicas: 3, isTxn: true, sickens: true },
    drawn: { mode: "V1", settings, pds: 3, batchCommands: true },
  };
  return new SimCluster({
    loop,
    trace: new SimTrace(),
    options,
    streams: streamsOf(seed),
    kind: PRODUCTION,
  });
}

/** Starts the cluster and a client, whose calls must not fail. */
async function boot(cluster: SimCluster) {
  const { loop, streams } = cluster.deps;
  const pass = (ms: number) => loop.run(loop.nowUs + 1000 * ms, () => undefined);
  cluster.network.heal();
  await cluster.boot();
  const host = cluster.clientHosts[0] as SimHost;
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: [], requestTimeoutMs: SILENCE_MS };
  const ports = clientPorts(cluster, host, streams.workload, "txn");
  const parts = assembleParts({ ...ports, rpc: withOpenFeed(ports.rpc, cluster, host) }, options);
  const transactions = new Transactions(parts, options);
  const run = (work: () => Promise<unknown>) => host.afterUs(0, () => void work().catch((error) => loop.fail(error)));
  return { pass, run, db: new SingleCalls(transactions), watches: new Watches(transactions, undefined) };
}

const leaderOf = ({ stores }: SimCluster) => stores.find(({ peers }) => peers[0]?.isLeader) as SimStore;

/** Returns the time from the fault until a write is acknowledged. One begins at each step. */
async function gapMsOf(cluster: SimCluster, prelude: Prelude, fault: Fault): Promise<number> {
  const { db, pass, run } = await boot(cluster);
  let written = 0;
  const put = (key: string) => run(() => db.put(key, "1").then(() => written++));
  put("first");
  await prelude(cluster, pass);
  assert.is(written, 1);

  fault(cluster, leaderOf(cluster));
  let gapMs = 0;
  for (; written === 1 && gapMs < WATCH_MS; gapMs += STEP_MS) {
    put(`${gapMs}`);
    await pass(STEP_MS);
  }
  return gapMs;
}

/** Returns the longest time from the call of a put until it is both acknowledged and reported by a watch. */
async function delayMsOf(cluster: SimCluster, fault: Fault): Promise<number> {
  const { db, pass, run, watches } = await boot(cluster);
  const { loop } = cluster.deps;
  await pass(SETTLE_MS);
  const calledUs = new Map<string, number>();
  const delaysMs: number[] = [];
  const note = (key: string) => delaysMs.push((loop.nowUs - (calledUs.get(key) ?? 0)) / 1000);
  run(async () => {
    const range = watches.mode.range(EMPTY_BYTES, EMPTY_BYTES);
    const unset = { since: undefined, signal: undefined, timeoutMs: undefined };
    const watch = watches.begin({ range, initial: false, bufferBytes: MIB, ...unset });
    for await (const key of watch.changes((change) => utf8Decode(change.key))) note(key);
  });
  await pass(1000);
  fault(cluster, leaderOf(cluster));
  for (let ms = 0; ms < SICK_MAX_MS; ms += 2 * STEP_MS) {
    calledUs.set(`${ms}`, loop.nowUs);
    run(() => db.put(`${ms}`, "1").then(() => note(`${ms}`)));
    await pass(2 * STEP_MS);
  }
  await pass(SICK_MAX_MS);
  assert.is(delaysMs.length, 2 * calledUs.size, "each put is acknowledged and reported");
  return Math.max(...delaysMs);
}

type Measure = (cluster: SimCluster) => Promise<number>;

async function assertWithin(maxMs: number, seeds: number, measure: Measure): Promise<void> {
  for (const seed of seedsFrom(0, seeds)) {
    const loop = new SimLoop();
    const restoreTimers = useVirtualTimers(loop);
    const ms = await measure(newCluster(BigInt(seed), loop)).finally(restoreTimers);
    console.log(`seed ${seed}: ${ms} ms`);
    assert.ok(ms <= maxMs, `${ms} ms`);
  }
}

for (const [moment, prelude] of Object.entries(MOMENTS))
  for (const [name, fault] of Object.entries(FAULTS))
    test(`writes go on within ${GAP_MAX_MS} ms if the leading host ${name} ${moment}`, () =>
      assertWithin(GAP_MAX_MS, 3, (cluster) => gapMsOf(cluster, prelude, fault)));

for (const [name, fault] of Object.entries(SICK_FAULTS))
  test(`writes and watches resume within ${SICK_MAX_MS} ms if the leader's store ${name}`, () =>
    assertWithin(SICK_MAX_MS, 1, (cluster) => delayMsOf(cluster, fault)));

test.run();
