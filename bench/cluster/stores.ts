/** Runs PD and three stores as processes on this machine, on any core, for benches. */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PdClient } from "../../src/pd_client/index.js";
import { eventually } from "../../test/support/eventually.js";
import { MAIN, type Ready, Rutile } from "../../test/support/process/rutile.js";
import { sumOf, type Usage } from "../server/support/etcd.js";
import { type StoreAddress, usageOf } from "../server/support/processes.js";

const STORES = 3;

/** Counters of a cluster, summed over all stores. */
export interface ClusterUsage extends Usage {
  /** Raft messages and the frames that carried them. */
  readonly messages: number;
  readonly frames: number;
  /** Bytes that the engines wrote to their logs. */
  readonly bytes: number;
}

export interface BenchCluster {
  readonly pdAddress: string;
  /** Of PD and the stores; none on other systems than Linux. */
  readonly pids: readonly number[];
  /** Returns the address and ids of the first region's leader, for a load. */
  leader(): Promise<StoreAddress>;
  stats(): Promise<ClusterUsage>;
  stop(): Promise<void>;
}

interface ReadyStore {
  readonly pid: number;
  readonly store: string;
  readonly status: string;
}

function counter(text: string, name: string): number {
  let sum = 0;
  for (const match of text.matchAll(new RegExp(`^${name}(?:\\{[^}]*\\})? ([\\d.e+]+)$`, "gm"))) {
    sum += Number(match[1]);
  }
  return sum;
}

async function usageOfStore({ pid, status }: ReadyStore): Promise<ClusterUsage> {
  const text = await (await fetch(`http://${status}/metrics`)).text();
  return {
    ...usageOf(pid),
    syncs: counter(text, "tikv_engine_wal_file_synced"),
    messages: counter(text, "tikv_server_raft_message_batch_size_sum"),
    frames: counter(text, "tikv_server_raft_message_batch_size_count"),
    bytes: counter(text, "tikv_engine_flow_bytes"),
  };
}

async function locate(pd: PdClient): Promise<StoreAddress | undefined> {
  const region = await pd.getRegion(new Uint8Array(0));
  if (!region.ok || region.value?.leader === undefined) return undefined;
  const { leader, peers, pendingPeerIds } = region.value;
  if (peers.length < STORES || peers.some(({ role }) => role !== 0)) return undefined;
  if (pendingPeerIds.length > 0) return undefined;
  const store = await pd.getStore(leader.storeId);
  const clusterId = await pd.clusterId();
  if (!store.ok || store.value === undefined || !clusterId.ok) return undefined;
  return {
    port: Number(store.value.address.split(":")[1]),
    clusterId: String(clusterId.value),
    regionId: String(region.value.id),
    confVer: String(region.value.confVer),
    version: String(region.value.version),
    peerId: String(leader.id),
    storeId: String(leader.storeId),
  };
}

function childrenOf({ pid }: ChildProcess): number[] {
  if (process.platform !== "linux") return [];
  return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").map(Number);
}

/** Starts PD and three stores and waits until the first region has a replica on each. */
export async function startCluster(main = MAIN, env = {}): Promise<BenchCluster> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-bench-cluster-"));
  const flags = ["--stores", String(STORES), "--base-port", "0", "--data-dir", join(directory, "data")];
  const up = new Rutile(["up", ...flags], { main, env });
  let pd: PdClient | undefined;
  const stop = async (): Promise<void> => {
    pd?.close();
    await up.stop();
    process.stderr.write(up.stderr);
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    const info = (await up.ready()) as Ready & { pd: string; stores: ReadyStore[] };
    const client = new PdClient({ endpoints: [info.pd] });
    pd = client;
    await eventually("three replicas", async () => (await locate(client)) !== undefined);
    return {
      pdAddress: info.pd,
      pids: childrenOf(up.child),
      leader: async () => (await locate(client)) as StoreAddress,
      stats: async () => clusterSum(await Promise.all(info.stores.map(usageOfStore))),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

function clusterSum(usages: readonly ClusterUsage[]): ClusterUsage {
  const sum = (field: "messages" | "frames" | "bytes"): number =>
    usages.reduce((total, usage) => total + usage[field], 0);
  return {
    ...sumOf(usages),
    messages: sum("messages"),
    frames: sum("frames"),
    bytes: sum("bytes"),
  };
}
