/** The order in which many peers hear of another store. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Peer } from "../../../../../src/store/raftstore/index.js";
import { NeighbourNotices } from "../../../../../src/store/raftstore/store/neighbour_notices.js";
import { ManualTimers } from "../../../../support/raft/fake_raft_net.js";

test("regions in use come first, one that is asked for at once, and each hears of each store once", () => {
  const timers = new ManualTimers();
  const heard: string[] = [];
  const notices = new NeighbourNotices(timers, (regionId, message) => {
    heard.push(`${regionId}:${message.kind === "neighbour" && message.storeId}`);
  });
  const peers = Array.from({ length: 1000 }, (_, regionId) => ({
    regionId,
    region: { peers: [{ storeId: 2 }, { storeId: 3 + (regionId % 2) }] },
    isHibernating: regionId !== 700,
    hibernation: { idleTicks: 5 },
  })) as unknown as Peer[];
  notices.add(2, peers);
  assert.equal([heard[0], heard.length], ["700:2", 32]);
  notices.add(3, peers);
  notices.send(900);
  assert.equal(heard.slice(-2), ["900:2", "900:3"]);
  for (let i = 0; i < 40; i++) timers.advance(100);
  assert.equal([heard.length, new Set(heard).size], [1500, 1500]);
});

test.run();
