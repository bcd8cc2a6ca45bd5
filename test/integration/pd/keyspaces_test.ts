/** Keyspaces over HTTP and gRPC: made, listed, watched, changed, kept over a restart. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { keyspacepb, pdpb } from "../../../src/format/pb/index.js";
import { type TestPd, withPdOnDisk } from "../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../support/pd/http.js";

const names = (list: AnyJson): unknown[] => (list.keyspaces as unknown as AnyJson[]).map(({ id, name }) => [id, name]);

test("made over HTTP, found over gRPC and after a restart", () =>
  withPdOnDisk(async (first, again) => {
    const config = { user_kind: "basic" };
    const made = await mustAsk(first, "POST", "v2/keyspaces", { name: "shop", config });
    assert.equal([made.id, made.name, made.state, made.config], [1, "shop", "ENABLED", config]);
    const twice = await ask(first, "POST", "v2/keyspaces", { name: "shop" });
    assert.equal([twice.status, /already exists/.test(String(twice.json))], [500, true]);
    assert.is((await ask(first, "POST", "v2/keyspaces", { name: "no/slash" })).status, 500);
    await mustAsk(first, "POST", "v2/keyspaces/id", { id: 9, name: "nine" });
    const pd = await again();
    const { header } = pd.client;
    const service = "keyspacepb.Keyspace";
    const loaded = await pd.client.callRaw(service, "LoadKeyspace", { header, name: "shop" });
    assert.equal([loaded.keyspace?.id, loaded.keyspace?.config], [1, config]);
    const none = await pd.client.callRaw(service, "LoadKeyspace", { header, name: "none" });
    assert.is(none.header?.error?.type, pdpb.ErrorType.ENTRY_NOT_FOUND);
    const page = { header, startId: 1, limit: 1 };
    const all = await pd.client.callRaw(service, "GetAllKeyspaces", page);
    assert.equal(
      all.keyspaces.map(({ id }) => id),
      [1],
    );
    const list = await mustAsk(pd, "GET", "v2/keyspaces?limit=2");
    assert.equal(names(list), [
      [0, "DEFAULT"],
      [1, "shop"],
    ]);
    assert.equal(names(await mustAsk(pd, "GET", `v2/keyspaces?page_token=${list.next_page_token}`)), [[9, "nine"]]);
    const scope = { keyspaceScope: { keyspaceId: 1 } };
    assert.is((await pd.client.call("GetGCState", scope)).header?.error, null);
    const unknown = { keyspaceScope: { keyspaceId: 5 } };
    const refused = await pd.client.call("GetGCState", unknown);
    assert.match(refused.header?.error?.message ?? "", /ErrKeyspaceNotFound/);
  }));

test("config is patched under conditions; states go one way; DEFAULT stays enabled", () =>
  withPdOnDisk(async (pd) => {
    await mustAsk(pd, "POST", "v2/keyspaces", { name: "shop", config: { a: "1", b: "2" } });
    const path = "v2/keyspaces/shop/config";
    const patch = { config: { a: null, c: "3" }, preconditions: { b: "2", c: null } };
    assert.equal((await mustAsk(pd, "PATCH", path, patch)).config, { b: "2", c: "3" });
    assert.is((await ask(pd, "PATCH", path, patch)).status, 409, "c is there now");
    const own = { config: { gc_management_type: "keyspace_level" } };
    assert.is((await ask(pd, "PATCH", path, own)).status, 500);
    const state = "v2/keyspaces/shop/state";
    assert.is((await ask(pd, "PUT", state, { state: "tombstone" })).status, 500);
    assert.is((await mustAsk(pd, "PUT", state, { state: "disabled" })).state, "DISABLED");
    const { header } = pd.client;
    const archived = { header, id: 1, state: keyspacepb.KeyspaceState.ARCHIVED };
    const call = pd.client.callRaw("keyspacepb.Keyspace", "UpdateKeyspaceState", archived);
    assert.is((await call).keyspace?.state, keyspacepb.KeyspaceState.ARCHIVED);
    const bad = await ask(pd, "PUT", "v2/keyspaces/DEFAULT/state", { state: "disabled" });
    assert.match(String(bad.json), /ErrModifyDefaultKeyspace/);
  }));

const OWN_GC = { name: "own", config: { gc_management_type: "keyspace_level" } };
const NULL_KEYSPACE = 0xffff_ffff;

/** Moves both safe points of a keyspace as far as they go. */
async function advance({ client }: TestPd, keyspaceId: number, target: number): Promise<void> {
  const keyspaceScope = { keyspaceId };
  const txn = await client.call("AdvanceTxnSafePoint", { keyspaceScope, target });
  assert.is(txn.header?.error, null);
  await client.call("AdvanceGCSafePoint", { keyspaceScope, target: txn.newTxnSafePoint });
}

