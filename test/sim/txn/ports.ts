/**
 * The ports of production's clients on a simulated machine: the machine's clock, and PD and
 * stores over the simulated network. Requests and answers are sent as bytes, as over gRPC.
 */
import { BUILD_ID, err, ok, type Prng, toHex } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { type KeyMode, keyModeOf } from "../../../src/client/key_mode.js";
import type { ClientTime, PdPort, StoreRpc } from "../../../src/client/ports.js";
import type { SendReply } from "../../../src/client/rpc/batch_conn.js";
import { type CommandName, unaryMethod } from "../../../src/client/rpc/commands.js";
import type { kvrpcpb } from "../../../src/format/pb/index.js";
import type { RegionInfo as PdRegion } from "../../../src/pd/core/index.js";
import type { LocatedRegion, StoreRecord } from "../../../src/pd_client/index.js";
import { latePort, lateRpc } from "../calls/late_rpc.js";
import { batchRpc, linkPort } from "../calls/streams.js";
import type { Timestamps } from "../checkers/timestamps.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimPd } from "../cluster/pd.js";
import { agreeOver } from "../cluster/pd_port.js";
import type { FrameSink } from "../cluster/stream_port.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";
import { callOver } from "../machine/rpc.js";
import type { SimOptions } from "../options.js";
import { PdLine } from "../pd/line.js";
import { CLUSTER_ID } from "../pd/process.js";
import { withPrewritePort } from "./prewrite_port.js";

/** A store process that answers RPCs. */
export interface RpcTarget {
  readonly host: SimHost;
  /** Calls `answer` at most once; never while the store starts. */
  serveRpc(method: string, request: Uint8Array, answer: (response: Uint8Array) => void): void;
  serveFrame(path: string, frame: Uint8Array, sink: FrameSink): void;
}

export interface PortsDeps {
  readonly host: SimHost;
  readonly network: SimNetwork;
  readonly pds: readonly SimPd[];
  readonly timestamps: Timestamps;
  readonly prng: Prng;
  /** Returns the store with an id, if its machine is known. */
  storeById(id: number): RpcTarget | undefined;
}

/** Returns the time of a machine. */
function simTime({ host, prng }: PortsDeps): ClientTime {
  return {
    nowMs: () => host.monotonicMs(),
    random: () => prng.below(1 << 20) / (1 << 20),
    randomBytes: (count) => Uint8Array.from({ length: count }, () => prng.below(256)),
    after: (delayMs, callback) => host.after(delayMs, callback),
    sleep: (ms, signals) =>
      new Promise((resolve) => {
        let cancel = (): void => undefined;
        const done = (): void => {
          cancel();
          for (const signal of signals) signal.removeEventListener("abort", done);
          resolve();
        };
        for (const signal of signals) signal.addEventListener("abort", done, { once: true });
        cancel = host.after(ms, done);
        if (signals.some((signal) => signal.aborted)) done();
      }),
  };
}

function located(found: PdRegion | undefined): LocatedRegion | undefined {
  if (found === undefined) return undefined;
  const region = found.meta;
  const leader = region.peers.find(({ id }) => id === found.leader?.id);
  return { ...region, leader, downPeerIds: [], pendingPeerIds: [] };
}

function storeRecord(id: number, gitHash: string): StoreRecord {
  return {
    id,
    address: `${id}`,
    statusAddress: "",
    version: "8.5.0",
    gitHash,
    startTimestamp: 0,
    deployPath: "",
    labels: [],
    state: "Up",
    removed: false,
    lastHeartbeat: 0n,
  };
}

/** Returns a client's port to PD. */
function simClientPd({ host, network, pds, timestamps }: PortsDeps, buildId: string): PdPort {
  const line = new PdLine(network, pds, host);
  return {
    getRegion: (key) => line.call("getRegion", toHex(key), async (pd) => ok(located(pd.find(key)))),
    getPrevRegion: (key) =>
      line.call("getPrevRegion", toHex(key), async (pd) => ok(located(pd.running?.basic.tree.searchPrev(key)))),
    getStore: (id) => line.call("getStore", `${id}`, async () => ok(storeRecord(Number(id), buildId))),
    getTimestamps: (count) => timestamps.watch(() => line.call("tso", `${count}`, (pd) => pd.timestamps(count))),
    agreeOnFeeds: (question) => agreeOver(line, question),
    close: () => undefined,
  };
}

