/** Locates the etcd binary, and builds its flags. */
import { execFile } from "node:child_process";
import { GIB, TikvError } from "../../../base/index.js";
import type { TlsFiles } from "../../../rpc/tls/index.js";

export interface EtcdProgram {
  readonly path: string;
  /** The 6 of 3.6.1. */
  readonly minor: number;
}

const MINOR_MIN = 4;
const VERSION_TIMEOUT_MS = 30_000;
const INSTALL =
  "install etcd 3.4 or newer (from Debian 12 and Ubuntu 24.04 on: `systemctl mask etcd " +
  "&& apt-get install etcd-server`; macOS: `brew install etcd`; others: " +
  "https://etcd.io/docs/latest/install), or set etcd.program to its path";

/**
 * etcd refuses to start if a variable sets what a flag sets, and other variables would change it unseen. It would
 * also send its members' traffic to a proxy, which hosts never use among themselves.
 */
export function etcdVariables(): NodeJS.ProcessEnv {
  const isKept = (name: string): boolean =>
    !/^(ETCD_|(https?|all|no)_proxy$)/i.test(name) || name === "ETCD_UNSUPPORTED_ARCH";
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isKept(name)));
}

/** Returns the 6 of a cluster's version 3.6.0. A new cluster says 3.0.0, or that it has not decided. */
export function minorOf(version: string): number | undefined {
  const minor = Number(/^3\.(\d+)/.exec(version)?.[1]);
  return minor >= MINOR_MIN ? minor : undefined;
}

/** Asks the program for its version. Rejects with RUTILE:Host:EtcdProgram. */
export async function findEtcd(path: string): Promise<EtcdProgram> {
  const unfit = (why: string): TikvError =>
    new TikvError("RUTILE:Host:EtcdProgram", `several hosts need etcd, but ${why}; ${INSTALL}`);
  const options = { env: etcdVariables(), timeout: VERSION_TIMEOUT_MS };
  const stdout = await new Promise<string>((resolve, reject) => {
    execFile(path, ["--version"], options, (error, printed) => {
      if (error === null) resolve(printed);
      else if (error.code === "ENOENT") reject(unfit(`the program ${path} is not found`));
      else reject(unfit(`${path} does not run: ${error.message.replaceAll("\n", " ").trim()}`));
    });
  });
  const [, version, major, minor] = /^etcd Version: ((\d+)\.(\d+)\S*)/m.exec(stdout) ?? [];
  if (version === undefined) throw unfit(`${path} is another program`);
  if (major !== "3" || Number(minor) < MINOR_MIN) throw unfit(`${path} has version ${version}`);
  return { path, minor: Number(minor) };
}

/** The certificates with which members talk to each other. */
export interface PeerTls {
  readonly files: TlsFiles;
  /** The common name of all members. A client's certificate has another. */
  readonly name: string;
}

export interface MemberPlan {
  readonly name: string;
  readonly dataDir: string;
  /** IP:port each: etcd listens on no names. */
  readonly clientAddress: string;
  readonly peerListenAddress: string;
  readonly peerUrl: string;
  readonly initialCluster: string;
  /** Undefined for a member that joins. */
  readonly token: string | undefined;
  readonly clientTls: TlsFiles;
  /** Without them, members encrypt but do not authenticate, as the other ports do. */
  readonly peerTls: PeerTls | undefined;
}

function tlsFlags(prefix: string, { ca, cert, key }: TlsFiles): string[] {
  return [
    `--${prefix}client-cert-auth`,
    `--${prefix}trusted-ca-file=${ca}`,
    `--${prefix}cert-file=${cert}`,
    `--${prefix}key-file=${key}`,
  ];
}

function peerFlags(tls: PeerTls | undefined, { minor }: EtcdProgram): string[] {
  if (tls === undefined) return ["--peer-auto-tls"];
  return [
    ...tlsFlags("peer-", tls.files),
    `--peer-cert-allowed-cn=${tls.name}`,
    // Peers are authenticated by common name. A host's connections may come from another address than the one that it
    // listens on.
    `--${minor < 6 ? "experimental-" : ""}peer-skip-client-san-verification`,
  ];
}

export function etcdFlags(plan: MemberPlan, program: EtcdProgram): string[] {
  const { clientAddress, token } = plan;
  return [
    `--name=${plan.name}`,
    `--data-dir=${plan.dataDir}`,
    `--listen-client-urls=https://${clientAddress}`,
    `--advertise-client-urls=https://${clientAddress}`,
    `--listen-peer-urls=https://${plan.peerListenAddress}`,
    `--initial-advertise-peer-urls=${plan.peerUrl}`,
    // etcd reads these three only while it has no data.
    `--initial-cluster=${plan.initialCluster}`,
    `--initial-cluster-state=${token === undefined ? "existing" : "new"}`,
    `--initial-cluster-token=${token ?? "joined"}`,
    ...tlsFlags("", plan.clientTls),
    ...peerFlags(plan.peerTls, program),
    // Without it, a member that comes back would depose the leader.
    "--pre-vote",
    // PD never reads history.
    "--auto-compaction-retention=10m",
    `--quota-backend-bytes=${8 * GIB}`,
    // Older releases keep ten times as many entries in memory.
    "--snapshot-count=10000",
    "--enable-grpc-gateway=false",
    "--logger=zap",
    "--log-outputs=stderr",
    "--log-level=warn",
  ];
}
