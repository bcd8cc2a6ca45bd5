/** A real etcd on a free port of loopback, in a temporary directory, to compare answers with. */
import type { ChildProcess } from "node:child_process";
import { dirname } from "node:path";
import { freePorts } from "../free_ports.js";
import { Subprocess } from "../process/subprocess.js";
import { tmpDirInMemory } from "../tmp.js";
import { PdTestClient } from "./embedded.js";

export interface EtcdProcess {
  readonly address: string;
  readonly child: ChildProcess;
  readonly client: PdTestClient;
  stop(): Promise<void>;
}

const ANY_PORT = "http://127.0.0.1:0";
const SERVES = /serving client traffic.*"address":"([^"]+)"/;

/** Starts an etcd, on a new directory or a given one, and waits until it serves. */
export async function spawnEtcd(
  dataDir = `${tmpDirInMemory("etcd")}/data`,
  peers: readonly string[] = ["--listen-peer-urls", ANY_PORT],
): Promise<EtcdProcess> {
  const args = [
    ...["--data-dir", dataDir, "--enable-grpc-gateway=false"],
    ...["--listen-client-urls", ANY_PORT, "--advertise-client-urls", ANY_PORT],
    ...[...peers, "--logger", "zap", "--log-outputs", "stderr"],
  ];
  const etcd = new Subprocess(["etcd", ...args], { cwd: dirname(dataDir), stdio: ["ignore", "ignore", "pipe"] });
  const address = await etcd.until("etcd serves", () => SERVES.exec(etcd.stderr)?.[1]);
  const client = new PdTestClient(address, 0n);
  const stop = async (): Promise<void> => {
    client.close();
    await etcd.kill();
  };
  return { address, child: etcd.child, client, stop };
}

/** Starts the members of one etcd. They reach each other by socket files, which need no free ports. */
export function spawnEtcdCluster(count: number): Promise<EtcdProcess[]> {
  return spawnMembers(
    Array.from({ length: count }, () => "127.0.0.1"),
    [],
  );
}

/** As spawnEtcdCluster, with a member on each host of loopback that advertises where it listens. */
export async function spawnEtcdOnHosts(hosts: readonly string[]): Promise<EtcdProcess[]> {
  const ports = await freePorts(hosts.length);
  const urls = hosts.map((host, i) => `http://${host}:${ports[i]}`);
  return spawnMembers(
    hosts,
    urls.map((url) => ["--listen-client-urls", url, "--advertise-client-urls", url]),
  );
}

function spawnMembers(hosts: readonly string[], flags: readonly string[][]): Promise<EtcdProcess[]> {
  const folder = tmpDirInMemory("etcd");
  const urls = hosts.map((host, i) => `unix://${host}:${i + 1}`);
  const cluster = ["--initial-cluster", urls.map((url, i) => `m${i}=${url}`).join()];
  return Promise.all(
    urls.map((url, i) => {
      const own = ["--name", `m${i}`, "--listen-peer-urls", url, "--initial-advertise-peer-urls", url];
      return spawnEtcd(`${folder}/m${i}`, [...own, ...cluster, ...(flags[i] ?? [])]);
    }),
  );
}
