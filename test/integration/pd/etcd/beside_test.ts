/**
 * Watches, leases, locks, elections and what operators ask: PD's port and Debian's etcd answer the
 * same requests alike. @alone
 * @full
 */
import { type ServiceError, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8, utf8Decode } from "../../../../src/base/index.js";
import { etcdserverpb, type MethodName, type ServiceName } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { type PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { spawnEtcd } from "../../../support/pd/etcd_process.js";
import { lineOf } from "../../../support/pd/etcd_requests.js";
import { EtcdWatch } from "../../../support/pd/etcd_watch.js";
import { hasProgram, requires } from "../../../support/requires.js";

const KV = "etcdserverpb.KV";
const LEASE = "etcdserverpb.Lease";
const LOCK = "v3lockpb.Lock";
const ELECTION = "v3electionpb.Election";
const MAINTENANCE = "etcdserverpb.Maintenance";
const { FilterType } = etcdserverpb.WatchCreateRequest;

/** What a server answered to a scenario, line by line. */
class Transcript {
  readonly lines: string[] = [];

  constructor(readonly client: PdTestClient) {}

  /** Calls a method and notes its answer, or its refusal. */
  async call<S extends ServiceName, M extends MethodName<S>>(
    service: S,
    method: M,
    request: Parameters<typeof this.client.callRaw<S, M>>[2],
  ): Promise<void> {
    this.lines.push(`${method}: ${await this.answer(service, method, request)}`);
  }

  put(key: string, value: string, lease = 0): Promise<void> {
    return this.call(KV, "Put", { key: utf8(key), value: utf8(value), lease });
  }

  delete(key: string): Promise<void> {
    return this.call(KV, "DeleteRange", { key: utf8(key) });
  }

  /** Notes the next lines of a watch. */
  async watched(watch: EtcdWatch, id: number, count: number): Promise<void> {
    for (const line of await watch.take(id, count)) this.lines.push(`watch ${id}: ${line}`);
  }

  /** Calls a method without a note: for an answer that may overtake that of another call. */
  async answer<S extends ServiceName, M extends MethodName<S>>(
    service: S,
    method: M,
    request: Parameters<typeof this.client.callRaw<S, M>>[2],
  ): Promise<string> {
    try {
      return lineOf(await this.client.callRaw(service, method, request));
    } catch (error) {
      const { code, details } = error as ServiceError;
      return `${status[code]} ${details}`;
    }
  }
}

type Scenario = (server: Transcript) => Promise<void>;

/** Plays a scenario on both servers; resolves with PD's transcript. */
async function play(scenario: Scenario): Promise<string[]> {
  const pd = await startTestPd();
  try {
    const ours = new Transcript(pd.client);
    await scenario(ours);
    if (HAS_ETCD) {
      const etcd = await spawnEtcd();
      try {
        const theirs = new Transcript(etcd.client);
        await scenario(theirs);
        assert.equal(ours.lines, theirs.lines);
      } finally {
        await etcd.stop();
      }
    }
    return ours.lines;
  } finally {
    await pd.stop();
  }
}

const HAS_ETCD = requires("etcd", () => hasProgram("etcd"));

test("watches", async () => {
  const lines = await play(async (server) => {
    const watch = new EtcdWatch(server.client);
    const create = async (id: number, key: string, more?: etcdserverpb.IWatchCreateRequest): Promise<void> => {
      watch.create(key, more);
      await server.watched(watch, id, 1);
    };
    for (const [key, value] of ["a/1=1", "a/2=2", "b=3", "a/1=4"].map((text) => text.split("="))) {
      await server.put(key ?? "", value ?? "");
    }
    await server.delete("a/2");
    const prefix = { rangeEnd: utf8("a0") };
    await create(0, "a/", { ...prefix, startRevision: 3, prevKv: true });
    await server.watched(watch, 0, 3);
    await create(1, "a/", { ...prefix, startRevision: 2, filters: [FilterType.NOPUT] });
    await server.watched(watch, 1, 1);
    await create(2, "a/", { ...prefix, filters: [FilterType.NODELETE] });
    await create(3, "a/1", { startRevision: 9 });
    await create(10, "", { rangeEnd: utf8("\0"), watchId: 10 });
    await create(-1, "x", { watchId: 10 });
    await create(-1, "b", { rangeEnd: utf8("a") });
    const success = [
      { requestPut: { key: utf8("a/1"), value: utf8("5") } },
      { requestDeleteRange: { key: utf8("b") } },
      { requestPut: { key: utf8("a/3"), value: utf8("6") } },
    ];
    await server.call(KV, "Txn", { success });
    await server.delete("a/3");
    await server.put("a/1", "7");
    for (const [id, count] of [
      [0, 4],
      [1, 1],
      [2, 3],
      [3, 1],
      [10, 5],
    ] as const) {
      await server.watched(watch, id, count);
    }
    watch.askProgress();
    await server.watched(watch, -1, 1);
    for (const id of [2, 2, 77, 3]) watch.cancel(id);
    for (const id of [2, 3]) await server.watched(watch, id, 1);
    await server.call(KV, "Compact", { revision: 7 });
    const late = new EtcdWatch(server.client);
    late.create("a/", { ...prefix, startRevision: 6 });
    late.create("a/1", { startRevision: 7 });
    await server.watched(late, 0, 2);
    await server.watched(late, 1, 3);
    watch.close();
    late.close();
  });
  assert.ok(lines.includes("watch 0: canceled, compacted 7"), lines.join("\n"));
  assert.ok(lines.includes("watch 10: delete b= 0,7,0,0"), lines.join("\n"));
});

test("large events arrive in fragments, if the client takes them", async () => {
  await play(async (server) => {
    const value = "x".repeat(MIB);
    for (const key of ["a", "b", "c"]) await server.put(key, value);
    const watch = new EtcdWatch(server.client);
    watch.create("a", { rangeEnd: utf8("z"), startRevision: 2, fragment: true });
    await server.watched(watch, 0, 4);
    watch.close();
  });
});

test("leases", async () => {
  const lines = await play(async (server) => {
    const grant = (ID: number, TTL: number) => server.call(LEASE, "LeaseGrant", { ID, TTL });
    for (const [id, ttl] of [
      [7, 1000],
      [7, 10],
      [-8, 1],
      [9, 9_000_000_001],
      [10, 0],
      [11, 500],
    ] as const) {
      await grant(id, ttl);
    }
    await server.put("a", "1", 7);
    await server.put("b", "1", 7);
    await server.put("c", "1", 99);
    const move = { requestPut: { key: utf8("a"), value: utf8("2"), lease: 11 } };
    const keep = { requestPut: { key: utf8("b"), value: utf8("2"), ignoreLease: true } };
    await server.call(KV, "Txn", { success: [move, keep] });
    for (const ID of [7, 11, 99]) {
      const answer = await server.client.callRaw(LEASE, "LeaseTimeToLive", { ID, keys: true });
      // The seconds that have passed differ from server to server.
      const used = Number(answer.grantedTTL) - Number(answer.TTL);
      const TTL = Number(answer.TTL) > 0 && used > 0 && used < 60 ? "a little less" : answer.TTL;
      server.lines.push(`LeaseTimeToLive: ${lineOf({ ...answer, TTL })}`);
    }
    const watch = new EtcdWatch(server.client);
    watch.create("", { rangeEnd: utf8("\0") });
    await server.watched(watch, 0, 1);
    for (const ID of [7, 7]) await server.call(LEASE, "LeaseRevoke", { ID });
    await server.watched(watch, 0, 1);
    await server.call(KV, "Range", { key: utf8("a"), rangeEnd: utf8("z") });
    // -8 and 10 end by themselves.
    const ids = async (): Promise<string> => {
      const { leases } = await server.client.callRaw(LEASE, "LeaseLeases", {});
      return leases.map(({ ID }) => String(ID)).join(" ");
    };
    await eventually("two leases end", async () => (await ids()) === "11");
    const alive = server.client.duplex(LEASE, "LeaseKeepAlive");
    const answers: string[] = [];
    alive.on("data", (answer) => answers.push(lineOf(answer)));
    alive.on("error", () => {});
    for (const ID of [11, -8]) alive.write({ ID });
    await eventually("two answers", () => answers.length === 2);
    server.lines.push(...answers);
    alive.end();
    watch.close();
  });
  assert.ok(
    lines.some((line) => /^LeaseTimeToLive: {"keys":\["a"\],.*"grantedTTL":500/.test(line)),
    lines.join("\n"),
  );
});

test("locks", async () => {
  await play(async (server) => {
    for (const ID of [16, 17, -18]) await server.call(LEASE, "LeaseGrant", { ID, TTL: 600 });
    const name = utf8("lock");
    await server.call(LOCK, "Lock", { name, lease: 16 });
    await server.call(LOCK, "Lock", { name, lease: 16 });
    await server.call(LOCK, "Lock", { name, lease: 99 });
    const waiting = server.client.duplex(LOCK, "Lock");
    waiting.on("error", () => {});
    waiting.end({ name, lease: 17 });
    const keys = async (): Promise<string> => {
      const range = { key: utf8("lock/"), rangeEnd: utf8("lock0") };
      const { kvs } = await server.client.callRaw(KV, "Range", range);
      return kvs.map(({ key }) => utf8Decode(key)).join(" ");
    };
    await eventually("the second waits", async () => (await keys()) === "lock/10 lock/11");
    const third = server.answer(LOCK, "Lock", { name, lease: -18 });
    await eventually("the third waits", async () => (await keys()).includes("lock/-12"));
    waiting.cancel();
    await eventually("the second is gone", async () => !(await keys()).includes("lock/11"));
    await server.call(LOCK, "Unlock", { key: utf8("lock/10") });
    server.lines.push(`Lock: ${await third}`);
    server.lines.push(await keys());
    await server.call(LOCK, "Unlock", { key: utf8("nothing") });
    await server.call(LOCK, "Unlock", {});
  });
});

test("elections", async () => {
  await play(async (server) => {
    for (const ID of [16, 17]) await server.call(LEASE, "LeaseGrant", { ID, TTL: 600 });
    const name = utf8("sql");
    await server.call(ELECTION, "Leader", { name });
    const observer = server.client.duplex(ELECTION, "Observe");
    const seen: string[] = [];
    observer.on("data", ({ kv }) => seen.push(lineOf(kv)));
    observer.on("error", () => {});
    observer.end({ name });
    await server.call(ELECTION, "Campaign", { name, lease: 16, value: utf8("one") });
    await eventually("one leader", () => seen.length === 1);
    const second = server.answer(ELECTION, "Campaign", { name, lease: 17, value: utf8("two") });
    const own = { name, lease: 16, key: utf8("sql/10") };
    const { kv } = await server.client.callRaw(ELECTION, "Leader", { name });
    const leader = { ...own, rev: kv?.createRevision ?? 0 };
    await eventually("the second waits", async () => {
      const { count } = await server.client.callRaw(KV, "Range", {
        key: utf8("sql/"),
        rangeEnd: utf8("sql0"),
      });
      return Number(count) === 2;
    });
    await server.call(ELECTION, "Proclaim", { leader, value: utf8("uno") });
    await server.call(ELECTION, "Proclaim", { leader: { ...own, rev: 1 }, value: utf8("x") });
    await server.call(ELECTION, "Proclaim", { value: utf8("x") });
    await server.call(ELECTION, "Leader", { name });
    await eventually("a new value", () => seen.length === 2);
    await server.call(ELECTION, "Resign", {});
    await server.call(ELECTION, "Resign", { leader: { ...own, rev: 1 } });
    await server.call(ELECTION, "Resign", { leader });
    server.lines.push(`Campaign: ${await second}`);
    await eventually("two leaders", () => seen.length === 3);
    server.lines.push(...seen);
    observer.cancel();
  });
});

test("maintenance and members", async () => {
  await play(async (server) => {
    for (const value of ["1", "2", "3"]) await server.put("a", value);
    await server.call(KV, "Compact", { revision: 3 });
    for (const revision of [2, 99]) await server.call(MAINTENANCE, "HashKV", { revision });
    await server.call(MAINTENANCE, "Alarm", {});
    const { DEACTIVATE } = etcdserverpb.AlarmRequest.AlarmAction;
    await server.call(MAINTENANCE, "Alarm", { action: DEACTIVATE, alarm: 1 });
    await server.call(MAINTENANCE, "Defragment", {});
    const { client } = server;
    const hashes = [0, 4].map((revision) => client.callRaw(MAINTENANCE, "HashKV", { revision }));
    const [newest, fourth] = await Promise.all(hashes);
    server.lines.push(`same hash: ${newest?.hash === fourth?.hash && newest?.hash !== 0}`);
    const state = await client.callRaw(MAINTENANCE, "Status", {});
    const leads = String(state.leader) === String(state.header?.memberId);
    server.lines.push(`${Number(state.dbSize) > 0} ${leads} ${state.errors.length}`);
    const { members } = await client.callRaw("etcdserverpb.Cluster", "MemberList", {});
    server.lines.push(`${members.length} ${members[0]?.clientURLs.length}`);
  });
});

test.run();
