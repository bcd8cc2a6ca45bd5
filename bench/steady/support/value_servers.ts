/** One member of Rutile or etcd, with a client that repeats nothing, so that each refusal shows. */
import { readFileSync } from "node:fs";
import type { Client } from "@grpc/grpc-js";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { methodDefinition, methodInfo, type tikvpb, toNumber } from "../../../src/format/pb/index.js";
import { callUnary, openChannel, PdClient } from "../../../src/pd_client/index.js";
import { eventually } from "../../../test/support/eventually.js";
import { ANY_PORTS } from "../../../test/support/process/rutile.js";
import type { Side } from "../../goals/rows.js";
import { startEtcd } from "../../server/support/etcd.js";
import { MemberProcesses, type OwnSide } from "./members.js";

const TIMEOUT_MS = 60_000;
const BATCH = methodDefinition(methodInfo("tikvpb.Tikv", "BatchCommands"));
const ETCD_PUT = methodInfo("etcdserverpb.KV", "Put");
const ETCD_RANGE = methodInfo("etcdserverpb.KV", "Range");

type Request = tikvpb.BatchCommandsRequest.IRequest;
type Response = tikvpb.BatchCommandsResponse.Response;

export interface ValueServer {
  readonly pid: number | undefined;
  put(key: Uint8Array, value: Uint8Array): Promise<void>;
  /** Returns false for ServerIsBusy. Rejects for any other answer without a value. */
  get(key: Uint8Array): Promise<boolean>;
  /** Of V8, in all threads so far. */
  fullCollections(): number;
  stop(): Promise<void>;
}

export function startValueServer(side: Side): Promise<ValueServer> {
  return side.build === undefined ? etcdServer() : ownServer(side);
}

/** Returns the most memory that a server has had; 0 on other systems than Linux. */
export function peakMib({ pid }: Pick<ValueServer, "pid">): number {
  if (process.platform !== "linux") return 0;
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

async function etcdServer(): Promise<ValueServer> {
  const etcd = await startEtcd();
  const channel = openChannel(`127.0.0.1:${etcd.port}`);
  return {
    pid: etcd.pid,
    async put(key, value) {
      const answer = await callUnary(channel, ETCD_PUT, { key, value }, TIMEOUT_MS);
      if (!answer.ok) throw new Error(answer.error.message);
    },
    async get(key) {
      const answer = await callUnary(channel, ETCD_RANGE, { key }, TIMEOUT_MS);
      if (answer.ok && answer.value.kvs.length === 1) return true;
      throw new Error(JSON.stringify(answer));
    },
    fullCollections: () => Number.NaN,
    stop() {
      channel.close();
      return etcd.stop();
    },
  };
}

async function ownServer(side: OwnSide): Promise<ValueServer> {
  const members = new MemberProcesses(side);
  const member = members.spawn("node", ["start", ...ANY_PORTS], { nodeFlags: ["--trace-gc"] });
  const ready = await member.ready();
  const pd = new PdClient({ endpoints: [ready.pd as string] });
  const context = await eventually("a leader", async () => {
    const found = await pd.getRegion(EMPTY_BYTES);
    if (!found.ok || found.value?.leader === undefined) return undefined;
    const { confVer, id, leader, version } = found.value;
    return { regionId: id, regionEpoch: { confVer, version }, peer: leader };
  });
  pd.close();
  const channel = openChannel(ready.store as string);
  const send = batchStream(channel);
  return {
    pid: member.child.pid,
    async put(key, value) {
      const { RawPut: answer } = await send({ RawPut: { context, key, value } });
      if (!answer || answer.error || answer.regionError) throw new Error(JSON.stringify(answer));
    },
    async get(key) {
      const { RawGet: answer } = await send({ RawGet: { context, key } });
      if (answer?.regionError?.serverIsBusy) return false;
      if (answer?.value.length) return true;
      throw new Error(JSON.stringify(answer));
    },
    fullCollections: () => member.stdout.split("Mark-Compact").length - 1,
    stop() {
      channel.close();
      return members.stop();
    },
  };
}

/** Returns a function that sends a request. Those of one turn share a message. */
function batchStream(channel: Client): (request: Request) => Promise<Response> {
  const stream = channel.makeBidiStreamRequest(BATCH.path, BATCH.requestSerialize, BATCH.responseDeserialize);
  const waiting = new Map<number, { resolve(response: Response): void; reject(error: Error): void }>();
  let next = { requests: [] as Request[], requestIds: [] as number[] };
  let lastId = 0;
  stream.on("data", ({ requestIds, responses }: tikvpb.BatchCommandsResponse) => {
    for (const [i, id] of requestIds.entries()) {
      waiting.get(toNumber(id))?.resolve(responses[i] as Response);
      waiting.delete(toNumber(id));
    }
  });
  stream.on("error", (error) => {
    for (const { reject } of waiting.values()) reject(error);
  });
  const flush = (): void => {
    stream.write(next);
    next = { requests: [], requestIds: [] };
  };
  return (request) =>
    new Promise((resolve, reject) => {
      if (next.requests.push(request) === 1) setImmediate(flush);
      next.requestIds.push(++lastId);
      waiting.set(lastId, { resolve, reject });
    });
}
