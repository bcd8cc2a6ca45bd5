/** ImportSST as TiDB uses it to build an index: Write to every replica, ingest, then look for duplicates. */
import { once } from "node:events";
import type { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import { import_sstpb, methodDefinition, methodInfo, toBigInt } from "../../../../../src/format/pb/index.js";
import { loadCall } from "../../../../support/backup/rig.js";
import { type Served, type ServedOptions, startServed, unary } from "../../../../support/store/tikv_server.js";

const SERVICE = "import_sstpb.ImportSST";
const LONG = "x".repeat(300);

/** A value of undefined deletes. */
type Pairs = Readonly<Record<string, string | undefined>>;

class Loader {
  private readonly client: Client;
  private loads = 0;

  constructor(private readonly served: Served) {
    this.client = served.connect();
  }

  write(commitTs: number, batches: readonly Pairs[], changed: import_sstpb.ISSTMeta = {}) {
    const { regionEpoch = null, regionId = 0 } = this.served.context;
    const uuid = new Uint8Array(16).fill(++this.loads);
    const call = loadCall(this.client, "Write", { uuid, regionId, regionEpoch, ...changed });
    for (const batch of batches) {
      const pairs = Object.entries(batch).map(([key, value]) => {
        const op = import_sstpb.Pair.OP[value === undefined ? "Delete" : "Put"];
        return { key: utf8(key), value: utf8(value ?? ""), op };
      });
      call.send({ commitTs, pairs });
    }
    return call.end();
  }

  /** Returns the text of the error, if there is one. */
  ingest(ssts: import_sstpb.ISSTMeta[]): Promise<string | undefined> {
    const { path, requestSerialize, responseDeserialize } = methodDefinition(methodInfo(SERVICE, "MultiIngest"));
    const request = { context: this.served.context, ssts };
    return new Promise((resolve, reject) => {
      this.client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, response) =>
        response === undefined ? reject(error) : resolve(response.error?.message),
      );
    });
  }

  async duplicates(request: import_sstpb.IDuplicateDetectRequest): Promise<string[]> {
    const { path, requestSerialize, responseDeserialize } = methodDefinition(methodInfo(SERVICE, "DuplicateDetect"));
    const whole = { context: this.served.context, ...request };
    const call = this.client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, whole);
    const found: string[] = [];
    call.on("data", ({ pairs, regionError }: import_sstpb.DuplicateDetectResponse) => {
      if (regionError?.epochNotMatch) found.push("epochNotMatch");
      for (const { commitTs, key, value } of pairs) {
        found.push(`${utf8Decode(key)}@${toBigInt(commitTs)}=${utf8Decode(value)}`);
      }
    });
    await once(call, "end");
    return found;
  }

  async contents(version: number): Promise<string[]> {
    const request = { context: this.served.context, limit: 100_000, version };
    const { pairs } = await unary(this.client, "KvScan", request);
    return pairs.map(({ key, value }) => `${utf8Decode(key)}=${utf8Decode(value)}`);
  }
}

async function withLoader(run: (loader: Loader) => Promise<void>, options?: ServedOptions) {
  const served = await startServed(options);
  try {
    await run(new Loader(served));
  } finally {
    await served.stop();
  }
}

