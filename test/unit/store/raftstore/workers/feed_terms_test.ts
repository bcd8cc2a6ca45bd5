/** What a store knows of the history of raw keys outlasts its restart and the loss of PD's data. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok } from "../../../../../src/base/index.js";
import { PdFeedTerms } from "../../../../support/pd/feed_terms.js";
import { RaftCluster } from "../../../../support/raft/cluster.js";

async function start() {
  const cluster = await RaftCluster.open({});
  const pd = new PdFeedTerms(cluster.pd);
  const terms = () => cluster.store(1).live.feedTerms;
  const rebuildPd = async (): Promise<void> => {
    await cluster.settle();
    pd.forget();
    await cluster.restart(1);
  };
  return { cluster, pd, rebuildPd, terms };
}

test("a store knows that the history is kept after its restart, and tells a rebuilt PD", async () => {
  const { pd, rebuildPd, terms } = await start();
  assert.is(await terms().isRawHistoryKept(), false);
  assert.is(await terms().keepRawHistory(), undefined);
  await rebuildPd();
  assert.is(await terms().isRawHistoryKept(), true);
  await terms().giveNotice(0);
  assert.is((await pd.record.agree(false)).keepsRawHistory, true);
});

test("a store knows what raw history is gone after its restart, although PD has been rebuilt", async () => {
  const { rebuildPd, terms } = await start();
  assert.is(await terms().isRawHistoryKept(70n), false);
  await rebuildPd();
  assert.is(terms().rawLostTs, 70n);
});

test("the answer to another question does not let a store remove raw history", async () => {
  const { cluster, terms } = await start();
  const answers = [err({ kind: "unavailable", message: "away" }), ok(undefined)];
  Object.assign(cluster.pd, { agreeOnFeeds: async () => answers.shift() });
  assert.equal(await Promise.all([terms().isRawHistoryKept(70n), terms().isRawHistoryKept()]), [undefined, false]);
});

test.run();
