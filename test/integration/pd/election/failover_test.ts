/**
 * Three PDs on three members of etcd, whose leader is killed, frozen and cut off in turns under load: no
 * timestamp or id is given twice or out of order, and transactions go on. FAILOVERS=n sets the rounds.
 * @full
 * @timeout 3600
 * @cluster
 */
import { setTimeout as delay } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../../src/client/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { PdClient } from "../../../../src/pd_client/index.js";
import { eventually } from "../../../support/eventually.js";
import { type ElectedPd, ElectedPds } from "../../../support/pd/elected.js";
import { PdTestClient } from "../../../support/pd/embedded.js";
import { spawnEtcdCluster } from "../../../support/pd/etcd_process.js";
import { ANY_STORE_PORTS, Rutile } from "../../../support/process/rutile.js";
import { hasProgram, requires } from "../../../support/requires.js";

const ROUNDS = Number(process.env.FAILOVERS ?? 3);
const LIMIT_MS = 60_000;
const THINK_MS = 40;

/** How each fault begins, and how it ends. */
const FAULTS: readonly (readonly [string, (pd: ElectedPd) => unknown, (pd: ElectedPd) => unknown])[] = [
  ["kill", (pd) => pd.process.kill(), (pd) => pd.start()],
  ["freeze", (pd) => pd.process.child.kill("SIGSTOP"), (pd) => pd.process.child.kill("SIGCONT")],
  ["cut", (pd) => pd.cable.pull(), (pd) => pd.cable.plug()],
];

/** Numbers that must be new, and above all that were known when they were asked for. */
class Rising {
  readonly seen = new Set<bigint>();
  readonly wrong: string[] = [];
  private highest = 0n;

  async take(ask: () => Promise<bigint>): Promise<void> {
    const known = this.highest;
    const value = await ask();
    if (value <= known || this.seen.has(value)) this.wrong.push(`${value} after ${known}`);
    this.seen.add(value);
    if (value > this.highest) this.highest = value;
  }
}

(requires("etcd", () => hasProgram("etcd")) ? test : test.skip)("leaders die, freeze and lose etcd", async () => {
  const etcds = await spawnEtcdCluster(3);
  const pds = await ElectedPds.start(etcds.map(({ address }) => address));
  const store = new Rutile(["store", "--memory", ...ANY_STORE_PORTS, "--pd-endpoints", pds.endpoints.join()]);
  await store.ready();
  await pds.leader();
  const client = await connect(pds.endpoints, { connectTimeoutMs: LIMIT_MS });
  const pd = new PdClient({ endpoints: pds.endpoints });
  const clusterId = await eventually("the cluster's id", () => pd.clusterId().then((id) => id.ok && id.value));
  const direct = new Map<string, PdTestClient>();
  const [timestamps, ids] = [new Rising(), new Rising()];
  const gaps = new Map<string, number[]>();
  let [isOver, commits, gapMs, servedMs] = [false, 0, 0, performance.now()];
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (!isOver)
      await work()
        .catch(() => {})
        .then(() => delay(THINK_MS));
  };
  const loads = [
    // These never look for the leader, so they ask a deposed one too.
    ...pds.members.map((member) =>
      repeat(async () => {
        const asked = direct.get(member.address) ?? new PdTestClient(member.address, clusterId);
        direct.set(member.address, asked);
        await timestamps.take(() => asked.timestamp());
        await ids.take(async () => toBigInt((await asked.call("AllocID", { count: 100 })).id));
      }),
    ),
    repeat(() =>
      timestamps.take(async () => {
        const reply = await pd.getTimestamps(1);
        if (!reply.ok) throw new Error(reply.error.message);
        gapMs = Math.max(gapMs, performance.now() - servedMs);
        servedMs = performance.now();
        return reply.value;
      }),
    ),
    repeat(async () => {
      await client.json.transaction(async (txn) => txn.put("n", Number((await txn.get("n")) ?? 0) + 1));
      commits++;
    }),
  ];
  const goesOn = async (): Promise<void> => {
    const [aim, sinceMs] = [commits + 3, performance.now()];
    await eventually("transactions and timestamps", () => commits >= aim && servedMs > sinceMs);
  };
  try {
    for (let round = 0; round < ROUNDS; round++) {
      const [fault, begin, end] = FAULTS[round % FAULTS.length] as (typeof FAULTS)[number];
      const leader = await pds.leader();
      await goesOn();
      gapMs = 0;
      await begin(leader);
      await pds.leader(leader);
      await goesOn();
      gaps.set(fault, [...(gaps.get(fault) ?? []), Math.round(gapMs)]);
      await end(leader);
    }
    await etcds[0]?.stop();
    await goesOn();
    await eventually("the store's report", () =>
      pd.getRegion(new Uint8Array()).then((found) => found.ok && found.value?.leader),
    );
    const acknowledged = commits;
    const sum = await eventually("the sum", () =>
      client.json.transaction((txn) => txn.get("n")).catch(() => undefined),
    );
    assert.ok(Number(sum) >= acknowledged, `${sum} of ${acknowledged}`);
    assert.equal([timestamps.wrong, ids.wrong], [[], []]);
    assert.ok(ids.seen.size > 0);
    for (const { process: member } of pds.members) assert.is(member.child.exitCode, null, member.stderr);
    console.log(`${timestamps.seen.size} timestamps, ${ids.seen.size} ids, ${commits} commits`);
    for (const [fault, all] of gaps) {
      all.sort((a, b) => a - b);
      console.log(`${fault}: no timestamp for ${all[all.length >> 1]} ms (median), ${all.at(-1)} at most`);
    }
  } finally {
    isOver = true;
    await client.close();
    await Promise.all([store.kill(), pds.stop(), ...etcds.map((etcd) => etcd.stop())]);
    for (const asked of [pd, ...direct.values()]) asked.close();
    await Promise.all(loads);
  }
});

test.run();
