/** A store does not wait for a peer that is frozen. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER } from "../../../../src/base/index.js";
import { CheckLeaderClient } from "../../../../src/store/server/check_leader.js";
import { eventually } from "../../../support/eventually.js";
import { Cable } from "../../../support/net/cable.js";
import { startServed } from "../../../support/store/tikv_server.js";

const HOUR_MS = 3_600_000;

test("when a link freezes, a question and the stop of the server both end", async () => {
  const served = await startServed({});
  const link = await Cable.to(`127.0.0.1:${served.server.port}`);
  const { address } = link;
  const resolver = { resolve: async () => ({ address }), forget: () => {} };
  const client = new CheckLeaderClient({ resolver, logger: NULL_LOGGER });
  try {
    await eventually("the store stays", async () => Array.isArray(await client.askSuccessor(1, [])));
    link.pull();
    const [answer] = await Promise.all([client.askSuccessor(1, []), served.server.stop(HOUR_MS)]);
    assert.is(answer, "silent");
  } finally {
    client.close();
    link.close();
    await served.stop();
  }
});

test("an answer with an impossible id confirms the other regions, and throws nothing", async () => {
  const served = await startServed({});
  for (const method of ["applyLeaderInfos", "answerLeaver"] as const)
    mock.method(served.fixture.store.storage, method, () => [2 ** 60, 2]);
  const address = `127.0.0.1:${served.server.port}`;
  const resolver = { resolve: async () => ({ address }), forget: () => {} };
  const client = new CheckLeaderClient({ resolver, logger: NULL_LOGGER });
  const readState = { appliedIndex: 0, safeTs: 0n };
  const leaders = [{ regionId: 2, peerId: 3, term: 6n, confVer: 1, version: 1, readState }];
  try {
    for (const ask of ["ask", "askSuccessor"] as const)
      await eventually(`an answer to ${ask}`, async () => String(await client[ask](1, leaders)) === "2");
  } finally {
    client.close();
    await served.stop();
  }
});

test.run();
