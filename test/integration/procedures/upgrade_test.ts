/**
 * Rolling upgrades under load from the last release, with PD first and with the stores first. In between, stores of
 * both versions lead, send snapshots and are asked to merge. A client of each version increments one key throughout.
 * @full
 * @timeout 1200
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID } from "../../../src/base/index.js";
import { sleep } from "../../../src/base/timers/index.js";
import { connect } from "../../../src/client/index.js";
import { open } from "../../../src/open/index.js";
import { scrape } from "../../support/metrics/page.js";
import { type Host, LIMIT_MS, type Program, THIS_PROGRAM } from "../../support/procedures/host.js";
import { connectOf, LAST_RELEASE, openOf, programOf } from "../../support/procedures/old_builds.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";

const HIBERNATED = 'tikv_raftstore_hibernated_peer_state{state="hibernated"}';
const ALIVE = 'rutile_raftstore_neighbours{state="alive"}';
/** With this key a new leader puts marks into its logs, which old followers must skip. */
const CHECK_INTERVAL = "raftstore.consistency-check-interval";

const PATIENT = { timeoutMs: LIMIT_MS, retryBudgetMs: LIMIT_MS, connectTimeoutMs: LIMIT_MS };
const COUNTER = "c-counter";
const THINK_MS = 100;

interface Counting {
  increment(key: string): Promise<unknown>;
  readonly text: { get(key: string): Promise<string | undefined> };
  close(): Promise<void>;
}

/** Runs `steps` while each client increments one key. Each must still work at the end, and no increment may be lost. */
async function whileCounting(clients: readonly Counting[], steps: () => Promise<void>): Promise<void> {
  let [acknowledged, unsure, isOver] = [0, 0, false];
  const count = async (client: Counting): Promise<void> => {
    for (; !isOver; await sleep(THINK_MS)) {
      await client.increment(COUNTER).then(
        () => acknowledged++,
        (error) => (error.code === "RUTILE:Client:Undetermined" ? unsure++ : isOver || Promise.reject(error)),
      );
    }
  };
  const counting = Promise.all(clients.map(count));
  try {
    await Promise.race([steps(), counting]);
    isOver = true;
    await counting;
    for (const client of clients) {
      await client.increment(COUNTER);
      const extra = Number(await client.text.get(COUNTER)) - ++acknowledged;
      assert.ok(extra >= 0 && extra <= unsure, `${extra} beyond ${acknowledged} increments, ${unsure} undetermined`);
    }
  } finally {
    isOver = true;
    await Promise.all(clients.map((client) => client.close()));
  }
}

async function upgrade(site: Site, store: Host): Promise<void> {
  await site.drainAndRestart(store, THIS_PROGRAM);
  await site.hasState(store, "Up");
  await site.replicated();
}

/** Lets a store lead all regions, and write to them. */
async function leadAll(site: Site, store: Host): Promise<void> {
  await until(`${store.name} leads`, async () => {
    const others = (await site.regions()).filter(({ leader }) => leader?.storeId !== store.id);
    for (const { id } of others) await site.tryCtl("operator", "add", "transfer-leader", id, store.id);
    return others.length === 0;
  });
  await site.load.goesOn();
}

/** Takes a replica from a store, which then gets it again by a snapshot of the leader. */
async function sendSnapshot(site: Site, store: Host): Promise<void> {
  const key = site.load.regionKey("k");
  const peerOn = async () => {
    const { id, peers } = await site.regionAt(key);
    return { id, peerId: peers.find(({ storeId }) => storeId === store.id)?.id };
  };
  const before = await peerOn();
  await until("the replica leaves", async () => {
    if ((await peerOn()).peerId !== before.peerId) return true;
    throw new Error((await site.tryCtl("operator", "add", "remove-peer", before.id, store.id)).error);
  });
  await site.replicated();
}

/** Lets stores of two versions lead each other and send each other snapshots. */
async function workTogether(site: Site, fresh: Host, old: Host): Promise<void> {
  // Without balancing, leaders stay where they are put.
  await site.ctl("config", "set", "schedule.leader-schedule-limit=0");
  for (const [leader, follower] of [
    [old, fresh],
    [fresh, old],
  ] as const) {
    await leadAll(site, leader);
    await sendSnapshot(site, follower);
    await site.check();
  }
  await site.ctl("config", "set", "schedule.leader-schedule-limit=4");
}

/** After the last member is upgraded: stores beat, regions merge and sleep, and replicas of both ages agree. */
async function usesEverything(site: Site): Promise<void> {
  for (const { id } of site.runningStores) {
    const fields = await site.ctl("store", id);
    assert.match(String(fields.find(({ name }) => name === "git_hash")?.value), BUILD_ID);
    assert.is(fields.find(({ name }) => name === "version")?.value, "8.5.0");
  }
  for (const { name, status } of site.runningStores)
    await until(`${name} has beats`, async () => (await scrape(status)).get(ALIVE) === 2);
  await site.merge(await site.splitAnew());
  const [store] = site.runningStores as [Host];
  await until("a region sleeps", async () => (await scrape(store.status)).get(HIBERNATED) > 0);
  await site.ctl("consistency-check");
}

/** The last release opens what this one has written, and leads again. */
async function goesBack(site: Site, store: Host, old: Program): Promise<void> {
  await store.restart(old);
  await site.replicated();
  await site.ctl("config", "set", "schedule.leader-schedule-limit=0");
  await leadAll(site, store);
  await site.check();
}

function pdFirst(old: Program): void {
  const site = new Site({ program: old, mode: "V1 TTL" });
  const suite = proceduresOn(`from ${LAST_RELEASE}, PD first`, site);
  const { procedure } = suite;
  procedure(["Upgrade"], async () => {
    await site.start();
    await site.split(site.load.idleKey);
    const [first, second, third] = site.stores as [Host, Host, Host];
    const clients = [await connectOf(old), connect].map((it) => it({ pdEndpoints: site.endpoints, ...PATIENT }));
    await whileCounting(await Promise.all(clients), async () => {
      await site.pd.restart(THIS_PROGRAM);
      first.settings[CHECK_INTERVAL] = '"300ms"';
      await upgrade(site, first);
      await workTogether(site, first, second);
      // Marks keep regions awake.
      delete first.settings[CHECK_INTERVAL];
      await upgrade(site, first);
      await upgrade(site, second);

      await site.merge(await site.splitAnew());
      await upgrade(site, third);
      await usesEverything(site);
      await goesBack(site, third, old);
    });
  });
  suite.run();
}

function storesFirst(old: Program): void {
  const site = new Site({ program: old, mode: "V2 txn" });
  const suite = proceduresOn(`from ${LAST_RELEASE}, stores first`, site);
  const { procedure } = suite;
  procedure(["Upgrade"], async () => {
    await site.start();
    await site.split(site.load.idleKey);
    const [first, second, third] = site.stores as [Host, Host, Host];
    const clients = [await openOf(old), open].map((it) => it(`rutile://${site.pd.address}`, PATIENT));
    await whileCounting(await Promise.all(clients), async () => {
      // What the old version has merged stays in the logs that the new one opens.
      await site.merge(await site.splitAnew());
      await upgrade(site, first);
      await workTogether(site, first, second);
      for (const store of [second, third]) await upgrade(site, store);
      await site.check();
      await site.pd.restart(THIS_PROGRAM);
      await usesEverything(site);
    });
  });
  suite.run();
}

const old = await programOf(LAST_RELEASE);
if (old === undefined) {
  test.skip(`from ${LAST_RELEASE}`, () => {});
} else {
  pdFirst(old);
  storesFirst(old);
}

test.run();
