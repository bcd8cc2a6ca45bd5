/**
 * The lease and PD's data in etcd, beside failures at each write. PD's own etcd API, which has etcd's
 * limits, stands in for it, except where the limits are lowered.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB, TikvError, utf8 } from "../../../../src/base/index.js";
import { ElectionState } from "../../../../src/pd/server/election/election_state.js";
import { EtcdKv } from "../../../../src/pd/server/election/etcd_kv.js";
import { EtcdLink } from "../../../../src/pd/server/election/etcd_link.js";
import { LeaderLease } from "../../../../src/pd/server/election/leader_lease.js";
import type { KvChange } from "../../../../src/pd/storage/index.js";
import { eventually } from "../../../support/eventually.js";
import { startTestPd } from "../../../support/pd/embedded.js";
import { type EtcdProcess, spawnEtcd } from "../../../support/pd/etcd_process.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { FakeClock } from "../../../support/time/fake_clock.js";

const LEASE_MS = 60_000;
const etcd = await startTestPd();
const clock = new FakeClock();
const leases: LeaderLease[] = [];

const linkTo = (prefix: string, address: string, leaseMs = LEASE_MS) =>
  new EtcdLink({ endpoints: [address], prefix, leaseMs, tls: undefined });

/** Takes the lease from whoever has it. */
async function seize(prefix: string, address = etcd.pd.address) {
  const link = linkTo(prefix, address);
  const election = new ElectionState(link, clock);
  const lease = new LeaderLease(link, "a", clock);
  leases.push(lease);
  do await election.refresh();
  while (!(await lease.take(election.leaseKey)));
  return { link, election, lease, kv: await EtcdKv.open(lease) };
}

function contentOf(kv: EtcdKv): string[] {
  const lines: string[] = [];
  kv.loadPrefix("/", (key, value) => lines.push(`${key.slice(0, 8)} ${key.length} ${value.length} ${value.at(-1)}`));
  return lines;
}

const record = (key: string, fill: number, bytes = 1) => ({
  key,
  value: Buffer.alloc(bytes, fill),
});

const hasEtcd = requires("etcd", () => hasProgram("etcd"));
let narrow: EtcdProcess | undefined;

/** Takes the lease in a real etcd with low limits. */
async function seizeNarrow(prefix: string) {
  const limits = ["--max-txn-ops", "8", "--max-request-bytes", `${64 * KIB}`];
  narrow ??= await spawnEtcd(undefined, ["--listen-peer-urls", "http://127.0.0.1:0", ...limits]);
  return seize(prefix, narrow.address);
}

const records = (count: number, bytes = 1) => Array.from({ length: count }, (_, i) => record(`/n/${i}`, i, bytes));

/** Returns how many records the next leader finds if the leader dies after 0, 1, 2 … writes. */
async function countsAfterDeaths(changes: readonly KvChange[], take: typeof seizeNarrow) {
  const counts: number[] = [];
  for (let isSaved = false; !isSaved;) {
    const prefix = `/dies${leases.length}`;
    const { kv, lease } = await take(prefix);
    const write = lease.write.bind(lease);
    let left = counts.length;
    lease.write = (ops) => (left-- > 0 ? write(ops) : Promise.reject(new Error("dead")));
    isSaved = await kv.save(changes).then(
      () => true,
      () => false,
    );
    counts.push(contentOf((await take(prefix)).kv).length);
  }
  return counts;
}

test.after(async () => {
  for (const lease of leases) {
    lease.lose("the test is over");
    lease.link.close();
  }
  await etcd.stop();
  await narrow?.stop();
});

test("records of any size and number come back, and leave nothing when they go", async () => {
  const { kv, link } = await seize("/sizes");
  const large = [record("/big", 1, 3 * MIB), record(`/${"k".repeat(2 * MIB)}`, 2), record("/empty", 0, 0)];
  const many = Array.from({ length: 2500 }, (_, i) => record(`/n/${i}`, i));
  await Promise.all([kv.save(large), ...many.map((change) => kv.save([change])), kv.save([record("/big", 3, MIB)])]);
  const next = await seize("/sizes");
  assert.is(contentOf(next.kv).length, 2503);
  assert.equal(contentOf(next.kv), contentOf(kv));
  await next.kv.save([...large, ...many].map(({ key }) => ({ key, value: undefined })));
  assert.equal([...(await link.readFolder("")).keys()], ["/fence", "/seat"]);
});

test("a large save is whole or absent, wherever its leader dies", async () => {
  const changes = [record("/big", 1, 1.2 * MIB), ...records(200)];
  assert.equal(await countsAfterDeaths(changes, seize), [0, 0, 201, 201, 201, 201]);
});

test("with lowered limits of etcd too, a save is whole or absent", async () => {
  if (!hasEtcd) return;
  for (const changes of [records(20), records(3, 40 * KIB)]) {
    const counts = await countsAfterDeaths(changes, seizeNarrow);
    assert.match(counts.join(" "), new RegExp(`^0( 0)*( ${changes.length})+$`));
  }
  // gRPC refuses this much before etcd sees it.
  const { kv } = await seizeNarrow("/much");
  await kv.save(records(200, 4 * KIB));
  assert.equal(contentOf((await seizeNarrow("/much")).kv), contentOf(kv));
});