async function safePoint({ client }: TestPd, keyspaceId: number): Promise<number> {
  const { gcState } = await client.call("GetGCState", { keyspaceScope: { keyspaceId } });
  return Number(gcState?.gcSafePoint);
}

async function ofStores({ client }: TestPd): Promise<number> {
  return Number((await client.call("GetGCSafePoint", {})).safePoint);
}

test("a keyspace has safe points of its own; stores get the least until it is archived", () =>
  withPdOnDisk(async (first, again) => {
    await advance(first, NULL_KEYSPACE, 10);
    await mustAsk(first, "POST", "v2/keyspaces", OWN_GC);
    await advance(first, NULL_KEYSPACE, 50);
    assert.is(await ofStores(first), 10, "never back, and not past the new keyspace");
    await advance(first, 1, 30);
    const pd = await again();
    assert.equal([await safePoint(pd, 0), await safePoint(pd, 1), await ofStores(pd)], [50, 30, 30]);
    const key = utf8("/keyspaces/tidb/1/tidb/store/gcworker/saved_safe_point");
    const { kvs } = await pd.client.callRaw("etcdserverpb.KV", "Range", { key });
    assert.equal(
      kvs.map(({ value }) => utf8Decode(value)),
      ["30"],
    );
    const { gcStates } = await pd.client.call("GetAllKeyspacesGCStates", {});
    assert.equal(
      gcStates.map((state) => state.isKeyspaceLevelGc),
      [false, false, true],
    );
    const unified = { config: { gc_management_type: null } };
    assert.is((await ask(pd, "PATCH", "v2/keyspaces/own/config", unified)).status, 500);
    await mustAsk(pd, "PUT", "v2/keyspaces/own/state", { state: "disabled" });
    assert.is(await ofStores(pd), 30, "it may be enabled again");
    await mustAsk(pd, "PUT", "v2/keyspaces/own/state", { state: "archived" });
    assert.is(await ofStores(pd), 50);
  }));

test("a keyspace is held by its own barriers and SQL nodes, and by global barriers", () =>
  withPdOnDisk(async (pd) => {
    await mustAsk(pd, "POST", "v2/keyspaces", OWN_GC);
    const barrier = { barrierId: "b", ttlSeconds: 100 };
    const keyspaceScope = { keyspaceId: 1 };
    await pd.client.call("SetGCBarrier", { ...barrier, barrierTs: 5 });
    await pd.client.call("SetGCBarrier", { ...barrier, barrierTs: 20, keyspaceScope });
    await advance(pd, 1, 100);
    assert.is(await safePoint(pd, 1), 20);
    assert.is((await mustAsk(pd, "GET", "v1/gc/state")).leader, "builtin");
    const late = await pd.client.call("SetGlobalGCBarrier", { ...barrier, barrierTs: 19 });
    assert.match(late.header?.error?.message ?? "", /BehindTxnSafePoint/);
    await pd.client.call("SetGlobalGCBarrier", { ...barrier, barrierTs: 40 });
    await pd.client.call("DeleteGCBarrier", { barrierId: "b", keyspaceScope });
    const key = utf8("/keyspaces/tidb/1/tidb/server/minstartts/a");
    await pd.client.callRaw("etcdserverpb.KV", "Put", { key, value: utf8("30") });
    await advance(pd, 1, 100);
    assert.is(await safePoint(pd, 1), 30);
    await pd.client.callRaw("etcdserverpb.KV", "DeleteRange", { key });
    await advance(pd, 1, 100);
    await advance(pd, NULL_KEYSPACE, 100);
    assert.equal([await safePoint(pd, 1), await safePoint(pd, NULL_KEYSPACE)], [40, 5]);
  }));

test("WatchKeyspaces sends all, then each change", () =>
  withPdOnDisk(async (pd) => {
    const { header } = pd.client;
    const watch = pd.client.answers("keyspacepb.Keyspace", "WatchKeyspaces", { header });
    const seen: string[] = [];
    const done = new Promise<void>((resolve) => {
      watch.on("data", ({ keyspaces }: keyspacepb.WatchKeyspacesResponse) => {
        seen.push(keyspaces.map(({ name }) => name).join());
        if (seen.length === 1) void mustAsk(pd, "POST", "v2/keyspaces", { name: "new" });
        else resolve();
      });
    });
    watch.on("error", () => {});
    await done;
    watch.cancel();
    assert.equal(seen, ["DEFAULT", "new"]);
  }));

test.run();
