/**
 * Random commands go through BatchCommands to two stores, one with `server.enable-request-batch`, one
 * without: they answer alike and hold the same data. A failure names its seed, which SEED runs alone.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, utf8 } from "../../../../src/base/index.js";
import { API_VERSION } from "../../../../src/codec/index.js";
import { type KernelName, type Kernels, loadKernels } from "../../../../src/kernel/index.js";
import { kvrpcpb, type tikvpb } from "../../../../src/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { seedsFrom } from "../../../support/seeds.js";
import { RandomRequests, type Regions } from "../../../support/server/random_requests.js";
import { dumpEngine } from "../../../support/store/fixture.js";
import {
  BatchClient,
  type Served,
  startServed,
  unary,
} from "../../../support/store/tikv_server.js";

const SEEDS = [...seedsFrom(1, 2)].map(BigInt);
const MESSAGES_PER_SEED = 60;
const KEY_MAX_BYTES = 32;
const ENTRY_MAX_BYTES = 20_000;
const BORDER = "m";
/** Above PD's timestamps, below those of random requests. */
const READY_TS = 500_000;
/** Of data; the rest of an engine is raftstore's. */
const DATA_KEY = /^\w+ 7a/;

/** Small, because it is written over after each turn. */
const ARENA = { memoryBytes: 2 << 20, poison: true };
/** What serves requests together. */
const FAST: readonly KernelName[] = [
  "batchCommandsDecode",
  "batchCommandsPlan",
  "batchCommandsCollect",
  "mvccPoint",
  "mvccScan",
];

type Response = tikvpb.BatchCommandsResponse.Response;

interface Side {
  readonly served: Served;
  readonly kernels: Kernels;
  readonly batch: BatchClient;
  readonly regions: Regions;
}

/** Starts a store with two regions. */
async function start(enableRequestBatch: boolean, apiVersion: 0 | 1): Promise<Side> {
  const storage = {
    apiVersion,
    maxKeySizeBytes: KEY_MAX_BYTES,
    raftEntryMaxSizeBytes: ENTRY_MAX_BYTES,
  };
  const kernels = loadKernels(ARENA);
  const deps = { kernels };
  const served = await startServed({ enableRequestBatch, storage, deps, serverDeps: deps });
  const client = served.connect();
  const splitKeys = [utf8(BORDER)];
  const { context } = served;
  const { regions } = await unary(client, "SplitRegion", { context, splitKeys, isRawKv: true });
  const [left, right] = regions.map(({ id, regionEpoch, peers }) => {
    return { regionId: id, regionEpoch, peer: peers[0] } as kvrpcpb.IContext;
  }) as [kvrpcpb.IContext, kvrpcpb.IContext];
  const batch = new BatchClient(client);
  for (const [context, key] of [
    [left, "b"],
    [right, "y"],
  ] as const) {
    await eventually(`region of ${key}`, () => isReady(batch, context, utf8(key)));
  }
  return { served, kernels, batch, regions: { border: BORDER, contexts: [left, right] } };
}

/** A part of a split leads a moment later, and needs a timestamp of PD for 1PC. */
async function isReady(batch: BatchClient, context: kvrpcpb.IContext, key: Uint8Array) {
  // What is committed here must not depend on PD's timestamps.
  await batch.call({ Get: { context, key, version: READY_TS } });
  const Prewrite = {
    context,
    mutations: [{ op: kvrpcpb.Op.Put, key }],
    primaryLock: key,
    startVersion: READY_TS,
    tryOnePc: true,
  };
  const [answer] = await batch.call({ Prewrite });
  return answer?.Prewrite?.regionError == null;
}

/** What an answer says but for what it has cost, of which only read versions are the same. */
function comparable(response: Response | undefined): object {
  const [[name, answer] = ["", {}]] = Object.entries(response ?? {});
  const { execDetailsV2, ...fields } = answer as kvrpcpb.IGetResponse;
  const { processedVersions, processedVersionsSize } = execDetailsV2?.scanDetailV2 ?? {};
  const scan = [processedVersions, processedVersionsSize].map(String);
  return { name, ...fields, scan };
}

function shown(message: object): string {
  return inspect(message, { depth: 20, breakLength: 120 });
}

async function compare(seed: bigint, apiVersion: 0 | 1): Promise<void> {
  const sides = [await start(true, apiVersion), await start(false, apiVersion)] as const;
  try {
    const [{ regions }] = sides;
    const prng = new Prng(seed);
    const requests = new RandomRequests(prng, regions, KEY_MAX_BYTES, ENTRY_MAX_BYTES);
    for (let i = 0; i < MESSAGES_PER_SEED; i++) {
      await compareAnswers(sides, [requests.raise()], `message ${i}, before`);
      await compareAnswers(sides, requests.message(), `message ${i}`);
    }
    const [together, alone] = sides.map(({ served }) =>
      dumpEngine(served.fixture.engine).filter((line) => DATA_KEY.test(line)),
    ) as [string[], string[]];
    assert.ok(together.length > 0);
    assert.equal(together, alone);
    const [usedTogether, usedAlone] = sides.map(({ kernels: { calls } }) =>
      FAST.filter((name) => calls[name] > 0),
    );
    const isTxn = apiVersion === API_VERSION.V1;
    assert.equal(usedTogether, isTxn ? FAST : FAST.slice(0, 3));
    assert.equal(usedAlone, []);
  } finally {
    for (const { served } of sides) await served.stop();
  }
}

async function compareAnswers(
  sides: readonly Side[],
  message: tikvpb.BatchCommandsRequest.IRequest[],
  what: string,
): Promise<void> {
  const [together, alone] = await Promise.all(sides.map(({ batch }) => batch.call(...message)));
  for (const [i, request] of message.entries()) {
    const [batched, single] = [comparable(together?.[i]), comparable(alone?.[i])];
    if (isDeepStrictEqual(batched, single)) continue;
    assert.is(shown(batched), shown(single), `${what}, request ${i}: ${shown(request)}`);
    assert.unreachable(`${what}, request ${i}: long values differ: ${shown(request)}`);
  }
}

for (const seed of SEEDS) {
  for (const [name, apiVersion] of [
    ["V1", API_VERSION.V1],
    ["V1TTL", API_VERSION.V1TTL],
  ] as const) {
    test(`stores that serve together and alone answer alike: ${name}, seed ${seed}`, () =>
      compare(seed, apiVersion));
  }
}

test.run();
