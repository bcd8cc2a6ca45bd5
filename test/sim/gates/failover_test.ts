/**
 * How long writes stop when the host with the leaders of the Region and of PD is lost: in simulated time, with the
 * default settings of stores and PD.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { partsOver } from "../../../src/client/connect.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { seedsFrom } from "../../support/seeds.js";
import { SingleCalls } from "../calls/single_worker.js";
import { SimCluster, type SimStore } from "../cluster/cluster.js";
import type { SimStoreProcess } from "../cluster/store.js";
import type { SimHost } from "../machine/host.js";
import { SimLoop } from "../machine/loop.js";
import { useVirtualTimers } from "../machine/timers.js";
import { optionsOf, type SimOptions, streamsOf } from "../options.js";
import { SimTrace } from "../trace.js";
import { clientPorts } from "../txn/ports.js";
import { PRODUCTION } from "../vopr.js";

/** The manual's 2.4 s, and two timeouts of the simulator's line to PD. No setting moves this bound. */
const GAP_MAX_MS = 3400;
/** Simulated connections have no pings, so a timeout stands in. unit/pd_client/silence_test.ts bounds the real one. */
const SILENCE_MS = 500;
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
    ...{ stores: 3, replicas: 3, isTxn: true },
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

/** Returns the time from the fault until a write is acknowledged. One begins at each step. */
async function gapMsOf(cluster: SimCluster, prelude: Prelude, fault: Fault): Promise<number> {
  const { loop, streams } = cluster.deps;
  const pass = (ms: number) => loop.run(loop.nowUs + 1000 * ms, () => undefined);
  cluster.network.heal();
  await cluster.boot();
  const host = cluster.clientHosts[0] as SimHost;
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: [], requestTimeoutMs: SILENCE_MS };
  const parts = partsOver(clientPorts(cluster, host, streams.workload, "txn"), options);
  const db = new SingleCalls(new Transactions(parts, options));
  let written = 0;
  const put = (key: string) =>
    host.afterUs(
      0,
      () =>
        void db.put(key, "1").then(
          () => written++,
          (error) => loop.fail(error),
        ),
    );
  put("first");
  await prelude(cluster, pass);
  assert.is(written, 1);

  fault(cluster, cluster.stores.find(({ peers }) => peers[0]?.isLeader) as SimStore);
  let gapMs = 0;
  for (; written === 1 && gapMs < WATCH_MS; gapMs += STEP_MS) {
    put(`${gapMs}`);
    await pass(STEP_MS);
  }
  return gapMs;
}

for (const [moment, prelude] of Object.entries(MOMENTS))
  for (const [name, fault] of Object.entries(FAULTS))
    test(`writes go on within ${GAP_MAX_MS} ms if the leading host ${name} ${moment}`, async () => {
      for (const seed of seedsFrom(0, 3)) {
        const loop = new SimLoop();
        const restoreTimers = useVirtualTimers(loop);
        const gapMs = await gapMsOf(newCluster(BigInt(seed), loop), prelude, fault).finally(restoreTimers);
        console.log(`seed ${seed}: ${gapMs} ms`);
        assert.ok(gapMs <= GAP_MAX_MS, `${gapMs} ms`);
      }
    });

test.run();