function many(count: number, value: string): Pairs {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${10_000 + i}`, value]));
}

test("pairs are versions at their timestamp: short, long, empty and deleted", () =>
  withLoader(async (loader) => {
    const { error, metas } = await loader.write(10, [{ a: "1", b: LONG }, { c: "" }]);
    assert.equal([error, metas.length], [null, 1]);
    assert.is(await loader.ingest(metas), undefined);
    assert.is(await loader.ingest(metas), undefined, "repeated");
    await loader.write(20, [{ a: undefined }]);
    assert.equal(await loader.contents(9), []);
    assert.equal(await loader.contents(10), ["a=1", `b=${LONG}`, "c="]);
    assert.equal(await loader.contents(20), [`b=${LONG}`, "c="]);
  }));

test("an empty ingest succeeds, which is how TiDB probes; one of an unknown file does not", () =>
  withLoader(async (loader) => {
    assert.is(await loader.ingest([]), undefined);
    assert.match((await loader.ingest([{ uuid: new Uint8Array(16) }])) ?? "", /was not written/);
  }));

test("a load is cut into entries that the log takes; a pair that none can hold is an error", () =>
  withLoader(
    async (loader) => {
      assert.is((await loader.write(10, [many(2000, LONG)])).metas.length, 1);
      assert.is((await loader.contents(10)).length, 2000);
      const { error } = await loader.write(20, [{ a: LONG.repeat(300) }]);
      assert.ok(error?.storeError?.raftEntryTooLarge);
    },
    { storage: { raftEntryMaxSizeBytes: 64 * 1024 } },
  ));

test("a store that cannot write the region reads the stream, names a file, and refuses its ingest", () =>
  withLoader(async (loader) => {
    const batches = Array.from({ length: 20 }, () => many(100, LONG));
    for (const changed of [{ regionId: 999 }, { regionEpoch: { confVer: 1, version: 99 } }]) {
      const { error, metas } = await loader.write(10, batches, changed);
      assert.equal([error, metas.length], [null, 1]);
      assert.match((await loader.ingest(metas)) ?? "", /write it again/);
    }
    assert.equal(await loader.contents(10), []);
  }));

test("a whole load does not vouch for another with its uuid", () =>
  withLoader(async (loader) => {
    const uuid = new Uint8Array(16);
    for (const changed of [{ regionId: 999 }, { regionEpoch: { confVer: 1, version: 99 } }]) {
      const failed = await loader.write(10, [{ a: "1" }], { uuid, ...changed });
      const whole = await loader.write(10, [{ b: "1" }], { uuid });
      assert.ok(await loader.ingest([...whole.metas, ...failed.metas]));
      assert.is(await loader.ingest(whole.metas), undefined);
    }
    assert.ok(await loader.ingest((await loader.write(0, [{ c: "1" }], { uuid })).metas));
  }));

test("invalid loads are refused with a reason, which the ingest repeats", () =>
  withLoader(async (loader) => {
    const reason = async (...args: Parameters<Loader["write"]>): Promise<string> => {
      const { error, metas } = await loader.write(...args);
      assert.ok(error?.message);
      return (await loader.ingest(metas)) ?? "";
    };
    assert.match(await reason(0, [{ a: "1" }]), /commit_ts/);
    assert.match(await reason(10, [{ a: "1" }], { uuid: utf8("short") }), /uuid/);
    assert.match(await reason(10, [{ a: "1" }], { apiVersion: 2 }), /Api version/);
    assert.match(await reason(10, [{ ["k".repeat(9000)]: "1" }]), /max key size/);
    assert.equal(await loader.contents(10), []);
  }));

test("duplicates are the values above min_commit_ts, with the one before them", () =>
  withLoader(async (loader) => {
    await loader.write(5, [{ before: "0", old: "0" }]);
    await loader.write(10, [{ before: "1", old: "1", deleted: "1" }]);
    await loader.write(20, [{ before: "2", twice: LONG, deleted: undefined, once: "2" }]);
    await loader.write(30, [{ twice: "3", deleted: "3" }]);
    const twice = ["twice@30=3", `twice@20=${LONG}`];
    const minCommitTs = 10;
    assert.equal(await loader.duplicates({ minCommitTs }), ["before@20=2", "before@10=1", ...twice]);
    assert.equal(await loader.duplicates({ minCommitTs, startKey: utf8("c") }), twice);
    const keys = await loader.duplicates({ minCommitTs, endKey: utf8("twice"), keyOnly: true });
    assert.equal(keys, ["before@20=", "before@10="]);
  }));

test("duplicates are found across pages, each once", () =>
  withLoader(async (loader) => {
    await loader.write(10, [many(2500, "1")]);
    await loader.write(20, [many(2500, "2")]);
    const expected = Object.keys(many(2500, "")).flatMap((key) => [`${key}@20=2`, `${key}@10=1`]);
    assert.equal(await loader.duplicates({}), expected);
  }));

test("DuplicateDetect answers an old epoch with a region error", async () => {
  const served = await startServed();
  try {
    const context = { ...served.context, regionEpoch: { confVer: 1, version: 99 } };
    assert.equal(await new Loader(served).duplicates({ context }), ["epochNotMatch"]);
  } finally {
    await served.stop();
  }
});

test.run();
