/**
 * What clients with the rights for one prefix can do to transactions and to GC, in a running node.
 * @full
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, utf8, utf8Decode } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { composeTs, keyFromRaw, TS_MAX } from "../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, type MethodInfo, methodInfo } from "../../../src/format/pb/index.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { askHttp } from "../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../support/certificates.js";
import { startRutile } from "../../support/process/rutile_process.js";

const LIMIT_MS = 60_000;
const [PD, TIKV] = ["pdpb.PD", "tikvpb.Tikv"] as const;
const authority = new TestAuthority();
const files = {
  server: authority.issue("server"),
  reader: authority.issue("reader"),
  writer: authority.issue("writer"),
};
type Name = keyof typeof files;

for (const isV2 of [false, true]) {
  const space = isV2 ? Uint8Array.of(0x78, 0, 0, 0) : EMPTY_BYTES;
  const keyOf = (text: string) => concatBytes(space, utf8(text));
  const prefix = `0x${Buffer.from(keyOf("app/")).toString("hex")}`;
  const rule = (name: Name, allow: string) => `{ name = "${name}", prefix = "${prefix}", allow = "${allow}" }`;
  const config = `${isV2 ? "storage.api-version = 2\nstorage.enable-ttl = true" : ""}
[security]
ca-path = "${files.server.ca}"
cert-path = "${files.server.cert}"
key-path = "${files.server.key}"
access-rules = [${rule("reader", "read")}, ${rule("writer", "write")}]`;

  test(`limited clients end only what is theirs to end, API V${isV2 ? 2 : 1}`, async () => {
    const node = await startRutile({ config });
    const { pd, store } = node.ready;
    async function call<Q, R>(name: Name, method: MethodInfo<Q, unknown, never, R>, request: Q) {
      const channel = openChannel(method.path.includes(TIKV) ? store : pd, clientTls(files[name]));
      const reply = await callUnary(channel, method, request, LIMIT_MS);
      channel.close();
      if (!reply.ok) throw new Error(reply.error.message);
      return reply.value;
    }
    const denied = async (work: Promise<unknown>) =>
      assert.match(await work.then(() => "allowed", String), "permission denied");
    const header = {
      clusterId: (await call("reader", methodInfo(PD, "GetMembers"), {})).header?.clusterId ?? 0,
    };
    const connectAs = (name: Name) =>
      connect({
        pdEndpoints: [pd],
        tls: files[name],
        timeoutMs: LIMIT_MS,
        apiVersion: "auto",
      });
    const [admin, reader, writer] = [await connectAs("server"), await connectAs("reader"), await connectAs("writer")];
    const contextOf = async () => {
      const regionKey = keyFromRaw(keyOf("app/"));
      const { leader, region } = await call("server", methodInfo(PD, "GetRegion"), {
        header,
        regionKey,
      });
      const apiVersion = isV2 ? kvrpcpb.APIVersion.V2 : kvrpcpb.APIVersion.V1;
      return {
        regionId: region?.id ?? 0,
        regionEpoch: region?.regionEpoch ?? null,
        peer: leader,
        apiVersion,
      };
    };
    try {
      await writer.transaction(async (txn) => txn.put("app/old", "1"));
      // A region that does not begin with the first key.
      const split = { context: await contextOf(), splitKeys: [keyOf("a")] };
      assert.is((await call("server", methodInfo(TIKV, "SplitRegion"), split)).regionError, null);
      await writer.transaction(async (txn) => txn.put("app/old", "2"));
      const context = await contextOf();
      const prewrite = async (name: Name, texts: string[], lockTtl: number, more = {}) => {
        const startVersion = fromBigInt(await admin.timestamp());
        const mutations = texts.map((text) => ({ key: keyOf(text), value: utf8("new") }));
        const primaryLock = keyOf(texts[0] as string);
        const request = {
          context,
          mutations,
          primaryLock,
          startVersion,
          lockTtl,
          txnSize: texts.length,
        };
        const answer = await call(name, methodInfo(TIKV, "KvPrewrite"), { ...request, ...more });
        assert.equal([answer.regionError, answer.errors], [null, []]);
        return startVersion;
      };
      const locked = async () => {
        const maxVersion = fromBigInt(await admin.timestamp());
        const range = { context, maxVersion, startKey: keyOf("a"), endKey: keyOf("z") };
        const { locks } = await call("server", methodInfo(TIKV, "KvScanLock"), range);
        return locks.map(({ key }) => utf8Decode(key.subarray(space.length)));
      };

      await denied(prewrite("writer", ["app/a"], 1, { primaryLock: keyOf("other") }));
      await denied(prewrite("writer", ["app/a"], 1, { secondaries: [keyOf("other")] }));

      // A reader can neither bring the end of a transaction forward, nor take a secondary for the primary.
      const ask = (text: string, lockTs: kvrpcpb.CheckTxnStatusRequest["lockTs"]) => {
        const request = { context, primaryKey: keyOf(text), lockTs, currentTs: fromBigInt(TS_MAX) };
        return call("reader", methodInfo(TIKV, "KvCheckTxnStatus"), request);
      };
      const living = await prewrite("writer", ["app/living"], 3_600_000);
      await ask("app/living", living);
      const half = await prewrite("writer", ["app/p", "app/s"], 0);
      const commitVersion = fromBigInt(await admin.timestamp());
      await call("writer", methodInfo(TIKV, "KvCommit"), {
        context,
        keys: [keyOf("app/p")],
        startVersion: half,
        commitVersion,
      });
      await ask("app/s", half);
      const secondaries = { context, keys: [keyOf("app/x")], startVersion: half };
      await denied(call("reader", methodInfo(TIKV, "KvCheckSecondaryLocks"), secondaries));
      assert.equal(await locked(), ["app/living", "app/s"]);

      // It reads past the locks of committed and of dead transactions.
      const many = Array.from({ length: 40 }, (_, i) => `app/many/${i}`);
      const dead = await prewrite("server", ["app/old", ...many, "other"], 0);
      const read = (key: string) => reader.transaction(async (txn) => utf8Decode((await txn.get(key)) ?? EMPTY_BYTES));
      assert.equal([await read("app/s"), await read("app/old"), await read("app/many/3")], ["new", "2", ""]);

      // A writer removes the locks of a large transaction, in a batch and alone, but only in its prefix.
      await writer.transaction(async (txn) => txn.put("app/many/7", "mine"));
      const resolve = (name: Name) => call(name, methodInfo(TIKV, "KvResolveLock"), { context, startVersion: dead });
      await denied(resolve("reader"));
      assert.equal([(await resolve("writer")).error, await locked()], [null, ["app/living", "app/s", "other"]]);

      const hold = (name: Name, id: string, TTL: number) => {
        const request = { header, serviceId: utf8(id), TTL, safePoint: living };
        return call(name, methodInfo(PD, "UpdateServiceGCSafePoint"), request);
      };
      const barriers = async () => {
        const { gcState } = await call("reader", methodInfo(PD, "GetGCState"), { header });
        return gcState?.gcBarriers.map(({ barrierId }) => barrierId).filter((id) => id.startsWith("backup"));
      };
      await hold("server", "backup", 3600);
      await hold("reader", "backup", 3600);
      await hold("writer", "backup", 0);
      await hold("writer", "backup (of reader)", 0);
      assert.equal(await barriers(), ["backup", "backup (of reader)"]);
      await hold("reader", "backup", 0);
      await denied(hold("reader", "backup", 1e9));
      await denied(hold("reader", "native_br", 0));
      assert.equal(await barriers(), ["backup"]);
      const key = utf8("/tidb/store/gcworker/saved_safe_point");
      await call("reader", methodInfo("etcdserverpb.KV", "Range"), { key });
      await call("reader", methodInfo("etcdserverpb.Cluster", "MemberList"), {});

      // Locks age by PD's timestamps, also for a reader and when these are far ahead of the store's clock.
      const body = { tso: `${(await admin.timestamp()) + composeTs(600_000n, 0n)}` };
      const reset = (name: Name) =>
        askHttp(pd, "/pd/api/v1/admin/reset-ts", { method: "POST", body }, clientTls(files[name]));
      assert.equal([(await reset("writer")).status, (await reset("server")).status], [403, 200]);
      await prewrite("writer", ["app/late"], 0);
      assert.is(await read("app/late"), "");
      await denied(call("writer", methodInfo("diagnosticspb.Diagnostics", "server_info"), {}));
    } finally {
      await Promise.all([admin, reader, writer].map((client) => client.close()));
      await node.stop();
    }
  });
}

test.run();
