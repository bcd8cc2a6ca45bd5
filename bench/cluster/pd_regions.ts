/**
 * PD with 100,000 regions on 50 stores, which this process plays. Each region reports once a minute, as
 * one that is awake does, while a client looks up keys one after the other.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { BUILD_ID, EMPTY_BYTES, GIB, MIB } from "../../src/base/index.js";
import { fromBigInt, pdpb } from "../../src/format/pb/index.js";
import { initialRegion, type PdReply, PEER_ROLE } from "../../src/format/region/index.js";
import { PdClient } from "../../src/pd_client/index.js";
import { Rutile } from "../../test/support/process/rutile.js";
import { hasProgram } from "../../test/support/requires.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { h2load } from "../server/support/etcd.js";
import { figure, medianOf } from "../server/support/loads.js";
import { ANY_CORE, profilerFlags, usageOf } from "../server/support/processes.js";
import { keyOf } from "./pd_delay.js";

const STORE_IDS = Array.from({ length: 50 }, (_, i) => i + 1);
const HEARTBEAT_MS = 60_000;
const STORE_HEARTBEAT_MS = 10_000;
const PAUSE_MS = 2;
const FLOW = {
  bytesWritten: 0,
  keysWritten: 0,
  bytesRead: 0,
  keysRead: 0,
  interval: { start: 0, end: 60 },
};

function must<T>(reply: PdReply<T>): T {
  if (!reply.ok) throw new Error(reply.error.message);
  return reply.value;
}

function storeOf(id: number) {
  const about = { statusAddress: "", version: "8.5.0", gitHash: BUILD_ID, deployPath: "", labels: [] };
  return { id, address: `store-${id}.invalid:20160`, startTimestamp: 1, ...about };
}

class Stores {
  private beatMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly pd: PdClient,
    private readonly regions: number,
  ) {}

  /** Resolves when PD knows all regions. */
  async start(): Promise<void> {
    const { pd, regions } = this;
    must(await pd.bootstrap(storeOf(1), initialRegion(1, 100, 101)));
    for (const id of STORE_IDS) must(await pd.putStore(storeOf(id)));
    for (let i = 0; i < regions; i++) await this.report(i);
    while (must(await pd.getRegion(keyOf(regions)))?.version !== 2) await delay(100);
  }

  async reportFor(ms: number): Promise<void> {
    const startMs = performance.now();
    for (let sent = 0; performance.now() - startMs < ms; await delay(PAUSE_MS)) {
      const due = (this.regions * (performance.now() - startMs)) / HEARTBEAT_MS;
      while (sent < due) await this.report(sent++ % this.regions);
    }
  }

  private async report(index: number): Promise<void> {
    if (performance.now() - this.beatMs > STORE_HEARTBEAT_MS) await this.beat();
    const id = 1_000_000 + 4 * index;
    const peers = [1, 2, 3].map((at) => ({
      id: id + at,
      storeId: 1 + ((index + at) % STORE_IDS.length),
      role: PEER_ROLE.voter,
    }));
    const startKey = index === 0 ? EMPTY_BYTES : keyOf(index);
    const endKey = index === this.regions - 1 ? EMPTY_BYTES : keyOf(index + 1);
    const region = { id, startKey, endKey, confVer: 3, version: 2, peers };
    const sizes = { approximateSize: 96 * MIB, approximateKeys: 1_000_000 };
    must(await this.pd.regionHeartbeat({ region, leaderPeerId: id + 1, term: 6n, ...sizes, ...FLOW }));
  }

  private async beat(): Promise<void> {
    this.beatMs = performance.now();
    const space = { capacity: 4000 * GIB, available: 3400 * GIB, usedSize: 600 * GIB };
    const stats = {
      ...space,
      ...FLOW,
      regionCount: (3 * this.regions) / STORE_IDS.length,
      startTime: 1,
      isBusy: false,
    };
    for (const storeId of STORE_IDS) must(await this.pd.storeHeartbeat({ storeId, ...stats }));
  }
}

/**
 * Returns the time of each look-up, ascending, us. A client in this process would mostly measure
 * itself and the stores that it plays; h2load asks for one key a round.
 */
async function lookUp(context: BenchContext, port: number, clusterId: bigint, rounds: number): Promise<number[]> {
  const logFile = join(tmpDir("look-ups"), "log");
  for (let round = 0; round < rounds; round++) {
    const request = {
      header: { clusterId: fromBigInt(clusterId) },
      regionKey: keyOf(round * 7919),
    };
    const body = pdpb.GetRegionRequest.encode(request).finish();
    await h2load(context, {
      port,
      path: "/pdpb.PD/GetRegion",
      body,
      inFlight: 1,
      connections: 1,
      core: ANY_CORE,
      logFile,
    });
  }
  const lines = readFileSync(logFile, "utf8").trim().split("\n");
  return lines.map((line) => Number(line.split("\t")[2])).sort((a, b) => a - b);
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  if (!hasProgram("h2load")) {
    console.log("cluster/pd_regions: SKIP, needs h2load");
    return [];
  }
  const [regions, ms, rounds] = context.mode === "smoke" ? [100, 20, 1] : [100_000, 30_000, 7];
  const args = ["pd", "--client-urls", "127.0.0.1:0", "--data-dir", join(tmpDir("pd-regions"), "data")];
  const server = new Rutile(args, { nodeFlags: profilerFlags() });
  const address = (await server.ready()).pd as string;
  const port = Number(address.split(":")[1]);
  const reporter = new PdClient({ endpoints: [address] });
  try {
    const stores = new Stores(reporter, regions);
    await stores.start();
    const clusterId = must(await reporter.clusterId());
    await lookUp(context, port, clusterId, 1);
    const before = usageOf(server.child.pid);
    await stores.reportFor(ms);
    const { cpuUs, rss } = usageOf(server.child.pid);
    const [times] = await Promise.all([lookUp(context, port, clusterId, rounds), stores.reportFor(ms)]);
    const row = (name: string, value: number, unit: string): Report =>
      figure(`${regions} regions: ${name}`, "PD", [value], "-", unit, "lower");
    return [
      row("heartbeats", (cpuUs - before.cpuUs) / 10 / ms, "% of a core"),
      row("memory", rss / 1e6, "MB"),
      row("GetRegion p50", medianOf(times), "us"),
      row("GetRegion p99", times[Math.floor(0.99 * times.length)] as number, "us"),
    ];
  } finally {
    reporter.close();
    await server.stop();
  }
}
