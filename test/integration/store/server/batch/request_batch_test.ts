/**
 * Random commands go through BatchCommands to two stores, one with `server.enable-request-batch`, one
 * without, in every key mode and in frames of random shapes: they answer alike and hold the same data.
 * A failure names its seed, which SEED runs alone.
 * @quick DISK=warm
 * @variants DISK=warm,cold
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, utf8 } from "../../../../../src/base/index.js";
import { type KernelName, type Kernels, loadKernels } from "../../../../../src/base/kernel/index.js";
import { API_VERSION, type ApiVersion } from "../../../../../src/format/codec/index.js";
import { kvrpcpb, type tikvpb } from "../../../../../src/format/pb/index.js";
import { eventually } from "../../../../support/eventually.js";
import { seedsFrom } from "../../../../support/seeds.js";
import { frameShaper } from "../../../../support/server/frame_shapes.js";
import { RandomRequests, type Regions } from "../../../../support/server/random_requests.js";
import { dumpEngine } from "../../../../support/store/fixture.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";

const SEEDS = [...seedsFrom(1, 2)].map(BigInt);
const MESSAGES_PER_SEED = 60;
const KEY_MAX_BYTES = 32;
const ENTRY_MAX_BYTES = 20_000;
const NO_PREFIXES = { raw: "", txn: "" };
const KEYSPACE = { raw: "r\0\0\0", txn: "x\0\0\0" };

type Mode = Pick<Regions, "border" | "prefixes"> & { readonly apiVersion: ApiVersion };

const MODES: Readonly<Record<string, Mode>> = {
  V1: { apiVersion: API_VERSION.V1, prefixes: NO_PREFIXES, border: "m" },
  V1TTL: { apiVersion: API_VERSION.V1TTL, prefixes: NO_PREFIXES, border: "m" },
  "V2, split among raw keys": {
    apiVersion: API_VERSION.V2,
    prefixes: KEYSPACE,
    border: `${KEYSPACE.raw}m`,
  },
  "V2, split among transactional keys": {
    apiVersion: API_VERSION.V2,
    prefixes: KEYSPACE,
    border: `${KEYSPACE.txn}m`,
  },
};
/** Raw keys of API V2 end with a timestamp of PD, which differs from store to store. */
const RAW_VERSION = /^(default 7a72\w+)\w{16} /;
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
  "keyAppendTs",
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
async function start(enableRequestBatch: boolean, mode: Mode, seed: bigint): Promise<Side> {
  const { apiVersion, border, prefixes } = mode;
  const sentVersion = apiVersion === API_VERSION.V2 ? API_VERSION.V2 : API_VERSION.V1;
  const storage = {
    apiVersion,
    maxKeySizeBytes: KEY_MAX_BYTES,
    raftEntryMaxSizeBytes: ENTRY_MAX_BYTES,
  };
  const kernels = loadKernels(ARENA);
  const deps = { kernels };
  const served = await startServed({ enableRequestBatch, storage, deps, serverDeps: deps });
  const client = served.connect();
  const splitKeys = [utf8(border)];
  const { context } = served;
  const { regions } = await unary(client, "SplitRegion", { context, splitKeys, isRawKv: true });
  const [left, right] = regions.map(({ id, regionEpoch, peers }) => {
    return {
      regionId: id,
      regionEpoch,
      peer: peers[0],
      apiVersion: sentVersion,
    } as kvrpcpb.IContext;
  }) as [kvrpcpb.IContext, kvrpcpb.IContext];
  const batch = new BatchClient(client);
  for (const key of ["b", "y"].map((name) => prefixes.txn + name)) {
    const context = key < border ? left : right;
    await eventually(`region of ${key}`, () => isReady(batch, context, utf8(key)));
  }
  await eventually("a leader of the first region", async () => {
    const [answer] = await batch.call({ RawGet: { context: left, key: utf8(`${prefixes.raw}a`) } });
    return answer?.RawGet?.regionError == null;
  });
  // Both stores get the same shapes: ids are packed into one field, however many there were before.
  const shape = frameShaper(new Prng(seed));
  batch.sendBytes = (bytes) => void batch.stream.write(shape(bytes));
  return { served, kernels, batch, regions: { border, prefixes, contexts: [left, right] } };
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

async function compare(seed: bigint, mode: Mode): Promise<void> {
  const sides = [await start(true, mode, seed), await start(false, mode, seed)] as const;
  try {
    const [{ regions }] = sides;
    const prng = new Prng(seed);
    const requests = new RandomRequests(prng, regions, KEY_MAX_BYTES, ENTRY_MAX_BYTES);
    for (let i = 0; i < MESSAGES_PER_SEED; i++) {
      await compareAnswers(sides, [requests.raise()], `message ${i}, before`);
      await compareAnswers(sides, requests.message(), `message ${i}`);
    }
    const [together, alone] = sides.map(({ served }) =>
      dumpEngine(served.fixture.engine)
        .filter((line) => DATA_KEY.test(line))
        .map((line) => line.replace(RAW_VERSION, "$1 ")),
    ) as [string[], string[]];
    assert.ok(together.length > 0);
    assert.equal(together, alone);
    const [usedTogether, usedAlone] = sides.map(({ kernels: { calls } }) => FAST.filter((name) => calls[name] > 0));
    // V1TTL refuses transactions, after their keys are encoded.
    const expected = mode.apiVersion === API_VERSION.V1TTL ? FAST.slice(0, 4) : FAST;
    // A turn whose raw gets miss answers them without that kernel, and on a cold disk every turn may.
    const isCertain = (name: KernelName) => process.env.DISK !== "cold" || name !== "batchCommandsCollect";
    assert.equal(usedTogether?.filter(isCertain), expected.filter(isCertain));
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
  for (const [name, mode] of Object.entries(MODES)) {
    test(`stores that serve together and alone answer alike: ${name}, seed ${seed}`, () => compare(seed, mode));
  }
}

test.run();
