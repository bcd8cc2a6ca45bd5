/** PD on its simulated machine: stores register, regions report, orders come, a crash loses nothing. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, NULL_LOGGER, Prng } from "../../../src/base/index.js";
import {
  initialRegion,
  type Region,
  type RegionOrder,
  type RegionReport,
  type StoreInfo,
  type StoreStats,
} from "../../../src/format/region/index.js";
import { SimPd } from "../../sim/cluster/pd.js";
import { SimPdPort } from "../../sim/cluster/pd_port.js";
import { SimHost } from "../../sim/machine/host.js";
import { SimLoop } from "../../sim/machine/loop.js";
import { SimNetwork } from "../../sim/machine/network.js";
import { optionsOf } from "../../sim/options.js";
import { SimTrace } from "../../sim/trace.js";

const NOTHING = (): void => undefined;
const STORES = [1, 2, 3];

function storeInfo(id: number): StoreInfo {
  return {
    id,
    address: `s${id}:1`,
    statusAddress: "",
    version: "8.5.0",
    gitHash: BUILD_ID,
    startTimestamp: 1,
    deployPath: "",
    labels: [],
  };
}

function stats(storeId: number): StoreStats {
  return {
    storeId,
    capacity: 1e12,
    available: 9e11,
    usedSize: 1e6,
    regionCount: 1,
    startTime: 1,
    isBusy: false,
    bytesWritten: 0,
    keysWritten: 0,
    bytesRead: 0,
    keysRead: 0,
    interval: { start: 0, end: 1 },
  };
}

function report(region: Region): RegionReport {
  const peer = region.peers[0] as Region["peers"][number];
  const none = { bytesWritten: 0, keysWritten: 0, bytesRead: 0, keysRead: 0 };
  const size = { approximateSize: 1000, approximateKeys: 10, interval: { start: 0, end: 1 } };
  return { region, leaderPeerId: peer.id, term: 6n, ...none, ...size };
}

test("a region gets an order for a second replica; PD remembers it after a crash", async () => {
  const loop = new SimLoop();
  const trace = new SimTrace();
  const network = new SimNetwork(loop, new Prng(1n), optionsOf(1n).network, trace);
  network.heal();
  const machine = (name: string): SimHost => new SimHost(name, loop, new Prng(2n));
  const orders: RegionOrder[] = [];
  const ports: SimPdPort[] = [];
  const hosts: SimHost[] = [];
  const pd: SimPd = new SimPd({
    host: machine("pd"),
    prng: new Prng(3n),
    trace,
    logger: NULL_LOGGER,
    replicas: 3,
    sendOrder: (order) => ports[Number(order.targetPeer.storeId) - 1]?.push(pd.host, order),
  });
  pd.start();
  for (const id of STORES) {
    const host = machine(`s${id}`);
    host.start();
    const port = new SimPdPort(network, [pd], host);
    port.onOrder((order) => orders.push(order));
    ports.push(port);
    hosts.push(host);
  }
  const [first] = ports as [SimPdPort];
  const run = (): Promise<void> => loop.run(loop.nowUs + 1_000_000, NOTHING);
  const region = initialRegion(1, 10, 11);
  const results: boolean[] = [];
  first.bootstrap(storeInfo(1), region).then((reply) => results.push(reply.ok), NOTHING);
  await run();
  for (const id of STORES) {
    const port = ports[id - 1] as SimPdPort;
    port.putStore(storeInfo(id)).then((reply) => results.push(reply.ok), NOTHING);
    port.storeHeartbeat(stats(id)).then((reply) => results.push(reply.ok), NOTHING);
    await run();
  }
  assert.equal(results, Array(7).fill(true));
  for (let i = 0; i < 3; i++) {
    first.regionHeartbeat(report(region)).then(NOTHING, NOTHING);
    await run();
  }
  assert.is(orders[0]?.regionId, 10);
  assert.is(orders[0]?.changePeers?.[0]?.type, 2, "a learner first");
  pd.crash();
  assert.is(pd.regions.length, 0);
  pd.start();
  assert.is(pd.regions[0]?.meta.id, 10);
  assert.is(pd.storeIds.length, 3);
  let id: number | undefined;
  first.allocId().then((reply) => {
    if (reply.ok) id = reply.value;
  }, NOTHING);
  await run();
  assert.ok(id !== undefined && id > 0n);
  network.endsCallsInCrash = true;
  const [taken, host] = [orders.length, hosts[0] as SimHost];
  first.push(pd.host, orders[0] as RegionOrder);
  first.allocId().then(() => assert.unreachable("a dead process gets no answer"), NOTHING);
  host.crash();
  host.start();
  await run();
  assert.is(orders.length, taken, "a dead process gets no order");
});

test.run();
