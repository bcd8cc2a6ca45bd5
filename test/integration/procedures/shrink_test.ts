/**
 * The procedures of docs/operate by which a cluster of few stores grows, shrinks and changes its
 * addresses, under writes.
 * @full
 * @timeout 900
 * @cluster
 */

import * as assert from "uvu/assert";
import { removeFailedStores } from "../../../src/cli/ctl/unsafe.js";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { askPd } from "../../../src/tools/import_export/pd_http.js";
import { retryingPd } from "../../support/pd/retrying.js";
import type { Host } from "../../support/procedures/host.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";

const site = new Site({ mode: "V2" });
const suite = proceduresOn("shrink", site);
const { procedure } = suite;
const running = (): [Host, Host, Host] => site.runningStores as [Host, Host, Host];

/** Waits until every region has just these voters and learners, all up to date. */
async function hasReplicas(voters: readonly Host[], learners: readonly Host[] = []): Promise<void> {
  const named = (hosts: readonly Host[], role: number): string[] => hosts.map(({ id }) => `${id}:${role}`);
  const wanted = [...named(voters, PEER_ROLE.voter), ...named(learners, PEER_ROLE.learner)].sort();
  await until(`the replicas ${wanted}`, async () => {
    for (const { peers, pendingPeerIds } of await site.regions()) {
      assert.equal(peers.map(({ role, storeId }) => `${storeId}:${role}`).sort(), wanted);
      assert.equal(pendingPeerIds, []);
    }
    return true;
  });
}

/** Returns a store with an empty directory and the address of another. */
function emptyAt({ address }: Host): Host {
  return Object.assign(site.newStore(), { address });
}

async function shrink(store: Host): Promise<void> {
  store.mayEnd = true;
  await site.ctl("store", "delete", store.id, "--shrink");
  await site.hasState(store, "Tombstone");
  await until("the store has ended", () => !store.isRunning);
}

async function refusalOf(store: Host, ...flags: string[]): Promise<string> {
  const { code, error } = await site.tryCtl("store", "delete", store.id, ...flags);
  assert.is(code, 1);
  return error;
}

/** Recovers from the loss of all stores but one, on a PD that has just started on an old copy. */
async function recoverOn(survivor: Host): Promise<void> {
  await site.pd.stop();
  const putBack = site.copyOf(site.pd);
  await site.pd.start();
  await site.splitAnew();
  // The survivor has every acknowledged write, so the recovery may lose none.
  await site.load.pause();
  await site.ctl("consistency-check");
  const lost = site.runningStores.filter((store) => store !== survivor);
  await Promise.all([site.pd, ...site.runningStores].map((host) => host.kill()));
  putBack();
  await site.pd.start();
  await survivor.start();

  const pd = retryingPd(site.endpoints);
  const ids = lost.map(({ id }) => id);
  await until("PD answers", () => askPd(pd, "GET", "stores"));
  const losses = await removeFailedStores(pd, ids, { isDryRun: true });
  assert.match(losses.join(), `continues from store ${survivor.id}`);
  assert.not.match(losses.join(), "ALL DATA IS LOST");
  assert.equal(await removeFailedStores(pd, ids, { isDryRun: false }), losses);
  pd.close();
  for (const store of lost) await site.hasState(store, "Tombstone");
  await hasReplicas([survivor]);
  await site.check();
  await hasReplicas([survivor], [await site.addStore(emptyAt(lost[0] as Host))]);
}

procedure(["grow from one store to three"], async () => {
  await site.start(1);
  await site.shows(/"key_mode","value":"V2"/, "store", running()[0].id);
  await site.ctl("config", "set", "replication.avoid-two-voters=true");
  await site.pd.restart();
  await site.addStore();
  const [first, second] = running();
  await hasReplicas([first], [second]);
  await site.splitAnew();
  await hasReplicas([first], [second]);
  for (const store of [first, second]) {
    await store.stop();
    assert.not.match(store.log, "regions still need this store");
    await store.start();
  }
  await hasReplicas([first], [second]);

  // The third joins while the second still looks alive, and dies too.
  await second.kill();
  const third = await site.addStore();
  await hasReplicas([first], [second, third]);
  await third.kill();
  await site.load.goesOn();
  await Promise.all([second.start(), third.start()]);
  await site.replicated();
});

procedure(["move stores to other addresses"], async () => {
  const [a, b, c] = running();
  const swap = (x: Host, y: Host): void => {
    [x.address, y.address] = [y.address, x.address];
  };
  await Promise.all([a.stop(), b.stop()]);
  assert.match(await emptyAt(a).refusal(), /duplicated store address.*host remove.*--shrink/);
  a.settings["server.advertise-addr"] = JSON.stringify(c.address);
  assert.match(await a.refusal(), "duplicated store address");
  a.settings["server.advertise-addr"] = '""';
  swap(a, b);
  await a.start();
  await site.load.goesOn();
  await b.start();
  await site.check();

  await Promise.all([a, b, c].map((store) => store.kill()));
  swap(a, b);
  swap(b, c);
  await Promise.all([a, b, c].map((store) => store.start()));
  const rows = await site.ctl("stores");
  for (const { address, id } of [a, b, c]) assert.is(rows.find((row) => Number(row.id) === id)?.address, address);
  await site.replicated();
  await site.ctl("consistency-check");
});

procedure(["replace a disk of one of three stores"], async () => {
  const [a, b, dead] = running();
  assert.match(await refusalOf(dead), /3 up, 3 replicas; .*host remove.*--shrink/);
  await dead.kill();
  assert.match(await refusalOf(a, "--shrink"), "would have no live majority");
  const path = `store/${dead.id}?shrink=true&check=true`;
  const pd = retryingPd(site.endpoints);
  await until("the check passes", () => askPd(pd, "DELETE", path)).finally(() => pd.close());
  assert.not.match(JSON.stringify(await site.ctl("stores")), "Offline");
  await site.ctl("store", "delete", dead.id, "--shrink");
  await site.pd.kill();
  await site.pd.start();
  await site.hasState(dead, "Tombstone");
  await hasReplicas([a, b]);
  await site.ctl("store", "delete", dead.id, "--shrink");
  assert.match(await dead.refusal(0), /tombstone/i);
  await site.addStore(emptyAt(dead));
  await site.replicated();
});

procedure(["Permanently lost stores"], async () => {
  await recoverOn(running()[0]);
  await recoverOn(running()[1]);
  await site.addStore();
  await site.replicated();
});

procedure(["remove a store without a replacement"], async () => {
  const [a, b, c] = running();
  await shrink(a);
  await hasReplicas([b, c]);
  await shrink(b);
  await hasReplicas([c]);
  assert.match(await refusalOf(c, "--shrink"), "the last store");
  const heir = await site.addStore();
  await hasReplicas([c], [heir]);
  await shrink(c);
  await hasReplicas([heir]);
});

suite.run();
