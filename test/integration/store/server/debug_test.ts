/** debugpb.Debug: what tikv-ctl reads of a store and its regions. */
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  fromBigInt,
  type MethodName,
  methodDefinition,
  methodInfo,
  toBigInt,
  toNumber,
} from "../../../../src/format/pb/index.js";
import { type Served, startServed, unary } from "../../../support/store/tikv_server.js";

type Method = MethodName<"debugpb.Debug">;
type Fields = Record<string, unknown>;

function ask(served: Served, method: Method, request: object): Promise<Fields> {
  const info = methodInfo("debugpb.Debug", method) as never;
  const { path, requestSerialize, responseDeserialize } = methodDefinition(info);
  return new Promise((resolve, reject) => {
    served
      .connect()
      .makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request as never,
        (error: Error | null, answer?: unknown) => (error === null ? resolve(answer as Fields) : reject(error)),
      );
  });
}

test("the store, its regions and their records", async () => {
  const served = await startServed({ storage: { apiVersion: 2 } });
  const { ctx, store } = served.fixture;
  const info = await ask(served, "GetStoreInfo", {});
  assert.is(toNumber(info.storeId as never), store.storeId);
  assert.is(info.apiVersion, 2);
  const cluster = await ask(served, "GetClusterInfo", {});
  assert.is(toBigInt(cluster.clusterId as never), store.clusterId);
  const { regions } = await ask(served, "GetAllRegionsInStore", {});
  assert.equal((regions as never[]).map(toNumber), [ctx.regionId]);
  const region = (await ask(served, "RegionInfo", {
    regionId: ctx.regionId,
  })) as never as {
    raftLocalState: { hardState: { term: never } };
    raftApplyState: { appliedIndex: never };
    regionLocalState: { region: { id: never } };
  };
  assert.ok(toBigInt(region.raftLocalState.hardState.term) >= 5n);
  assert.ok(toBigInt(region.raftApplyState.appliedIndex) >= 5n);
  assert.is(toNumber(region.regionLocalState.region.id), ctx.regionId);
  for (const id of [0n, 99n, (1n << 64n) - 1n]) {
    const error = await ask(served, "RegionInfo", { regionId: fromBigInt(id) }).then(
      () => undefined,
      (thrown: { code: number; details: string }) => thrown,
    );
    assert.is(error?.code, status.NOT_FOUND, String(id));
    assert.is(error?.details, `Not Found "info for region ${id}"`);
  }
  await served.stop();
});

test("the figures of a region's log fit together, also while it is written to", async () => {
  const served = await startServed();
  const { context, fixture } = served;
  const client = served.connect();
  const regionId = fixture.ctx.regionId;
  const ordered = (what: string, ...figures: readonly (bigint | number | undefined)[]): void => {
    const numbers = figures.map(Number);
    const sorted = [...numbers].sort((a, b) => a - b);
    assert.equal(numbers, sorted, `${what}: truncated, applied, commit, last: ${numbers}`);
  };
  const look = async (): Promise<bigint> => {
    const { raftApplyState: apply, raftLocalState: raft } = (await ask(served, "RegionInfo", {
      regionId,
    })) as never as {
      raftLocalState: { hardState: { commit: never }; lastIndex: never };
      raftApplyState: { appliedIndex: never; truncatedState: { index: never } };
    };
    const applied = toBigInt(apply.appliedIndex);
    const truncated = toBigInt(apply.truncatedState.index);
    const commit = toBigInt(raft.hardState.commit);
    ordered("RegionInfo", truncated, applied, commit, toBigInt(raft.lastIndex));
    const meta = fixture.store.regionMeta(regionId) as {
      raft_status: { applied: number; hard_state: { commit: number } };
      raft_apply: { applied_index: number; truncated_state: { index: number } };
    };
    const { raft_apply: status, raft_status: own } = meta;
    const { applied_index: index, truncated_state: cut } = status;
    assert.is(own.applied, index);
    ordered("GET /region", cut.index, index, own.hard_state.commit);
    return commit - applied;
  };
  const put = (i: number): Promise<unknown> =>
    unary(client, "RawPut", { context, key: Buffer.from(`k${i}`), value: Buffer.from("v") });
  const writes = Array.from({ length: 200 }, (_, i) => put(i));
  for (let i = 0; i < 20; i++) await look();
  await Promise.all(writes);
  assert.is(await look(), 0n, "at rest all that is committed is applied");
  await served.stop();
});

test("single values and sizes; what is absent or makes no sense is refused", async () => {
  const served = await startServed();
  const { context, fixture } = served;
  const { regionId } = fixture.ctx;
  const bytes = (text: string) => Buffer.from(text);
  await unary(served.connect(), "RawPut", { context, key: bytes("k"), value: bytes("four") });
  const { value } = await ask(served, "Get", { db: 1, cf: "default", key: bytes("zk") });
  assert.is(Buffer.from(value as Uint8Array).toString(), "four");
  const { entries } = await ask(served, "RegionSize", { regionId, cfs: ["default", "write"] });
  assert.equal(
    (entries as { size: never }[]).map(({ size }) => toNumber(size)),
    [6, 0],
  );
  const huge = fromBigInt((1n << 64n) - 1n);
  const wrong: [Method, object, status][] = [
    ["Get", { cf: "default", key: bytes("zl") }, status.NOT_FOUND],
    ["Get", { cf: "other" }, status.INVALID_ARGUMENT],
    ["RaftLog", { regionId: huge, logIndex: huge }, status.NOT_FOUND],
    ["RegionSize", { regionId, cfs: ["raft"] }, status.INVALID_ARGUMENT],
    ["GetRegionProperties", { regionId: huge }, status.NOT_FOUND],
    ["GetRangeProperties", { startKey: bytes("b"), endKey: bytes("a") }, status.INVALID_ARGUMENT],
    ["ScanMvcc", { fromKey: bytes("a") }, status.INVALID_ARGUMENT],
    ["ScanMvcc", { fromKey: bytes("zb"), toKey: bytes("za") }, status.INVALID_ARGUMENT],
  ];
  for (const [method, request, code] of wrong) {
    assert.is(await ask(served, method, request).catch((error) => error.code), code, method);
  }
  await served.stop();
});

test.run();