/** Returns the name of a method without its service. */
function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Returns a client's port to stores, whose addresses are their ids. */
function simStoreRpc({ host, network, storeById }: PortsDeps): StoreRpc {
  const send = (
    address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<SendReply> => {
    const target = storeById(Number(address));
    if (target === undefined) {
      return Promise.resolve(err({ kind: "unreachable", message: "no store", sent: false }));
    }
    const method = unaryMethod(command);
    const bytes = method.request.encode(request).finish();
    return new Promise((resolve) => {
      const abort = (): void => resolve(err({ kind: "aborted", message: "aborted", sent: true }));
      signal?.addEventListener("abort", abort, { once: true });
      callOver<Uint8Array>(network, {
        ...{ from: host, to: target.host, kind: command, text: toHex(bytes) },
        timeoutUs: Math.max(1, Math.ceil(timeoutMs * 1000)),
        work: (answer) => target.serveRpc(nameOf(method.path), bytes, answer),
        done: (response) => {
          signal?.removeEventListener("abort", abort);
          if (response === undefined) {
            resolve(err({ kind: "timeout", message: "no answer", sent: true }));
          } else resolve(ok(method.response.decode(response)));
        },
      });
    });
  };
  return { send, close: () => undefined };
}

export function keyModeFor({ drawn }: SimOptions, kind: "raw" | "txn"): KeyMode {
  return keyModeOf(drawn?.mode ?? "V1", kind, 0);
}

/** Returns the ports of a client that runs on a machine of the cluster. */
export function clientPorts(cluster: SimCluster, host: SimHost, prng: Prng, kind: "raw" | "txn"): ClientPorts {
  const { network, pds, timestamps } = cluster;
  const { options } = cluster.deps;
  const deps = {
    host,
    network,
    pds,
    timestamps,
    prng,
    options,
    storeById: (id: number) => cluster.rpcTarget(id),
  };
  const unary = simStoreRpc(deps);
  const rpc = options.drawn?.batchCommands === true ? batchRpc(deps, unary) : unary;
  const onLate = (): void => void cluster.lateRequests++;
  const count = (path: string): void => {
    cluster.directCalls[path] = (cluster.directCalls[path] ?? 0) + 1;
  };
  const link = linkPort(deps, count);
  const ports: ClientPorts = {
    pd: simClientPd(deps, kind === "txn" || options.namesWrites || options.usesLink ? BUILD_ID : ""),
    rpc: {
      ...(options.deliversLate ? lateRpc(rpc, deps, onLate) : rpc),
      ...(options.usesLink && { direct: options.waits ? link : latePort(link, deps, onLate) }),
    },
    time: simTime(deps),
    mode: keyModeFor(options, kind),
    clusterId: CLUSTER_ID,
  };
  return kind === "txn" && !options.usesLink ? withPrewritePort(cluster, ports, ports.rpc) : ports;
}

/** A read of one key that any replica may answer. */
export interface ReplicaRead {
  readonly command: "Get" | "RawGet";
  readonly key: Uint8Array;
  readonly context: kvrpcpb.IContext;
  /** The other fields of the request. */
  readonly fields?: object;
}

/** Sends a read to a random replica, once; undefined: that has not answered it. */
export async function askReplica<Response>(
  { mode, pd, rpc }: ClientPorts,
  prng: Prng,
  { requestTimeoutUs }: SimOptions,
  read: ReplicaRead,
): Promise<Response | undefined> {
  const key = mode.toWire(read.key);
  const region = await pd.getRegion(mode.toPd(key));
  if (!region.ok || region.value === undefined) return undefined;
  const { id, confVer, version, peers } = region.value;
  const { id: peerId, storeId } = prng.pick(peers);
  const context = {
    regionId: id,
    regionEpoch: { confVer, version },
    peer: { id: peerId, storeId },
    apiVersion: mode.apiVersion,
    ...read.context,
  };
  const request = { context, key, ...read.fields };
  const reply = await rpc.send(`${storeId}`, read.command, request, requestTimeoutUs / 1000);
  const isAnswered = reply.ok && reply.value.regionError === null && !reply.value.error;
  return isAnswered ? (reply.value as Response) : undefined;
}