test("a record that etcd cannot take names the flag, and leaves no journal to replay", async () => {
  if (!hasEtcd) return;
  const { kv } = await seizeNarrow("/beyond");
  const failure = await kv.save([...records(200), record("/big", 1, 64 * KIB)]).catch(String);
  assert.match(String(failure), /too large.*--max-request-bytes/);
  assert.equal(contentOf((await seizeNarrow("/beyond")).kv), []);
});

test("a write that one member refuses may have happened on another, or reach it late", async () => {
  for (const hasHappened of [true, false]) {
    const { kv, link } = await seize(`/mixed-${hasHappened}`);
    const txn = link.txn.bind(link);
    let copy: Parameters<typeof txn> | undefined;
    link.txn = async (...request) => {
      if ((request[0].success?.length ?? 0) <= 8) return txn(...request);
      copy = structuredClone(request);
      if (hasHappened) await txn(...request);
      throw new TikvError("RUTILE:Pd:Etcd", "etcdserver: too many operations in txn request");
    };
    await kv.save(records(10));
    await kv.save([record("/n/0", 99)]);
    assert.ok(copy);
    await txn(...copy);
    assert.equal(contentOf((await seize(`/mixed-${hasHappened}`)).kv), contentOf(kv));
  }
});

test("a deposed leader writes nothing", async () => {
  const old = await seize("/deposed");
  await seize("/deposed");
  assert.match(String(await old.kv.save([record("/k", 1)]).catch(String)), /not leader/);
  assert.is(old.lease.isValid, false);
  assert.equal(contentOf((await seize("/deposed")).kv), []);
});

test("a write whose answer is lost counts once, and its late copy not at all", async () => {
  const { kv, link } = await seize("/late");
  const txn = link.txn.bind(link);
  let copy: Parameters<typeof txn> | undefined;
  link.txn = async (...request) => {
    const answer = await txn(...request);
    if (copy !== undefined || request[0].failure === undefined) return answer;
    copy = request;
    throw new TikvError("RUTILE:Pd:Etcd", "timed out");
  };
  await kv.save([record("/k", 1)]);
  await kv.save([record("/k", 2)]);
  assert.ok(copy);
  await txn(...copy);
  assert.equal(contentOf((await seize("/late")).kv), ["/k 2 1 2"]);
});

test("a lease ends before others may take it; one that is given up waits for the named member", async () => {
  const { election, lease } = await seize("/lease");
  await election.refresh();
  assert.ok(lease.isValid);
  clock.advance(LEASE_MS * 0.95);
  assert.equal([lease.isValid, election.isFreeFor("b")], [false, false]);
  clock.advance(LEASE_MS * 0.05);
  assert.ok(election.isFreeFor("b"));
  await lease.leave("c");
  await election.refresh();
  const free = () => ["a", "b", "c"].filter((name) => election.isFreeFor(name));
  assert.equal(free(), ["c"]);
  clock.advance(LEASE_MS);
  assert.equal(free(), ["a", "b", "c"]);
});

test("copies of what takes and renews the lease, or lists a member, change nothing", async () => {
  const link = linkTo("/copies", etcd.pd.address, 100);
  const txn = link.txn.bind(link);
  const copies: Parameters<typeof txn>[0][] = [];
  let isCut = false;
  link.txn = async (request) => {
    if (isCut) return new Promise(() => {});
    clock.advance(1);
    await txn(request, LEASE_MS);
    copies.push(request);
    return txn(request, LEASE_MS);
  };
  const election = new ElectionState(link, clock);
  for (const url of ["old", "new"]) await election.set("a", [url]);
  const lease = new LeaderLease(link, "a", clock);
  leases.push(lease);
  assert.ok(await lease.take(undefined));
  await eventually("renewals", () => copies.length > 8);
  isCut = true;
  for (const copy of copies.filter(({ success }) => success?.[0]?.requestPut))
    assert.not((await txn(copy, LEASE_MS)).succeeded);
});

test("a renewal that shows late is never dated too early, nor at all without the holder's time", async () => {
  const { election, lease, link } = await seize("/dated");
  lease.lose("the test writes the records");
  /** Returns when the second record is free, from the sight of the first. It shows after 2 s. */
  const freeAfterMs = async (...records: object[]): Promise<number> => {
    for (const record of records) {
      const seat = utf8(JSON.stringify({ state: "held", name: "a", leaseMs: 3000, ...record }));
      await link.txn({ success: [link.set("/seat", seat)] });
      clock.advance(2000);
      await election.refresh();
    }
    let ms = 2000;
    for (; !election.isFreeFor("b"); ms += 100) clock.advance(100);
    return ms;
  };
  assert.is(await freeAfterMs({ id: "x", sent: "100" }, { id: "x", sent: "990" }), 4000);
  assert.is(await freeAfterMs({ id: "y", sent: "100" }, { id: "z", sent: "990" }), 5000);
  assert.is(await freeAfterMs({ id: "old" }, { id: "old" }), 5000);
});

test.run();
