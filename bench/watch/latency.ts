/**
 * The time from the start of a put to its event, on one idle store and on etcd, in alternating rounds.
 * Both servers have their data on disk and the same core; both clients use grpc-js in this process.
 * The goal is a median of at most four times etcd's.
 */
import { Metadata } from "@grpc/grpc-js";
import { utf8 } from "../../src/base/index.js";
import { deserializer, methodInfo, serializer } from "../../src/format/pb/index.js";
import { open } from "../../src/open/index.js";
import { callUnary, openChannel } from "../../src/pd_client/index.js";
import { PATIENT } from "../../test/support/client/cluster.js";
import { hasProgram } from "../../test/support/requires.js";
import type { BenchContext, Report } from "../harness.js";
import { startEtcd } from "../server/support/etcd.js";
import { onLoaderCore, startNode } from "../server/support/processes.js";
import { delayReport } from "./delays.js";

const GOAL = 4;
const KEY = utf8("watched");
const VALUE = new Uint8Array(100);
const ETCD_TIMEOUT_MS = 60_000;

interface Side {
  readonly series: string;
  put(): Promise<unknown>;
  /** Resolves at the next event. */
  event(): Promise<unknown>;
  stop(): Promise<unknown>;
}

async function etcdSide(): Promise<Side> {
  const etcd = await startEtcd();
  const channel = openChannel(`127.0.0.1:${etcd.port}`);
  const { path, request, response } = methodInfo("etcdserverpb.Watch", "Watch");
  const codecs = [serializer(request), deserializer(response)] as const;
  const stream = channel.makeBidiStreamRequest(path, ...codecs, new Metadata());
  stream.on("error", () => {});
  const event = (): Promise<unknown> => new Promise((resolve) => stream.once("data", resolve));
  stream.write({ createRequest: { key: KEY } });
  await event();
  const put = methodInfo("etcdserverpb.KV", "Put");
  return {
    series: "etcd",
    put: () => callUnary(channel, put, { key: KEY, value: VALUE }, ETCD_TIMEOUT_MS),
    event,
    stop: () => {
      stream.cancel();
      channel.close();
      return etcd.stop();
    },
  };
}

async function rutileSide(): Promise<Side> {
  const node = startNode();
  const db = await open(`rutile://${(await node.ready()).pd}`, PATIENT);
  const watch = db.watch(KEY);
  await watch.ready;
  return {
    series: "rutile",
    put: () => db.put(KEY, VALUE),
    event: () => watch.next(),
    stop: () => db.close().then(() => node.stop()),
  };
}

async function measure(side: Side, count: number): Promise<number[]> {
  const delaysMs: number[] = [];
  for (let i = 0; i < count; i++) {
    const startMs = performance.now();
    const seen = side.event().then(() => delaysMs.push(performance.now() - startMs));
    await Promise.all([seen, side.put()]);
  }
  return delaysMs;
}

export async function run({ mode }: BenchContext): Promise<Report[]> {
  const [warmUp, rounds, puts] = mode === "smoke" ? [1, 1, 3] : [1000, 5, 200];
  const sides: Side[] = [];
  try {
    if (hasProgram("etcd")) sides.push(await etcdSide());
    else console.log("watch/latency: SKIP the peer, needs etcd");
    sides.push(await rutileSide());
    const delays = sides.map((): number[] => []);
    await onLoaderCore(async () => {
      for (const side of sides) await measure(side, warmUp);
      for (let round = 0; round < rounds; round++) {
        for (const [i, side] of sides.entries()) delays[i]?.push(...(await measure(side, puts)));
      }
    });
    const reports = sides.map(({ series }, i) => delayReport("put to event", series, delays[i] ?? []));
    const [peer, own] = reports;
    if (peer && own) {
      const ratio = (own.median / peer.median).toFixed(2);
      console.log(`watch/latency: ${ratio} times etcd's median; the goal is at most ${GOAL}`);
    }
    return reports;
  } finally {
    await Promise.all(sides.map((side) => side.stop()));
  }
}
